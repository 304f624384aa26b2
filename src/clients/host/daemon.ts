import { existsSync } from "node:fs";
import { isDockerInstalled } from "../../lib/base/docker-installed.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { hasDockerNames } from "../../lib/base/host-daemon.ts";
import { installCommand, type PackageName } from "../../lib/base/host-packages.ts";
import {
  readCopiedInstallation,
  readInstallation,
  readLastStart,
  rootsInUse,
  writeInstallation,
} from "../../lib/base/host-records.ts";
import { launcher } from "../../lib/base/installation.ts";
import { signalQuietly } from "../../lib/base/process-group.ts";
import { findProgram } from "../../lib/base/programs.ts";
import { isWeftd, weftdIn } from "../../lib/base/weftd-process.ts";
import { refuseClosingPorts } from "./closing-ports.ts";
import { claimDockerNames, isSocketFree, needsClaim } from "./docker-names.ts";
import { disableEarlierPurge } from "./earlier-package.ts";
import { readEnvironment } from "./environment.ts";
import { runningContainers } from "./leftovers.ts";
import { hostPaths, type Print } from "./model.ts";
import { refuseOtherEngines } from "./other-engines.ts";
import { dockerSocket, permittedSocket } from "./permitted-socket.ts";
import {
  commandOf,
  isAlive,
  isAnswering,
  run,
  startDetached,
  stopProcess,
  untilEnded,
  waitUntilReady,
} from "./process.ts";
import { explainingFailure } from "./start-failure.ts";
import {
  disableService,
  hasUnits,
  isChroot,
  isService,
  listDependents,
  serviceUnit,
  startService,
  startUnits,
  stopService,
  systemctl,
  tryStopAlone,
  weftUnits,
  withStopSignal,
} from "./systemd.ts";
import { tearDown } from "./teardown.ts";

const whereLogIs = () => (isService() ? "by 'journalctl -u weftd'" : hostPaths.logFile);

/**
 * Starts weftd in the background and creates the docker context `weft`.
 * @throws `conflict` that names the blocker.
 */
export async function hostUp(extraArguments: readonly string[], print: Print, signal: AbortSignal): Promise<void> {
  if (isService() && extraArguments.length > 0) {
    throw new EngineError(
      "invalid",
      `weft up: unexpected argument "${extraArguments[0]}": systemd starts weftd here; put flags into /etc/default/weft, then run 'weft restart'`,
    );
  }
  // Without a running weftd the socket is not tried: it may be systemd's, and a connection would start weftd.
  if (weftdIn(hostPaths.pidFile) !== undefined && (await isAnswering(hostPaths.socket))) {
    // systemd passes a socket only to a process that it starts.
    if (isService() && (await needsClaim())) await hostRestart(() => {}, signal);
    else if (isService()) await startUnderSystemd();
    await makeContext();
    print(`weftd is already running: ${hostPaths.socket}`);
    printUnapplied(print);
    return;
  }
  requirePrograms();
  await refuseOtherEngines(signal);
  const socketArguments = isService() ? [] : await dockerSocketArguments(extraArguments);
  if (isService()) await startUnderSystemd();
  else await startHere([launcher, "--host-daemon", ...socketArguments, ...extraArguments]);
  await makeContext();
  print(`weftd is up. Socket ${hostPaths.socket}, log ${whereLogIs()}`);
  if (hasDockerNames() || socketArguments.length > 0) print("Use it with:  docker ps");
  else print("Use it with:  docker --context weft ps    or    docker context use weft");
  printUnapplied(print);
}

/** Lets weftd start at the next boot, in Docker's place if that is free. Starts nothing, and works in a chroot. */
export async function hostEnable(print: Print): Promise<void> {
  if (!hasUnits()) {
    throw new EngineError("unsupported", "cannot enable weftd: that needs systemd, and Weft's deb, RPM or tarball");
  }
  // A running weftd gets Docker's socket only by a restart.
  const isRunning = !isChroot() && weftdIn(hostPaths.pidFile) !== undefined;
  if (!isRunning && (await needsClaim())) await claimDockerNames();
  await systemctl("enable", ...weftUnits);
  print("weftd starts at the next boot");
}

function printUnapplied(print: Print): void {
  for (const sentence of readLastStart()?.unapplied ?? []) print(`warning: ${sentence}`);
}

/** Lets the next weftd apply the settings that an upgrade or a take-over has held back. */
export function confirmSettings(): void {
  const installation = readInstallation() ?? readCopiedInstallation(rootsInUse().dataRoot);
  if (installation !== undefined) writeInstallation({ ...installation, held: [] });
}

async function startUnderSystemd(): Promise<void> {
  if (await needsClaim()) await claimDockerNames();
  await explainingFailure(startService);
  if (weftdIn(hostPaths.pidFile) === undefined) {
    const help = "see 'systemctl status weftd'; if 'weft take-over --back' was interrupted, run it again";
    throw new EngineError("unavailable", `systemd has not started weftd: ${help}`);
  }
}

/** The flags that make a weftd without systemd serve Docker's socket too, where nobody else has it. */
async function dockerSocketArguments(given: readonly string[]): Promise<readonly string[]> {
  const isGiven = given.some((word) => word.endsWith(dockerSocket));
  return isGiven || isDockerInstalled() || !(await isSocketFree()) ? [] : ["-H", `unix://${dockerSocket}`];
}

/** The programs that weftd needs, with their packages. */
const neededPrograms: readonly (readonly [string, PackageName])[] = [
  ["containerd", "containerd"],
  ["runc", "runc"],
  ["nft", "nftables"],
  ["ip", { apt: "iproute2", dnf: "iproute" }],
];

