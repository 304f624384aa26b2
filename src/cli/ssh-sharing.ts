// Lets all ssh connections of one command share a login, because firewalls limit the rate of logins.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { quoteForShell } from "../base/ssh.ts";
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

/** The docker command takes no options for ssh, so it gets a script of that name which adds them. */
export function withSharedLogins(environment: Environment): Environment {
  if (directory === undefined) return environment;
  const path = environment["PATH"] ?? "";
  const script = `#!/bin/sh\nexport PATH=${quoteForShell(path)}\nexec ssh -o ${controlPathIn(directory)} "$@"\n`;
  writeFileSync(`${directory}/bin/ssh`, script, { mode: 0o700 });
  return { ...environment, PATH: `${directory}/bin:${path}` };
}

function controlPathIn(parent: string): string {
  return `ControlPath=${parent}/%C`;
}

function createDirectory(): string {
  // The temporary directory of macOS is too long for a socket's path.
  const path = mkdtempSync("/tmp/weft-ssh-");
  mkdirSync(`${path}/bin`);
  process.once("exit", () => {
    for (const socket of readdirSync(path).filter((name) => name !== "bin")) {
      spawnSync("ssh", ["-F", "/dev/null", "-S", `${path}/${socket}`, "-O", "exit", "unused"], { timeout: timeoutMs });
    }
    rmSync(path, { recursive: true, force: true });
  });
  return path;
}
