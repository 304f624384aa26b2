// A relay in front of a certificate authority that spoils chosen requests, as a failing load balancer does.
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { fetchText } from "../../../lib/base/http-client.ts";
import { makeCertificate } from "../../../lib/base/testing-certificate.ts";

export interface Fault {
  /** Whether the authority gets the request, so that only its response is lost. */
  readonly isDelivered: boolean;
  readonly respond: (response: ServerResponse) => void;
}

/** @param faultOf decides about each request, by its path. */
export async function startRelay(
  authority: { readonly directoryUrl: string; readonly rootPem: string },
  faultOf: (path: string) => Fault | undefined,
) {
  const { cert, key } = makeCertificate({ subject: "/CN=localhost", names: ["IP:127.0.0.1"] });
  const relay = async (request: IncomingMessage, response: ServerResponse) => {
    const { url: path = "", method = "GET", headers } = request;
    const body = await text(request);
    const fault = faultOf(path);
    if (fault?.isDelivered === false) return fault.respond(response);

    // The authority makes its URLs from the header Host, so they all lead to the relay.
    const forwarded = { url: new URL(path, authority.directoryUrl), method, headers, body, ca: authority.rootPem };
    const answer = await fetchText({ ...forwarded, timeoutMs: 60_000, maxBytes: 1e6 }, new AbortController().signal);
    if (fault === undefined) response.writeHead(answer.status, answer.headers).end(answer.text);
    else fault.respond(response);
  };
  // If this process is late, an idle connection could be closed just as the client's next request is sent on it.
  const server = createServer({ cert, key, keepAliveTimeout: 0 }, (request, response) => {
    relay(request, response).catch((error: Error) => response.destroy(error));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    directoryUrl: `https://127.0.0.1:${(server.address() as AddressInfo).port}/dir`,
    rootPem: cert,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await server[Symbol.asyncDispose]();
    },
  };
}
