import { readdirSync, readlinkSync, realpathSync } from "node:fs";
import { mkdir, open, readFile, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import { ifMissing, isNotShown, unless } from "../../lib/base/missing.ts";
import { dockerdIn, weftdIn } from "../../lib/base/weftd-process.ts";

/**
 * Writes our process id into `path`, keeps the file open, and deletes it when disposed. The file of a dead process is
 * replaced.
 *
 * @throws {EngineError} `conflict` if another weftd or dockerd owns the file; the message names it.
 */
export async function claimPidFile(path: string, what: string): Promise<AsyncDisposable> {
  try {
    await mkdir(dirname(path), { recursive: true });
  } catch (cause) {
    throw new EngineError("invalid", `cannot create the directory of the ${what} ${path}: ${messageOf(cause)}`, {
      cause,
    });
  }
  for (let attempt = 0; attempt < 3; attempt++) {
    try {
      const file = await open(path, "wx", 0o644);
      await file.writeFile(String(process.pid));
      return {
        [Symbol.asyncDispose]: async () => {
          await file.close();
          await release(path);
        },
      };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") {
        throw new EngineError("invalid", `cannot write the ${what} ${path}: ${messageOf(error)}`, { cause: error });
      }
    }
    const owner = livingOwner(path);
    if (owner !== undefined) {
      throw new EngineError("conflict", `weftd is already running as process ${owner}, and uses the ${what} ${path}`);
    }
    const docker = dockerdIn(path);
    if (docker !== undefined) {
      const help = "stop it first, or set --pidfile, --exec-root and -H to other paths";
      throw new EngineError(
        "conflict",
        `dockerd is running as process ${docker}, and uses the ${what} ${path}; ${help}`,
      );
    }
    await unlink(path).catch(ifMissing(undefined));
  }
  throw new EngineError("conflict", `cannot claim the ${what} ${path}: another weftd is starting`);
}

/**
 * The id in the pid file, if that process is a weftd and really owns the file. After a reboot the id may belong to
 * another weftd, and a copied data root names the weftd of the original. Only the owner has files open there.
 */
function livingOwner(path: string): number | undefined {
  const pid = weftdIn(path);
  if (pid === undefined || pid === process.pid) return undefined;
  const directory = `${realpathSync(dirname(path))}/`;
  return openFiles(pid).some((file) => file.startsWith(directory)) ? pid : undefined;
}

function openFiles(pid: number): readonly string[] {
  // The process may end meanwhile, or close a file.
  const descriptors = unless(isNotShown, () => readdirSync(`/proc/${pid}/fd`)) ?? [];
  return descriptors.flatMap((fd) => unless(isNotShown, () => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? []);
}

async function release(path: string): Promise<void> {
  const owner = await readFile(path, "utf8").catch(ifMissing(""));
  if (Number(owner) === process.pid) await unlink(path).catch(ifMissing(undefined));
}
