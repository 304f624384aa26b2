import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { EngineError } from "../../base/errors.ts";

/**
 * Versions of etcd that may lose acknowledged writes, or whose members may differ after a crash, are refused: those
 * before `oldest`, and those in `faulty`.
 */
const oldest = [3, 4, 22] as const;
const faulty = { from: [3, 5, 0], to: [3, 5, 5] } as const;
const remedy = `several managers keep the swarm's state in etcd: install it on this host ("apt install etcd-server" on Debian, version 3.4.22 or later)`;

type Version = readonly [number, number, number];

/**
 * Finds the version of the host's etcd, such as `3.4.23`.
 * @param program the program's path, or its name in PATH.
 * @throws {EngineError} `unavailable` if there is none, or if its version is refused; the message says what to install.
 */
export async function checkEtcd(program: string): Promise<string> {
  let output: string;
  try {
    output = (await promisify(execFile)(program, ["--version"], { timeout: 10_000 })).stdout;
  } catch (cause) {
    throw new EngineError("unavailable", `no etcd was found: ${remedy}`, { cause });
  }
  const match = /etcd Version: (\d+)\.(\d+)\.(\d+)/.exec(output);
  if (match === null) throw new EngineError("unavailable", `${program} is not etcd: ${remedy}`);
  const version = [Number(match[1]), Number(match[2]), Number(match[3])] as const;
  if (isOlder(version, oldest) || (!isOlder(version, faulty.from) && !isOlder(faulty.to, version))) {
    const text = `etcd ${version.join(".")} is not used, because it may lose data: ${remedy}, but not 3.5.0 to 3.5.5`;
    throw new EngineError("unavailable", text);
  }
  return version.join(".");
}

/** Whether a member of this version can join a cluster of that version. It may be newer, but not older. Pure. */
export function mayJoin(member: string, cluster: string): boolean {
  const [major, minor] = parseVersion(cluster);
  return !isOlder(parseVersion(member), [major, minor, 0]);
}

export function parseVersion(text: string): Version {
  const [major = 0, minor = 0, patch = 0] = text.split(".").map(Number);
  return [major, minor, patch];
}

export function isOlder(version: Version, than: Version): boolean {
  const at = version.findIndex((part, i) => part !== than[i]);
  return at >= 0 && (version[at] as number) < (than[at] as number);
}
