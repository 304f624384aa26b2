import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { writeFileAtomicSync } from "../../base/atomic-file.ts";
import { parseIp } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import type { GossipKey } from "../../gossip/mod.ts";
import type { Seal } from "../../store/mod.ts";
import type { RemoteRecord } from "./remote-records.ts";

/** A value that the next weftd of this boot reads. Neither method throws, because it can do without the value. */
export interface RestartFile<T> {
  read(): T | undefined;
  write(value: T): void;
}

export interface RestartFileOptions {
  /** A directory that a reboot empties. */
  readonly directory: string;
  readonly seal: Seal;
  readonly log: Log;
}

const bytes = z.codec(z.base64(), z.custom<Uint8Array>(), {
  decode: (text) => Buffer.from(text, "base64"),
  encode: (value) => Buffer.from(value).toString("base64"),
});
const bigint = z.codec(z.string(), z.bigint(), { decode: BigInt, encode: String });
const host = z.codec(z.string().nullable(), z.custom<RemoteRecord["host"]>(), {
  decode: (text) => (text === null ? undefined : parseIp(text)),
  encode: (address) => address ?? null,
});
const keys = z.array(z.object({ key: bytes, lamportTime: bigint }));
const records = z.array(
  z.object({ table: z.string(), networkId: z.string(), key: z.string(), value: bytes, owner: z.string(), host }),
);

/** The keys with which a restarted node returns to gossip while no manager leads. */
export function gossipKeysFile(options: RestartFileOptions): RestartFile<GossipKey[]> {
  return restartFile("keys", keys, options);
}

/** The other nodes' records, as this node knew them last. */
export function recordsFile(options: RestartFileOptions): RestartFile<RemoteRecord[]> {
  return restartFile("records", records, options);
}

function restartFile<T>(name: string, schema: z.ZodType<T>, options: RestartFileOptions): RestartFile<T> {
  const { directory, seal, log } = options;
  const path = join(directory, name);
  const context = `restart/${name}`;
  return {
    read() {
      try {
        return schema.parse(JSON.parse(Buffer.from(seal.open(readFileSync(path), context)).toString()));
      } catch (error) {
        log.debug("cannot read what the previous weftd has left", { path, error });
        return undefined;
      }
    },
    write(value) {
      try {
        mkdirSync(directory, { recursive: true, mode: 0o700 });
        const sealed = seal.seal(Buffer.from(JSON.stringify(schema.encode(value))), context);
        writeFileAtomicSync(path, sealed, { flush: false });
      } catch (error) {
        log.debug("cannot save gossip's state for a restart", { path, error });
        discard(path);
      }
    },
  };
}

/** Removes an outdated file, which would mislead the next process. */
function discard(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // The file system is read-only. The first sync corrects what the file says.
  }
}
