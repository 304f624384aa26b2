// Log servers on loopback, for a test to run in a host's network namespace. Everything that arrives is printed as a line
// of JSON.
//   log-servers.ts CERTIFICATE KEY
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as httpServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as httpsServer } from "node:https";
import { createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { createServer as tlsServer } from "node:tls";

export interface Arrival {
  readonly port: number;
  /** The bytes, with one letter for each. */
  readonly bytes: string;
  readonly request?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

const [cert, key] = process.argv.slice(2).map((path) => readFileSync(path));
const print = (port: number | undefined, bytes: Buffer, more = {}) =>
  console.log(JSON.stringify({ port, bytes: bytes.toString("latin1"), ...more }));

function stream(socket: Socket): void {
  const port = socket.localPort;
  let said = "";
  socket.on("error", () => {});
  socket.on("data", (bytes: Buffer) => {
    print(port, bytes);
    // Fluentd answers a message that has the option `chunk`.
    said = said.slice(-30) + bytes.toString("latin1");
    for (const [, chunk] of said.matchAll(/\xa5chunk(\xb8.{24})/g)) socket.write(`\x81\xa3ack${chunk}`, "latin1");
  });
}

let hasGroup = false;

/** Stands for Splunk, CloudWatch, Cloud Logging, and the services that give credentials. */
function answerOf(path: string, action: string): readonly [number, unknown] {
  hasGroup ||= action.endsWith("CreateLogGroup");
  if (action.endsWith("CreateLogStream") && !hasGroup) return [400, { __type: "ResourceNotFoundException" }];
  if (path === "/latest/api/token") return [200, "session"];
  if (path.endsWith("/security-credentials/")) return [200, "role"];
  if (path.endsWith("/role")) return [200, { AccessKeyId: "ROLEKEY", SecretAccessKey: "secret", Token: "of-role" }];
  if (path.endsWith("/token")) return [200, { access_token: `from${path}`, expires_in: 3600 }];
  if (path.startsWith("/computeMetadata/")) return [200, `the-${path.split("/").at(-1)}`];
  return [200, {}];
}

function serve(request: IncomingMessage, response: ServerResponse): void {
  const { method, url = "", headers, socket } = request;
  buffer(request).then(
    (body) => {
      print(socket.localPort, body, { request: `${method} ${url}`, headers });
      const [status, answer] = answerOf(url, String(headers["x-amz-target"]));
      response.writeHead(status).end(typeof answer === "string" ? answer : JSON.stringify(answer));
    },
    () => response.destroy(),
  );
}

const listening: Promise<unknown>[] = [];
for (let port = 5000; port < 5010; port++) {
  const datagrams = createSocket({ type: "udp4", recvBufferSize: 4 << 20 }).on("message", (bytes) =>
    print(port + 100, bytes),
  );
  const servers = [
    createServer(stream).listen(port, "127.0.0.1"),
    datagrams.bind(port + 100, "127.0.0.1"),
    tlsServer({ cert, key, ca: cert, requestCert: true }, stream).listen(port + 200, "127.0.0.1"),
    httpServer(serve).listen(port + 300, "127.0.0.1"),
    httpsServer({ cert, key }, serve).listen(port + 400, "127.0.0.1"),
  ];
  listening.push(...servers.map((server) => once(server, "listening")));
}
await Promise.all(listening);
print(0, Buffer.from("ready"));
process.stdin.on("end", () => process.exit()).resume();
