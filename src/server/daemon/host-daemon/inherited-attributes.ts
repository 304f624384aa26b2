// Up to release 0.7.0, containers inherited the limits, priorities and restrictions of weftd's unit. An upgrade must
// not take these from them. So they go on inheriting as long as a drop-in has a setting that it had at the upgrade.
import { globSync } from "node:fs";
import { hasDockerNames } from "../../../lib/base/host-daemon.ts";
import { isUnreadable } from "../../../lib/base/missing.ts";
import { readUnless } from "../../../lib/base/read-text.ts";

/** The settings of systemd.exec(5) that a process passes to its children, apart from its umask and its environment. */
const attributeName =
  /^(Limit[A-Z]+|Nice|CPU(Affinity|Scheduling\w+)|IOScheduling\w+|NUMA\w+|TimerSlackNSec|CoredumpFilter|NoNewPrivileges|CapabilityBoundingSet|SystemCall\w+|Restrict[A-Z]\w+|LockPersonality|MemoryDenyWriteExecute)$/;

export interface Attribute {
  readonly name: string;
  /** The drop-in that sets it. */
  readonly path: string;
}

/** The attributes that drop-ins of these services set. */
export function readAttributes(services: readonly string[]): readonly Attribute[] {
  const patterns = services.map((name) => `/{etc,run,usr/local/lib,usr/lib}/systemd/system/${name}.service.d/*.conf`);
  return globSync(patterns).flatMap((path) => attributesIn(readDropIn(path)).map((name) => ({ name, path })));
}

export function readUnitAttributes(): readonly Attribute[] {
  return readAttributes(hasDockerNames() ? ["weftd", "docker"] : ["weftd"]);
}

function readDropIn(path: string): string {
  // A user who validates the settings may not read a drop-in with passwords.
  return readUnless(isUnreadable, path) ?? "";
}

export function attributesIn(dropIn: string): readonly string[] {
  const names = Array.from(dropIn.matchAll(/^[ \t]*(\w+)[ \t]*=/gm), ([, name = ""]) => name);
  return [...new Set(names)].filter((name) => attributeName.test(name));
}

/** A sentence for each limit in a drop-in of containerd.service, while containers inherit because of these attributes. */
export function describeUnusedLimits(
  inherited: readonly Attribute[],
  ofContainerd: readonly Attribute[],
): readonly string[] {
  if (inherited.length === 0) return [];

  const names = inherited.map(({ name }) => name);
  const reason = "containers inherit from weftd's unit, as before the upgrade";
  const advice = `remove ${inherited.map(({ name, path }) => `${name} from ${path}`).join(", ")}`;
  return ofContainerd
    .filter(({ name }) => name.startsWith("Limit") && !names.includes(name))
    .map(({ name, path }) => `${name} in ${path} has no effect: ${reason}; ${advice}`);
}
