// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import type { Call } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { Hijacked } from "../../../lib/wire/http/mod.ts";
import type { ApiModules, Route } from "../modules.ts";
import { parseDetachKeys } from "../parse/detach-keys.ts";
import { publishForContainer } from "./container-event.ts";
import { joinStreams } from "./stream-pump.ts";

export const containerAttachRoutes: readonly Route[] = [
  { method: "POST", path: "/containers/{id}/attach", hijack: attach },
];

async function attach(call: Call, modules: ApiModules, accept: (tty: boolean) => Hijacked): Promise<undefined> {
  const record = modules.containers.find(call.params["id"] ?? "");
  const { query } = call;
  const stream = query.flag("stream");
  const detachKeys = parseDetachKeys(query.text("detachKeys"));
  if (detachKeys === undefined) throw invalid(`Invalid detach keys (${query.text("detachKeys")}) provided`);
  const attached = await modules.containers.attach(record.id, {
    stdin: query.flag("stdin") && record.spec.openStdin && stream,
    stdout: query.flag("stdout"),
    stderr: query.flag("stderr"),
    logs: query.flag("logs"),
    stream,
  });
  const end = await joinStreams(accept(attached.tty), attached, { closesStdin: record.spec.stdinOnce, detachKeys });
  if (end === "detached") publishForContainer(modules, modules.containers.find(record.id), "detach");
  return undefined;
}
