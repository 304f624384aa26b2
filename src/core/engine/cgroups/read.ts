import { readFile } from "node:fs/promises";
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { ifNotShown } from "../../../lib/base/missing.ts";
import {
  type CgroupFiles,
  type ContainerStatistics,
  type InterfaceCounters,
  interfaceCounters,
  legacyStatistics,
  systemNs,
  unifiedStatistics,
} from "./statistics.ts";

const legacyFiles: Readonly<Record<string, readonly string[]>> = {
  cpuacct: ["cpuacct.stat", "cpuacct.usage", "cpuacct.usage_percpu"],
  cpu: ["cpu.stat"],
  memory: [
    "memory.limit_in_bytes",
    "memory.usage_in_bytes",
    "memory.max_usage_in_bytes",
    "memory.failcnt",
    "memory.stat",
  ],
  pids: ["pids.current", "pids.max"],
  blkio: ["", "bfq.", "throttle."].flatMap((kind) => [
    `blkio.${kind}io_service_bytes_recursive`,
    `blkio.${kind}io_serviced_recursive`,
  ]),
};

const unifiedFiles = [
  "cpu.stat",
  "memory.current",
  "memory.max",
  "memory.stat",
  "memory.events",
  "pids.current",
  "pids.max",
  "io.stat",
];

/**
 * Reads the counters of the container whose first process is `pid`; undefined if it has ended. `withNetworks` is false
 * for containers in the host's network, whose counters belong to the host.
 */
export async function readStatistics(pid: number, withNetworks: boolean): Promise<ContainerStatistics | undefined> {
  const cgroups = await read(`/proc/${pid}/cgroup`);
  if (cgroups === undefined || cgroups === "") return undefined;
  const [counters, procStat, group] = await Promise.all([
    withNetworks ? read(`/proc/${pid}/net/dev`) : undefined,
    read("/proc/stat"),
    readGroup(cgroups),
  ]);
  return {
    ...group,
    cpu: { ...group.cpu, systemNs: systemNs(procStat ?? ""), onlineCpus: availableParallelism() },
    networks: interfaceCounters(counters ?? ""),
  };
}

/** The counters of the interfaces in `pid`'s network namespace, by name; none if the process has ended. */
export async function readInterfaces(pid: number): Promise<Readonly<Record<string, InterfaceCounters>>> {
  return interfaceCounters((await read(`/proc/${pid}/net/dev`)) ?? "");
}

async function readGroup(cgroups: string) {
  const paths = cgroupDirectories(cgroups, (await read("/proc/self/mountinfo")) ?? "");
  const unified = paths.get("");
  if (paths.size === 1 && unified !== undefined) {
    return unifiedStatistics(await readAll(unifiedFiles.map((name) => [name, join(unified, name)])), totalmem());
  }
  const names = Object.entries(legacyFiles).flatMap(([controller, files]) => {
    const path = paths.get(controller);
    return path === undefined ? [] : files.map((name) => [name, join(path, name)] as const);
  });
  return legacyStatistics(await readAll(names), totalmem());
}

/**
 * Cgroup directories by controller (an empty name in version 2), from a process's `cgroup` file and our `mountinfo`.
 * Inside a container a hierarchy may be mounted from below its root. Pure.
 */
export function cgroupDirectories(cgroup: string, mountinfo: string): ReadonlyMap<string, string> {
  const mounts = new Map<string, { readonly root: string; readonly at: string }>();
  for (const line of mountinfo.split("\n")) {
    const [before = "", after = ""] = line.split(" - ");
    const [, , , root = "", at = ""] = before.split(" ");
    const [type, , options = ""] = after.split(" ");
    if (type !== "cgroup" && type !== "cgroup2") continue;
    const names = type === "cgroup2" ? [""] : options.split(",");
    for (const name of names) if (!mounts.has(name)) mounts.set(name, { root, at });
  }
  const out = new Map<string, string>();
  for (const [, controllers = "", path = ""] of cgroup.matchAll(/^\d+:([^:]*):(.*)$/gm)) {
    for (const controller of controllers.split(",")) {
      const mount = mounts.get(controller);
      if (mount === undefined) continue;
      const isBelow = mount.root !== "/" && path.startsWith(mount.root);
      out.set(controller, join(mount.at, isBelow ? path.slice(mount.root.length) : path));
    }
  }
  return out;
}

async function readAll(files: readonly (readonly [name: string, path: string])[]): Promise<CgroupFiles> {
  const contents = new Map<string, string | undefined>();
  await Promise.all(files.map(async ([name, path]) => contents.set(name, await read(path))));
  return (name) => contents.get(name);
}

async function read(path: string): Promise<string | undefined> {
  return await readFile(path, "utf8").catch(ifNotShown(undefined));
}
