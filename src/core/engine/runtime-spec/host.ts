import { lstatSync, readdirSync, readFileSync } from "node:fs";
import { arch, hostname, release } from "node:os";
import { join } from "node:path";
import { pathExists } from "../../../lib/base/missing.ts";
import { cgroupFacts } from "../cgroups/mod.ts";
import { capabilitiesOf } from "./capabilities.ts";
import { deviceNumbers } from "./device-numbers.ts";
import type { OciDevice } from "./oci.ts";
import type { HostFacts } from "./spec.ts";

const goArchitectures: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64", arm: "arm", s390x: "s390x" };

/** Reads this machine's properties each time, because devices and the host name can change. */
export function observeHost(): HostFacts {
  return {
    architecture: goArchitectures[arch()] ?? arch(),
    kernelRelease: release(),
    hostname: hostname(),
    capabilities: ownCapabilities(),
    cgroups: cgroupFacts(),
    hasApparmor: pathExists("/sys/kernel/security/apparmor"),
    throttlePaths: throttlePaths(),
    lastGroupId: lastGroupId(),
    get devices() {
      return hostDevices("/dev");
    },
  };
}

function throttlePaths(): readonly string[] {
  const processors = "/sys/devices/system/cpu";
  if (!pathExists(`${processors}/cpu0/thermal_throttle`)) return [];
  const names = readdirSync(processors).filter((name) => /^cpu\d+$/.test(name));
  return names.map((name) => `${processors}/${name}/thermal_throttle`);
}

let boundingSet: ReadonlySet<string> | undefined;

/** The capabilities that weftd can give away. They are read once, because only the process itself could drop one. */
export function ownCapabilities(): ReadonlySet<string> {
  const read = () => /^CapBnd:\s*([0-9a-f]+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1] ?? "0";
  boundingSet ??= capabilitiesOf(read());
  return boundingSet;
}

/** The end of the range that begins at group 0 (user_namespaces(7)). Kernels without user namespaces have no file. */
function lastGroupId(): number {
  if (!pathExists("/proc/self/gid_map")) return 2 ** 32 - 2;
  return Number(/^ *0 +\d+ +(\d+)$/m.exec(readFileSync("/proc/self/gid_map", "latin1"))?.[1] ?? 1) - 1;
}

/** Entries of the host's /dev that a privileged container does not get, because it has its own. */
const privateNames = new Set(["pts", "shm", "fd", "mqueue", "console", "ptmx", ".lxc", ".lxd-mounts", ".udev"]);

function hostDevices(directory: string): readonly OciDevice[] {
  return readdirSync(directory).flatMap((name): readonly OciDevice[] => {
    if (privateNames.has(name)) return [];
    const path = join(directory, name);
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat === undefined) return [];
    if (stat.isDirectory()) return hostDevices(path);
    if (!stat.isCharacterDevice() && !stat.isBlockDevice()) return [];
    const { major, minor } = deviceNumbers(stat.rdev);
    const type = stat.isBlockDevice() ? "b" : "c";
    return [{ type, path, major, minor, fileMode: stat.mode & 0o7777, uid: stat.uid, gid: stat.gid }];
  });
}
