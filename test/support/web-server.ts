// A web server in a network namespace, with answers that a test gives.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

export interface WebResponse {
  readonly status?: number;
  readonly type?: string;
  readonly body: string;
}

export interface WebServer extends AsyncDisposable {
  /** The server's address inside the namespace, `127.0.0.1:PORT`. */
  readonly host: string;
  /** The requests, with their `Authorization` header: `GET /path Basic …`. */
  readonly asked: readonly string[];
  /** Makes the server accept connections and answer nothing until `thaw`. */
  freeze(): void;
  thaw(): void;
}

const program = `
  import { createReadStream, existsSync } from "node:fs";
  import { createServer } from "node:http";
  const { answers, directory } = JSON.parse(process.argv[1]);
  const account = process.env.WEB_ACCOUNT;
  const wanted = "Basic " + Buffer.from(account).toString("base64");
  const server = createServer((request, response) => {
    console.log(request.method + " " + request.url + " " + (request.headers.authorization ?? ""));
    if (account !== "" && request.headers.authorization !== wanted) {
      return response.writeHead(401, { "www-authenticate": 'Basic realm="test"' }).end();
    }
    const [path] = request.url.split("?");
    const answer = answers[request.url] ?? answers[path];
    const file = directory + path;
    if (answer !== undefined) {
      response.writeHead(answer.status ?? 200, { "content-type": answer.type ?? "application/json" }).end(answer.body);
    } else if (directory !== "" && !path.includes("..") && existsSync(file) && !path.endsWith("/")) {
      createReadStream(file).pipe(response);
    } else response.writeHead(404).end();
  });
  server.listen(0, "127.0.0.1", () => console.log("port " + server.address().port));
`;

/**
 * @param directory files to serve if there is no response for a path; empty for none.
 * @param account the `USER:PASSWORD` that everybody must give; empty for none.
 */
export async function openWebServer(
  namespace: string,
  answers: Readonly<Record<string, WebResponse>>,
  directory = "",
  account = "",
): Promise<WebServer> {
  const node = [process.execPath, "--input-type=module", "--eval", program, JSON.stringify({ answers, directory })];
  const child = spawn("nsenter", [`--net=/run/netns/${namespace}`, ...node], {
    stdio: ["ignore", "pipe", "inherit"],
    // The account is not an argument, because tests look for secrets among the arguments of programs.
    env: { ...process.env, WEB_ACCOUNT: account },
  });
  const asked: string[] = [];
  const port = await new Promise<string>((resolve, reject) => {
    child.once("exit", () => reject(new Error("the web server ended")));
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (line.startsWith("port ")) resolve(line.slice(5));
      else asked.push(line.trimEnd());
    });
  });
  return {
    host: `127.0.0.1:${port}`,
    asked,
    freeze: () => void child.kill("SIGSTOP"),
    thaw: () => void child.kill("SIGCONT"),
    async [Symbol.asyncDispose]() {
      const ended = once(child, "exit");
      child.kill("SIGKILL");
      await ended;
    },
  };
}
