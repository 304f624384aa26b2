import { readFile } from "node:fs/promises";
import { arch, cpus, hostname, machine, release, totalmem } from "node:os";
import { type ContainerdProcess, cgroupFacts, hasAppArmor } from "../../core/engine/mod.ts";
import { packageVersion, sourceCommit } from "../../lib/base/installation.ts";
import { ifUnreadable } from "../../lib/base/missing.ts";
import { getOwn } from "../../lib/base/records.ts";
import type { HostFacts, Runtime } from "../../swarm/feature/mod.ts";

/** Collects the facts about this machine for `docker version` and `docker info`. */
export async function gatherHostFacts(options: {
  readonly id: string;
  readonly containerdAddress: string;
  readonly own: Pick<ContainerdProcess, "build"> | undefined;
  readonly runtimes: () => Promise<readonly Runtime[]>;
}): Promise<HostFacts> {
  const [system, runtimes, weftVersion] = await Promise.all([operatingSystem(), options.runtimes(), packageVersion()]);
  // Our own containerd can be upgraded while weftd runs.
  const containerd = () => options.own?.build ?? runtimes.find(({ name }) => name === "containerd");
  return {
    id: options.id,
    hostname: hostname(),
    weftVersion,
    gitCommit: sourceCommit(),
    buildTime: "",
    kernelVersion: release(),
    operatingSystem: system.name,
    osVersion: system.version,
    architecture: getOwn({ x64: "amd64", arm64: "arm64" }, arch() as string) ?? arch(),
    machine: machine(),
    cpus: cpus().length,
    memoryBytes: totalmem(),
    cgroupVersion: `${cgroupFacts().version}`,
    hasAppArmor: hasAppArmor(),
    get containerdVersion() {
      return containerd()?.version ?? "";
    },
    get containerdCommit() {
      return containerd()?.source ?? "";
    },
    containerdAddress: options.containerdAddress,
    snapshotter: "overlayfs",
    storageStatus: [["driver-type", "io.containerd.snapshotter.v1"]],
  };
}

async function operatingSystem(): Promise<{ readonly name: string; readonly version: string }> {
  const text = await readFile("/etc/os-release", "utf8").catch(ifUnreadable(""));
  const field = (name: string) => new RegExp(`^${name}="?([^"\\n]*)"?$`, "m").exec(text)?.[1] ?? "";
  return { name: field("PRETTY_NAME") || "Linux", version: field("VERSION_ID") };
}
