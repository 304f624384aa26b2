import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import * as z from "zod";
import type { Call, Reply, RouteFor } from "../../../../lib/api/call.ts";
import { contractRoutes } from "../../../../lib/api/contract-routes.ts";
import { invalid } from "../../../../lib/base/errors.ts";
import { Secret } from "../../../../lib/base/secret.ts";
import type { RouteModules } from "../../../../swarm/feature/mod.ts";
import type { Backups } from "../backups.ts";
import { restartAfterResponse } from "../backups.ts";
import { backupBody } from "./bodies.ts";
import type { backupOperations } from "./contract.ts";

type Modules = RouteModules & { readonly backups: Backups };
const { jsonRoute, streamRoute } = contractRoutes<typeof backupOperations, Modules>();

/** Weft's own API for `weft host backup` and `weft host restore`. */
export const backupRoutes: readonly RouteFor<Modules>[] = [
  streamRoute("POST /weft/backup", { handle: take }),
  jsonRoute("GET /weft/backup/{id}", ({ params }, { backups }) => backups.contents(params["id"] ?? "")),
  jsonRoute("POST /weft/backup/read", async (call, { backups }) => await backups.read(call.body, keysOf(call))),
  jsonRoute("GET /weft/restore", async (_call, { backups }) => ({ occupants: await backups.occupants() })),
  jsonRoute("POST /weft/restore", restore),
  jsonRoute("POST /weft/restore/volume", restoreVolume),
];

async function take(call: Call, { backups }: Modules): Promise<Reply> {
  const parsed = backupBody.safeParse((await call.json()) ?? {});
  if (!parsed.success) throw invalid(`invalid request for a backup: ${z.prettifyError(parsed.error)}`);
  const { passphrase, ...wanted } = parsed.data;
  const { id, chunks } = await backups.take(
    { ...wanted, ...(passphrase === undefined ? {} : { passphrase: new Secret(passphrase) }) },
    call.gone,
  );
  return {
    kind: "stream",
    contentType: "application/octet-stream",
    headers: { "Weft-Backup": id },
    run: (out) => pipeline(Readable.from(chunks), out, { end: false }),
  };
}

async function restore(call: Call, { backups }: Modules) {
  const report = await backups.restore({ file: call.body, keys: keysOf(call) }, call.gone);
  restartAfterResponse(call, backups);
  return report;
}

async function restoreVolume(call: Call, { backups }: Modules) {
  const name = call.query.text("name");
  const target = call.query.text("as") || name;
  return await backups.restoreVolume({ file: call.body, keys: keysOf(call), name, target }, call.gone);
}

/** The passphrases from the headers. They are in base64, because they may contain any characters. */
function keysOf({ headers }: Call): readonly Secret<string>[] {
  return [headers["weft-backup-key"], headers["weft-backup-second-key"]]
    .filter((given) => typeof given === "string")
    .map((given) => new Secret(Buffer.from(given, "base64").toString("utf8")));
}
