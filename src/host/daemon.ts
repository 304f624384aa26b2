import { existsSync, globSync } from "node:fs";
import { cgroupParentOf, removeUnusedCgroups } from "../base/cgroup.ts";
import { EngineError } from "../base/errors.ts";
import { launcher } from "../base/installation.ts";
import { silentLog } from "../base/log.ts";
import { findHolder, readSockets } from "../base/socket-table.ts";
import { isWeftd, weftdIn } from "../base/weftd-process.ts";
import { openKernel } from "../kernel/mod.ts";
import { hostPaths, type Say } from "./model.ts";
import { unmountBelow } from "./mounts.ts";
import {
  allProcesses,
  isAnswering,
  type ProcessInfo,
  run,
  startDetached,
  stopProcess,
  untilEnded,
  waitUntilReady,
} from "./process.ts";
import { forgetContainers, killContainers, killMentioning } from "./remains.ts";
import { isService, startService, stopService } from "./systemd.ts";

const whereLogIs = () => (isService() ? "by 'journalctl -u weftd'" : hostPaths.logFile);

/**
 * Starts weftd in the background and creates the docker context `weft`.
 * @throws `conflict` that names the obstacle.
 */
export async function hostUp(extraArguments: readonly string[], say: Say, signal: AbortSignal): Promise<void> {
  if (isService() && extraArguments.length > 0) {
    throw new EngineError(
      "invalid",
      `weft up: unexpected argument "${extraArguments[0]}": systemd starts weftd here; put flags into /etc/default/weft, then run 'weft restart'`,
    );
  }
  // Without a running weftd the socket is not tried: it may be systemd's, and a connection would start weftd.
  if (weftdIn(hostPaths.pidFile) !== undefined && (await isAnswering(hostPaths.socket))) {
    await makeContext();
    say(`weftd is already running: ${hostPaths.socket}`);
    return;
  }
  requirePrograms();
  await refuseOtherEngines(signal);
  if (isService()) await startService();
  else await startHere([launcher, ...ownArguments, ...extraArguments]);
  await makeContext();
  say(`weftd is up. Socket ${hostPaths.socket}, log ${whereLogIs()}`);
  say("Use it with:  docker --context weft ps    or    docker context use weft");
}

/** Checks the programs that weftd needs. A checkout's launcher and the Debian package install them; npm does not. */
export function requirePrograms(): void {
  const folders = (process.env["PATH"] ?? "").split(":");
  const missing = ["containerd", "runc", "nft", "ip", "docker"].filter(
    (name) => !folders.some((folder) => existsSync(`${folder}/${name}`)),
  );
  if (missing.length === 0) return;
  throw new EngineError(
    "unavailable",
    `cannot start weftd: ${missing.join(", ")} not found; on Debian: apt-get install containerd runc nftables netbase iproute2 tini docker-cli (elsewhere: see "Other systems" in docs/install.md)`,
  );
}

const ownArguments = [
  ...["--data-root", hostPaths.dataRoot, "--exec-root", hostPaths.execRoot, "--pidfile", hostPaths.pidFile],
  ...["-H", `unix://${hostPaths.socket}`],
];

async function startHere(command: readonly string[]): Promise<void> {
  const process = startDetached(command, hostPaths.logFile);
  await waitUntilReady({ ...hostPaths, timeoutMs: 60_000, process });
}

/** Replaces the running weftd with a new one with the same flags. Containers keep running. */
export async function hostRestart(say: Say): Promise<void> {
  const pid = weftdIn(hostPaths.pidFile);
  if (pid === undefined)
    throw new EngineError("not-found", "cannot restart weftd: it is not running; start it with 'weft up'");
  const command = (await allProcesses()).find((process) => process.pid === pid)?.command ?? [];
  const flags = command.slice(command.findIndex((word) => isWeftd([word])) + 1);
  // This signal ends weftd without stopping containers (daemon/main.ts).
  process.kill(pid, "SIGUSR2");
  await untilEnded(pid);
  if (isService()) await startService();
  else await startHere([launcher, ...flags]);
  say("weftd has restarted; containers kept running");
}

/** Stops weftd. With `everything`, services' tasks are stopped too, and Weft's links and rules are removed. */
export async function hostDown(
  { everything }: { readonly everything: boolean },
  say: Say,
  signal: AbortSignal,
): Promise<void> {
  const pid = weftdIn(hostPaths.pidFile);
  if (isService()) await stopService();
  // There is no time limit, because weftd knows how long its containers may take.
  else if (pid !== undefined) await stopProcess(pid, Number.POSITIVE_INFINITY);
  if (everything) await removeWhatRuns(signal);
  await run(["docker", "context", "rm", "-f", "weft"]).catch(() => "");
  if (pid === undefined && !everything) say("weftd is not running on this host");
  else say("weftd has stopped; images, volumes and networks are kept in /var/lib/weft");
}

