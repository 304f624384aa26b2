import { existsSync } from "node:fs";
import { glob, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { openKernel } from "../../core/kernel/mod.ts";
import { cgroupParentOf, processesInCgroups, removeUnusedCgroups } from "../../lib/base/cgroup.ts";
import { EngineError, runAll } from "../../lib/base/errors.ts";
import { shell } from "../../lib/base/foreign-text.ts";
import { cacheDirectory, launcher } from "../../lib/base/installation.ts";
import { silentLog } from "../../lib/base/log.ts";
import { ifMissing } from "../../lib/base/missing.ts";
import { signalQuietly } from "../../lib/base/process-group.ts";
import { weftdIn } from "../../lib/base/weftd-process.ts";
import {
  forgetContainers,
  isAnswering,
  killWhile,
  type Print,
  processesInNamespace,
  startDetached,
  stopProcess,
  unmountBelow,
  waitUntilReady,
} from "../host/mod.ts";
import { closeDashboards } from "./dashboard.ts";
import { killAllOf, removeNamespace } from "./leftovers.ts";
import { environmentLines, hostState, type Lab, type LabHost, labHost, maxHosts, namespacePath } from "./model.ts";
import { startNameServer } from "./name-server.ts";
import { openSwitch } from "./switch.ts";
import { loadToolbox } from "./toolbox.ts";
import { removeUplink } from "./uplink.ts";

/** Starts a lab with at least `count` hosts. Hosts that are already running are left as they are. */
export async function labUp(
  wanted: Lab,
  count: number,
  print: Print,
  signal: AbortSignal,
): Promise<readonly LabHost[]> {
  if (!Number.isInteger(count) || count < 1 || count > maxHosts) {
    throw new EngineError("invalid", `cannot bring up ${count} hosts: expected a whole number from 1 to ${maxHosts}`);
  }
  const foreign = await foreignNamespaces(wanted);
  for (let number = 1; number <= count; number++) {
    const { namespace } = labHost(wanted, number);
    if (!foreign.has(namespace)) continue;
    throw new EngineError("conflict", `another lab has the namespace ${namespace}: choose another name in WEFT_LAB`);
  }
  const lab = await openSwitch(wanted, print, signal);
  const flags = lab.hasNameServer ? [startNameServer(lab), ...(lab.flags ?? [])] : lab.flags;
  const hosts = Array.from({ length: count }, (_, i) => labHost(lab, i + 1));
  await using kernel = await openKernel({ log: silentLog }, signal);
  for (const host of hosts) await kernel.reconcile(`lab/${host.number}`, hostState(lab, host), signal);
  if (flags !== undefined) {
    await mkdir(lab.dataDirectory, { recursive: true });
    for (const host of hosts) await writeFile(host.flagsFile, JSON.stringify(flags));
  }
  await Promise.all(hosts.map((host) => startHost(host, print, { launcher: wanted.launcher })));
  await loadToolbox(hosts, print);
  return hosts;
}

/** Starts a host's weftd unless it answers already. */
export async function startHost(
  host: LabHost,
  print: Print,
  extra: {
    readonly arguments?: readonly string[];
    readonly environment?: Readonly<Record<string, string>>;
    /** A command that starts weftd, such as a tracer. */
    readonly through?: readonly string[];
    readonly launcher?: Lab["launcher"];
  } = {},
): Promise<void> {
  if (await isAnswering(host.socket)) return;
  print(`${host.hostname}: starting weftd at ${host.address}, socket ${host.socket}`);
  await mkdir(host.dataRoot, { recursive: true });
  const flags = await readFile(host.flagsFile, "utf8").catch(ifMissing("[]"));
  const daemon = [
    ...(extra.through ?? []),
    ...(extra.launcher ?? [launcher]),
    ...["--data-root", host.dataRoot, "--exec-root", host.execRoot, "--pidfile", host.pidFile],
    ...["-H", `unix://${host.socket}`],
    ...Array.from(JSON.parse(flags), String),
    ...(extra.arguments ?? []),
  ];
  // A host only has its own network namespace and host name. It shares everything else with this machine.
  const script = `hostname ${host.hostname} && exec "$@"`;
  const daemonProcess = startDetached(
    ["nsenter", `--net=${namespacePath(host.namespace)}`, "unshare", "--uts", "sh", "-c", script, "sh", ...daemon],
    host.logFile,
    { WEFT_CGROUP_DRIVER: "cgroupfs", ...extra.environment },
  );
  await waitUntilReady({ ...host, timeoutMs: timeoutMs(), process: daemonProcess });
}

/** The time that a daemon may take to start. An emulated machine needs more than the default. */
function timeoutMs(): number {
  return Number(process.env["WEFT_LAB_PATIENCE_S"] ?? 60) * 1000;
}

/** Finds the hosts of this lab, sorted by number. They are the ones that have a directory or a namespace. */
export async function labHosts(lab: Lab): Promise<readonly LabHost[]> {
  const directories = await readdir(lab.runDirectory).catch(ifMissing([]));
  const foreign = await foreignNamespaces(lab);
  const namespaces = (await readdir("/run/netns").catch(ifMissing([]))).filter((name) => !foreign.has(name));
  const numbers = [
    ...directories,
    ...namespaces.filter((name) => name.startsWith(lab.name)).map((name) => name.slice(lab.name.length)),
  ];
  return [...new Set(numbers.filter((text) => /^\d+$/.test(text)).map(Number))]
    .sort((a, b) => a - b)
    .map((number) => labHost(lab, number));
}

/** The namespaces of other labs' hosts. The name does not tell: `zz21` is host 21 of `zz`, or host 1 of `zz2`. */
async function foreignNamespaces({ name, runDirectory }: Lab): Promise<ReadonlySet<string>> {
  const hosts = await Array.fromAsync(glob("*/[0-9]*", { cwd: dirname(runDirectory) }));
  return new Set(hosts.filter((path) => dirname(path) !== name).map((path) => path.replace("/", "")));
}

/** Removes every process, mount, namespace and file of the lab, including leftovers of a killed weftd. Idempotent. */
export async function labDown(lab: Lab, print: Print): Promise<void> {
  const hosts = await labHosts(lab);
  for (const host of hosts) print(`${host.hostname}: stopping`);
  await runAll("cannot take the lab down", [
    () => closeDashboards(lab),
    () => Promise.all(hosts.map((host) => stopHost(host))).then(() => {}),
    async () => {
      for (const host of hosts) await killAllOf(host);
    },
    () => killWhile(() => processesInNamespace(namespacePath(lab.switchNamespace))),
    async () => {
      for (const host of hosts) forgetContainers(host);
    },
    () => unmountBelow(lab.runDirectory),
    () => unmountBelow(lab.dataDirectory),
    () => removeUplink(lab),
    async () => {
      for (const name of [...hosts.map((host) => host.namespace), lab.switchNamespace]) await removeNamespace(name);
    },
    async () => {
      for (const host of hosts) removeUnusedCgroups(cgroupParentOf(host.execRoot));
    },
    () => rm(lab.runDirectory, { recursive: true, force: true }),
    () => rm(lab.dataDirectory, { recursive: true, force: true }),
  ]);
}

/** Ends a host's weftd, and kills its containers. After SIGTERM it would try to move tasks to the other hosts. */
async function stopHost(host: LabHost): Promise<void> {
  const pid = weftdIn(host.pidFile);
  if (pid === undefined) return;
  let isStopped = false;
  const stopping = stopProcess(pid, 30_000, "SIGUSR2").finally(() => {
    isStopped = true;
  });
  const parent = cgroupParentOf(host.execRoot);
  // This is repeated, because weftd may start another container before it notices that it must stop.
  while (!isStopped) {
    for (const inside of processesInCgroups(parent)) signalQuietly(inside, "SIGKILL");
    await Promise.race([stopping, new Promise((resolve) => setTimeout(resolve, 100))]);
  }
  await stopping;
}

export interface HostStatus {
  readonly host: LabHost;
  readonly pid: number | undefined;
  readonly answering: boolean;
}

export async function labStatus(lab: Lab): Promise<readonly HostStatus[]> {
  const hosts = await labHosts(lab);
  return Promise.all(
    hosts.map(async (host) => ({ host, pid: weftdIn(host.pidFile), answering: await isAnswering(host.socket) })),
  );
}

/**
 * The export lines for a shell. `chosen` adds DOCKER_HOST.
 * @throws if the lab or the chosen host is not running.
 */
export async function labEnv(lab: Lab, chosen: number | undefined): Promise<readonly string[]> {
  const hosts = await labHosts(lab);
  if (hosts.length === 0) throw new EngineError("not-found", "no lab is up: run './weft lab up 3' first");
  const host = hosts.find((candidate) => candidate.number === chosen);
  if (chosen !== undefined && host === undefined) {
    throw new EngineError("not-found", `no host ${chosen} in this lab: found ${hosts.map((h) => h.number).join(", ")}`);
  }
  // On a machine without the docker command, ./weft has unpacked one here.
  const dockerDirectory = `${cacheDirectory}/tools/docker-cli/usr/bin`;
  const path = existsSync(dockerDirectory) ? [shell`export PATH="$PATH":${dockerDirectory}`] : [];
  return [...environmentLines(lab, hosts, host), ...path];
}