/** Checks the programs that weftd needs. A checkout's launcher, the deb and the RPM install them; the others do not. */
export function requirePrograms(): void {
  const missing = neededPrograms.filter(([name]) => findProgram(name) === undefined);
  // libnftables looks up the names of protocols there.
  if (!existsSync("/etc/protocols")) missing.push(["/etc/protocols", { apt: "netbase", dnf: "setup" }]);

  const problems: string[] = [];
  if (missing.length > 0) {
    const names = missing.map(([name]) => name).join(", ");
    const command = installCommand(missing.map(([, inPackage]) => inPackage));
    problems.push(`${names} not found: run '${command}', or see "Other systems" in docs/install.md`);
  }
  // No one command fits: on Ubuntu, apt installs Docker's daemon for the name docker-cli.
  if (findProgram("docker") === undefined) {
    problems.push("docker not found: install docker-cli on Debian 13, or else docker-ce-cli from Docker's repository");
  }
  if (problems.length > 0) throw new EngineError("unavailable", `cannot start weftd: ${problems.join("; ")}`);
}

async function startHere(command: readonly string[]): Promise<void> {
  await disableEarlierPurge();
  const process = startDetached(command, hostPaths.logFile, readEnvironment());
  await waitUntilReady({ ...hostPaths, timeoutMs: 60_000, process });
}

/** Replaces the running weftd with a new one with the same flags. Containers keep running. */
export async function hostRestart(print: Print, signal: AbortSignal): Promise<void> {
  const pid = weftdIn(hostPaths.pidFile);
  if (pid === undefined)
    throw new EngineError("not-found", "cannot restart weftd: it is not running; start it with 'weft up'");
  if (process.getuid?.() !== 0) throw new EngineError("forbidden", "cannot restart weftd: only root can; use sudo");
  await refuseClosingPorts("restart weftd", signal);

  const before = runningContainers(rootsInUse());
  if (isService()) {
    await restartUnderSystemd(pid);
  } else {
    const command = commandOf(pid);
    process.kill(pid, keepContainers);
    await untilEnded(pid);
    await startHere([launcher, ...command.slice(command.findIndex((word) => isWeftd([word])) + 1)]);
  }
  const ended = before.filter((container) => !isAlive(container.pid)).map(({ id }) => id.slice(0, 12));
  if (before.length === 0) print("weftd has restarted");
  else if (ended.length === 0) print("weftd has restarted; containers kept running");
  else
    print(`weftd has restarted; ${ended.length} of ${before.length} containers exited meanwhile: ${ended.join(" ")}`);
  printUnapplied(print);
}

/** This signal ends weftd without stopping containers (daemon/main.ts). */
const keepContainers = "SIGUSR2";

/** Stops and starts the unit. A restart by systemd would also restart the units that require Docker. */
async function restartUnderSystemd(pid: number): Promise<void> {
  const dependents = await listDependents([serviceUnit]);
  // weftd must get no SIGTERM as well. Any of its threads may take a signal, so two are handled in either order.
  await withStopSignal(keepContainers, async () => {
    // Restarts on request must not use up the unit's start limit.
    await systemctl("reset-failed", serviceUnit);
    while (!(await tryStopAlone([serviceUnit])) && isAlive(pid));
    // systemd does not know a weftd that was started by hand.
    if (weftdIn(hostPaths.pidFile) === pid) signalQuietly(pid, keepContainers);
    await untilEnded(pid);
    if (await needsClaim()) {
      await claimDockerNames();
      await systemctl("daemon-reload");
      // A client's connection may have started the next weftd already, without Docker's socket.
      await tryStopAlone([serviceUnit]);
    }
    await startUnderSystemd();
  });
  await startUnits(dependents);
}

export interface DownOptions {
  /** Whether containers are stopped even with live restore, and Weft's links and rules are removed. */
  readonly everything: boolean;
  /** Whether the units that require Docker stay active, because another engine follows. */
  readonly keepsDependents?: boolean;
}

/** Stops weftd, now and for the next boots. */
export async function hostDown(
  { everything, keepsDependents }: DownOptions,
  print: Print,
  signal: AbortSignal,
): Promise<void> {
  const pid = weftdIn(hostPaths.pidFile);
  // After this signal weftd stops every container at its end, each with its own signal and grace period.
  if (everything && pid !== undefined) signalQuietly(pid, "SIGPWR");
  if (isService()) {
    await stopService({ keepsDependents: keepsDependents === true });
  } else if (pid !== undefined) {
    // There is no time limit, because weftd knows how long its containers may take.
    await stopProcess(pid, Number.POSITIVE_INFINITY);
  }
  if (hasUnits()) await disableService();
  if (everything) await tearDown(signal);
  await run(["docker", "context", "rm", "-f", "weft"]).catch(() => "");
  if (pid === undefined && !everything) print("weftd is not running on this host");
  else print(`weftd has stopped; images, volumes and networks are kept in ${rootsInUse().dataRoot}`);
}

export async function hostStatus(print: Print): Promise<"answers" | "silent" | "stopped"> {
  const pid = weftdIn(hostPaths.pidFile);
  // The socket is not tried, because it may be systemd's, and a connection would start weftd.
  if (pid === undefined) return "stopped";
  const socket = permittedSocket();
  if (socket === undefined) {
    const help = "use sudo, or join the socket's group";
    throw new EngineError(
      "forbidden",
      `weftd runs as process ${pid}, but you may not use ${hostPaths.socket}: ${help}`,
    );
  }
  const isUp = await isAnswering(socket);
  const does = isUp ? "answers" : "does not answer";
  print(`weftd runs as process ${pid}, ${does} on ${socket}, log ${whereLogIs()}`);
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
