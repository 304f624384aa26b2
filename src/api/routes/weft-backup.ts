import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import * as z from "zod";
import { Secret } from "../../base/secret.ts";
import { type Call, json, type Reply, type Route } from "../call.ts";
import { invalid } from "../errors.ts";
import type { ApiModules } from "../modules.ts";

/** Weft's own API for `weft backup` and `weft restore`. */
export const weftBackupRoutes: readonly Route[] = [
  { method: "POST", path: "/weft/backup", handle: take },
  {
    method: "GET",
    path: "/weft/backup/{id}",
    handle: ({ params }, { backups }) => json(backups.contents(params["id"] ?? "")),
  },
  {
    method: "POST",
    path: "/weft/backup/read",
    handle: async (call, { backups }) => json(await backups.read(call.body, keyOf(call))),
  },
  {
    method: "GET",
    path: "/weft/restore",
    handle: async (_call, { backups }) => json({ occupants: await backups.occupants() }),
  },
  { method: "POST", path: "/weft/restore", handle: restore },
  { method: "POST", path: "/weft/restore/volume", handle: restoreVolume },
];

const request = z.strictObject({
  volumes: z.union([z.literal("all"), z.array(z.string())]).default([]),
  images: z.boolean().default(false),
  passphrase: z.string().min(1).optional(),
});

async function take(call: Call, { backups }: ApiModules): Promise<Reply> {
  const parsed = request.safeParse((await call.json()) ?? {});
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

async function restore(call: Call, { backups }: ApiModules): Promise<Reply> {
  const report = await backups.restore(call.body, keyOf(call), call.gone);
  // The restart begins after the response has been sent, which waits for authorization plugins.
  const restart = () => setImmediate(() => call.signal.aborted || backups.restart());
  if (call.gone.aborted) restart();
  else call.gone.addEventListener("abort", restart, { once: true });
  return json(report);
}

async function restoreVolume(call: Call, { backups }: ApiModules): Promise<Reply> {
  const name = call.query.text("name");
  const target = call.query.text("as") || name;
  return json(await backups.restoreVolume({ file: call.body, key: keyOf(call), name, target }, call.gone));
}

/** The passphrase from the header. It is in base64, because it may contain any characters. */
function keyOf({ headers }: Call): Secret<string> | undefined {
  const given = headers["weft-backup-key"];
  return typeof given === "string" ? new Secret(Buffer.from(given, "base64").toString("utf8")) : undefined;
}
