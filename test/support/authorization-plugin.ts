// An authorization plugin in the test's own process. It notes what it is asked.
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { dirname } from "node:path";
import { json } from "node:stream/consumers";

/** A daemon's message with its bodies decoded, and the method that it calls. */
export interface Question {
  readonly call: "AuthZReq" | "AuthZRes";
  readonly User?: string;
  readonly UserAuthNMethod?: string;
  readonly RequestMethod: string;
  readonly RequestUri: string;
  readonly RequestBody: string;
  readonly RequestHeaders?: Readonly<Record<string, string>>;
  readonly RequestPeerCertificates?: readonly string[];
  readonly ResponseStatusCode?: number;
  readonly ResponseBody: string;
}

export interface AuthorizationPlugin extends Disposable {
  readonly asked: Question[];
}

/** Listens on `socket`. `decide` gives the response; if it throws, the plugin fails with that message. */
export async function openAuthorizationPlugin(
  socket: string,
  decide: (question: Question) => object = () => ({ Allow: true }),
): Promise<AuthorizationPlugin> {
  const asked: Question[] = [];
  const decoded = (text = "") => Buffer.from(text, "base64").toString("utf8");
  const server = createServer((request, response) => {
    if (request.url === "/Plugin.Activate") return void response.end(JSON.stringify({ Implements: ["authz"] }));
    json(request)
      .then((value) => {
        const sent = value as Question;
        const call = request.url === "/AuthZPlugin.AuthZReq" ? "AuthZReq" : "AuthZRes";
        const bodies = { RequestBody: decoded(sent.RequestBody), ResponseBody: decoded(sent.ResponseBody) };
        const question: Question = { ...sent, ...bodies, call };
        asked.push(question);
        response.end(JSON.stringify(decide(question)));
      })
      .catch((error: Error) => response.writeHead(500).end(JSON.stringify({ Err: error.message })));
  });
  mkdirSync(dirname(socket), { recursive: true });
  rmSync(socket, { force: true });
  await once(server.listen(socket), "listening");
  return { asked, [Symbol.dispose]: () => server.close().closeAllConnections() };
}