async function removeWhatRuns(signal: AbortSignal): Promise<void> {
  await killContainers(hostPaths);
  await killMentioning(`${hostPaths.execRoot}/`);
  forgetContainers(hostPaths);
  await unmountBelow(hostPaths.execRoot);
  // This is for volumes that are mounted. The data root itself may be a mounted disk, which stays.
  for (const place of globSync(`${hostPaths.dataRoot}/volumes/*/_data`)) await unmountBelow(place);
  removeUnusedCgroups(cgroupParentOf(hostPaths.execRoot));
  await using kernel = await openKernel({ log: silentLog }, signal);
  await kernel.sweep(`${hostPaths.execRoot}/netns`, signal);
  // This room is imported only here, because it is large and other commands do not need it.
  const { giveForwardingBack, removeForwardRule } = await import("../network/mod.ts");
  giveForwardingBack(hostPaths.execRoot);
  await removeForwardRule({ chains: kernel.foreignChains, log: silentLog }, signal);
  // The administrator's table is removed only if it is empty.
  const userTable = ["table", "inet", "user-weft"];
  const rules = await run(["nft", "list", ...userTable]).catch(() => undefined);
  if (rules !== undefined && rules.trim().split("\n").length === 5) await run(["nft", "delete", ...userTable]);
}

export async function hostStatus(say: Say): Promise<"answers" | "silent" | "stopped"> {
  const pid = weftdIn(hostPaths.pidFile);
  if (pid === undefined) {
    // The socket is not tried, because it may be systemd's, and a connection would start weftd.
    say("weftd is not running on this host; start it with 'weft up'");
    return "stopped";
  }
  const isUp = await isAnswering(hostPaths.socket);
  const does = isUp ? "answers" : "does not answer";
  say(`weftd runs as process ${pid}, ${does} on ${hostPaths.socket}, log ${whereLogIs()}`);
  return isUp ? "answers" : "silent";
}

async function makeContext(): Promise<void> {
  const found = await run(["docker", "context", "ls", "--format", "{{.Name}}"]);
  if (found.split("\n").includes("weft")) return;
  const description = "Weft on this host";
  await run([
    "docker",
    "context",
    "create",
    "weft",
    "--description",
    description,
    "--docker",
    `host=unix://${hostPaths.socket}`,
  ]);
}

/** Refuses to start beside another engine, because only one can use 2377/tcp, 4789/udp and the bridge's name. */
async function refuseOtherEngines(signal: AbortSignal): Promise<void> {
  const manager = await tcpListener(2377);
  if (manager !== undefined) throw inTheWay("port 2377/tcp", manager);
  const vxlan = (await udpSocketExists(4789)) ? await engineName() : undefined;
  if (vxlan !== undefined) throw inTheWay("port 4789/udp", vxlan);
  await using kernel = await openKernel({ log: silentLog }, signal);
  const bridge = kernel.links("host").find((link) => link.name === hostPaths.bridge);
  if (bridge !== undefined && !bridge.isOurs) throw inTheWay(`the bridge ${hostPaths.bridge}`, await engineName());
}

function inTheWay(what: string, owner: string): EngineError {
  return new EngineError(
    "conflict",
    `cannot start weftd: ${what} is in use by ${owner}; stop that first, or try Weft in a lab with './weft demo'`,
  );
}

/** The process that listens on a TCP port, described for a person. */
async function tcpListener(port: number): Promise<string | undefined> {
  const sockets = (await readSockets("tcp")).filter(({ local, isWaiting }) => isWaiting && local.port === port);
  if (sockets.length === 0) return undefined;
  const pid = await findHolder(sockets);
  const holder = (await allProcesses()).find((one) => one.pid === pid);
  return holder === undefined ? "another process" : nameOf(holder);
}

/** Whether a UDP port is in use. The kernel owns the socket of VXLAN, so it has a port but no process. */
async function udpSocketExists(port: number): Promise<boolean> {
  return (await readSockets("udp")).some(({ local }) => local.port === port);
}

async function engineName(): Promise<string> {
  const engine = (await allProcesses()).find(({ command }) => isWeftd(command) || command[0]?.endsWith("dockerd"));
  return engine === undefined ? "another program on this host" : nameOf(engine);
}

function nameOf({ pid, command }: ProcessInfo): string {
  return `${isWeftd(command) ? "weftd" : command[0]} (process ${pid})`;
}
