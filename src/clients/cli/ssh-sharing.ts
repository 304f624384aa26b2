// Lets all ssh connections of one command share a login, because firewalls limit the rate of logins.
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import querystring from "node:querystring";
import { promisify } from "node:util";
import { quoteForShell, sshArguments } from "../../lib/base/ssh.ts";
import type { Environment } from "./context.ts";

const timeoutMs = 10_000;
/** The login of a command that was killed ends after this time. */
const persistSeconds = 120;

let directory: string | undefined;

/** The options for ssh. There are none if the user's configuration shares logins, or this computer cannot. */
export function sharingOptions(login: readonly string[]): readonly string[] {
  if (process.platform === "win32") return [];
  try {
    const configuration = execFileSync("ssh", ["-G", ...login], {
      encoding: "utf8",
      stdio: "pipe",
      timeout: timeoutMs,
    });
    if (/^controlpath (?!none$)/m.test(configuration)) return [];
    directory ??= createDirectory();
  } catch {
    // Connections work without sharing too, and report a missing ssh themselves.
    return [];
  }
  const options = [
    "ControlMaster=auto",
    controlPathIn(directory),
    `ControlPersist=${persistSeconds}`,
    "ServerAliveInterval=15",
  ];
  return options.flatMap((option) => ["-o", option]);
}

/**
 * Lets the docker command reach the daemon through a forwarded socket, if sshd allows that. Otherwise each of its
 * connections is a session. sshd allows ten of those for a login, and each image that is built needs one.
 * @param isSameDaemon tries a socket on this computer.
 * @returns the path of the socket; undefined if there is none.
 */
export async function forwardDaemonSocket(
  url: URL,
  isSameDaemon: (path: string) => Promise<boolean>,
): Promise<string | undefined> {
  if (directory === undefined) return undefined;
  const login = ["-o", controlPathIn(directory), ...sshArguments(url)];
  const ssh = (...args: readonly string[]) => promisify(execFile)("ssh", args, { timeout: timeoutMs });
  const remotePath = url.pathname.length > 1 ? querystring.unescape(url.pathname) : "/var/run/docker.sock";
  try {
    const [, control] = /^controlpath (\S+)/m.exec((await ssh("-G", ...login)).stdout) ?? [];
    if (control === undefined) return undefined;
    if (existsSync(`${control}.api`)) return `${control}.api`;
    await ssh(...controlArguments(control, "forward"), "-L", `${control}.new:${remotePath}`, "unused");
    if (!(await isSameDaemon(`${control}.new`))) return undefined;
    renameSync(`${control}.new`, `${control}.api`);
    return `${control}.api`;
  } catch {
    // The docker command then uses sessions.
    return undefined;
  }
}

/** The docker command takes no options for ssh, so it gets a script of that name which adds them. */
export function withSharedLogins(environment: Environment): Environment {
  if (directory === undefined) return environment;
  const path = environment["PATH"] ?? "";
  const script = `#!/bin/sh
export PATH=${quoteForShell(path)}
set -- -o ${controlPathIn(directory)} "$@"
case $* in *" system dial-stdio")
  socket=$(ssh -G "$@" | sed -n 's/^controlpath //p').api
  [ ! -S "$socket" ] || exec env -u DOCKER_TLS -u DOCKER_TLS_VERIFY docker --host "unix://$socket" system dial-stdio
esac
exec ssh "$@"
`;
  writeFileSync(`${directory}/bin/ssh`, script, { mode: 0o700 });
  return { ...environment, PATH: `${directory}/bin:${path}` };
}

function controlArguments(socket: string, command: "forward" | "exit"): readonly string[] {
  return ["-F", "/dev/null", "-S", socket, "-O", command];
}

function controlPathIn(parent: string): string {
  return `ControlPath=${parent}/%C`;
}

function createDirectory(): string {
  // The temporary directory of macOS is too long for a socket's path.
  const path = mkdtempSync("/tmp/weft-ssh-");
  mkdirSync(`${path}/bin`);
  process.once("exit", () => {
    for (const socket of readdirSync(path).filter((name) => /^[\da-f]+$/.test(name))) {
      spawnSync("ssh", [...controlArguments(`${path}/${socket}`, "exit"), "unused"], { timeout: timeoutMs });
    }
    rmSync(path, { recursive: true, force: true });
  });
  return path;
}
