import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { EngineError } from "../base/errors.ts";
import { hostDown, hostUp, isService, run, type Say, startDetached, stopProcess } from "../host/mod.ts";
import { type Dockerd, inherit } from "./dockerd.ts";

/** Starts and stops this host's dockerd. */
export interface DockerService {
  /** Resolves when dockerd and its containers have ended. */
  stop(): Promise<void>;
  /** Decides whether it starts at the next boots. */
  atBoot(starts: boolean): Promise<void>;
  start(): Promise<void>;
}

/** The service that runs a dockerd: a unit of systemd, or nobody. Then only its process counts. */
export function dockerService(dockerd: Pick<Dockerd, "pid" | "command">): DockerService {
  const unit = dockerd.pid === undefined ? "docker.service" : unitOf(dockerd.pid);
  return existsSync("/run/systemd/system") && unit !== undefined ? systemdService(unit) : processService(dockerd);
}

/** The unit that runs a process. The name of its control group says it. */
function unitOf(pid: number): string | undefined {
  return /\/([^/\n]+\.service)(?:\/|$)/m.exec(readFileSync(`/proc/${pid}/cgroup`, "utf8"))?.[1];
}

function systemdService(unit: string): DockerService {
  const socket = unit.replace(/\.service$/, ".socket");
  const systemctl = async (act: string) => {
    const known = await run(["systemctl", "list-unit-files", "--no-legend", socket]).catch(() => "");
    // The socket would start dockerd again, so both go together.
    await run(["systemctl", act, ...(known.trim() === "" ? [] : [socket]), unit]);
  };
  return {
    stop: () => systemctl("stop"),
    async atBoot(starts) {
      if (starts) await systemctl("unmask");
      await systemctl(starts ? "enable" : "disable");
      // A dockerd beside weftd would use the same files. A unit in /etc cannot be masked, and is only disabled.
      if (!starts) await systemctl("mask").catch(() => {});
    },
    start: () => systemctl("start"),
  };
}

const dockerLog = "/var/log/docker.log";

function processService({ pid, command }: Pick<Dockerd, "pid" | "command">): DockerService {
  return {
    async stop() {
      // There is no time limit, because dockerd knows how long its containers may take.
      if (pid !== undefined) await stopProcess(pid, Number.POSITIVE_INFINITY);
    },
    async atBoot() {},
    async start() {
      if (command.length === 0) {
        throw new EngineError(
          "unavailable",
          "cannot start dockerd, because it is not known how it was started: do it yourself",
        );
      }
      startDetached(command, dockerLog);
    },
  };
}

/**
 * systemd holds Docker's socket as it did before, so that containers with that socket keep it when weftd restarts. It
 * belongs to Docker's group.
 */
const units: Readonly<Record<string, (flags: readonly string[]) => string>> = {
  "/etc/systemd/system/weftd-docker.socket": () => `[Unit]
Description=Docker's socket, served by Weft

[Socket]
ListenStream=/run/docker.sock
SocketMode=0660
SocketUser=root
SocketGroup=docker
Service=weftd.service

[Install]
WantedBy=sockets.target
`,
  "/etc/systemd/system/weftd.service.d/take-over.conf": (flags) => `[Service]
Sockets=weftd.socket weftd-docker.socket
Environment=${quoted(`WEFTD_TAKEN_OVER=${flags.map(quoted).join(" ")}`).replaceAll("%", "%%")}
`,
};

/** Quotes a word for systemd. */
function quoted(word: string): string {
  return `"${word.replace(/["\\]/g, "\\$&")}"`;
}

/** The place of weftd's own `daemon.json`, if it needs one. */
const ownConfigPath = "/etc/weft/daemon.json";

/** Starts weftd for the clients of a dockerd that has stopped, now and at each boot. */
export async function startWeftd(dockerd: Dockerd, say: Say): Promise<void> {
  const signal = new AbortController().signal;
  const { flags, config } = inherit(dockerd, ownConfigPath);
  if (config !== undefined) {
    mkdirSync(dirname(ownConfigPath), { recursive: true });
    writeFileSync(ownConfigPath, `${JSON.stringify(config, undefined, 2)}\n`, { mode: 0o600 });
  }
  if (!isService()) {
    const all = ["-H", "unix:///var/run/docker.sock", ...flags];
    await hostUp(all, () => {}, signal);
    say(`No service manager starts Weft here. After each boot, run: weft up ${all.join(" ")}`);
    return;
  }
  for (const [path, text] of Object.entries(units)) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text(flags));
  }
  await run(["systemctl", "daemon-reload"]);
  await run(["systemctl", "enable", "--now", "weftd-docker.socket"]);
  await hostUp([], () => {}, signal);
}

/** Stops weftd with its containers, and leaves Docker's socket to dockerd. */
export async function stopWeftd(): Promise<void> {
  await hostDown({ everything: true }, () => {}, new AbortController().signal);
  if (!isService() || !Object.keys(units).some(existsSync)) return;
  await run(["systemctl", "disable", "--now", "weftd-docker.socket"]);
  for (const path of Object.keys(units)) rmSync(path, { force: true });
  await run(["systemctl", "daemon-reload"]);
}
