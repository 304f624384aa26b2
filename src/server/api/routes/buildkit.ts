// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import type { Accept, Call } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { Hijacked } from "../../../lib/wire/http/mod.ts";
import { acceptWithPreface, serveControl } from "../buildkit/mod.ts";
import type { ApiModules, Route } from "../modules.ts";

/** The two connections of a client with the buildx plugin. */
export const buildkitRoutes: readonly Route[] = [
  { method: "POST", path: "/grpc", hijack: control },
  { method: "POST", path: "/session", hijack: session },
];

async function control(call: Call, modules: ApiModules, accept: Accept): Promise<undefined> {
  refusePlain(call);
  await serveControl(forHttp2(accept(true)), modules, call.signal);
}

async function session(call: Call, modules: ApiModules, accept: Accept): Promise<undefined> {
  refusePlain(call);
  const id = call.headers["x-docker-expose-session-uuid"];
  if (typeof id !== "string" || id === "") throw invalid("a session needs its name in X-Docker-Expose-Session-Uuid");
  const sharedKey = call.headers["x-docker-expose-session-sharedkey"];
  // A session that offers files, logins or secrets stays open for its build, and is served on the plain socket.
  const offersData = String(call.headers["x-docker-expose-session-grpc-method"]).includes("/moby.");
  const connection = offersData ? accept(true) : acceptWithPreface(accept);
  await modules.buildClients.serve(id, forHttp2(connection), typeof sharedKey === "string" ? sharedKey : undefined);
}

/** A hijacked connection stays open when its client has ended its side. For HTTP/2 that is the end. */
function forHttp2(connection: Hijacked): Hijacked {
  connection.stream.once("end", connection.end);
  return connection;
}

function refusePlain({ headers }: Call): void {
  if (headers.upgrade !== "h2c") throw invalid(`protocol ${String(headers.upgrade ?? "")} not supported`);
}
