import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { promisify } from "node:util";
import type { Containerd } from "../../core/engine/mod.ts";
import { environmentFor } from "../../lib/base/program-environment.ts";
import { findProgram } from "../../lib/base/programs.ts";
import type { Runtime } from "../../swarm/feature/mod.ts";

/** The time limit for containerd's response. It normally answers in a millisecond. */
const responseTimeoutMs = 2000;

/**
 * The versions of the containerd and runc in use, as far as they report them. This is cheap, except for the first call
 * after an update.
 */
export function runtimesOf(
  client: Pick<Containerd, "version">,
  containerdPid: () => number | undefined,
): (only?: Runtime["name"]) => Promise<readonly Runtime[]> {
  let known: { readonly file: string; readonly runtimes: Promise<readonly Runtime[]> } | undefined;
  const runc = async () => {
    const path = findProgram("runc");
    if (path === undefined) return [];
    const { ino, mtimeMs } = statSync(path);
    const file = `${path} ${ino} ${mtimeMs}`;
    // If the file has changed, the version may have changed too.
    if (known?.file !== file) known = { file, runtimes: queryRunc(path) };
    try {
      return await known.runtimes;
    } catch (error) {
      // A busy host may have missed the time limit, so the next call asks again.
      known = undefined;
      throw error;
    }
  };
  const containerd = async (): Promise<readonly Runtime[]> => {
    const { version, revision } = await client.version.version({}, { timeoutMs: responseTimeoutMs });
    return [{ name: "containerd", version: version.replace(/^v/, ""), source: revision, pid: containerdPid() }];
  };
  return async (only) => {
    const queries = only === undefined ? [runc, containerd] : [{ runc, containerd }[only]];
    return (await Promise.all(queries.map((query) => query().catch(() => [])))).flat();
  };
}

async function queryRunc(path: string): Promise<readonly Runtime[]> {
  const { stdout } = await promisify(execFile)(path, ["--version"], {
    env: environmentFor("runtime"),
    timeout: 10_000,
  });
  const version = /^runc version (\S+)/m.exec(stdout)?.[1] ?? "";
  return [{ name: "runc", version, source: /^commit: (\S+)/m.exec(stdout)?.[1] ?? "" }];
}
