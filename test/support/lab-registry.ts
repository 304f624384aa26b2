// Debian's docker-registry inside a lab host's namespace, on its loopback, with or without users.
import { execFileSync, spawn } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { command, eventually, type TestLab } from "./lab.ts";

const home = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "");

export interface LabRegistry {
  /** The registry's address, `127.0.0.1:PORT`. */
  readonly host: string;
  readonly directory: string;
  /** Sends a request to the registry from inside the host. Returns the body, or the status with `-w`. */
  curl(...args: readonly string[]): Promise<string>;
}

interface RegistryOptions {
  readonly port: number;
  /** In the place of 127.0.0.1. */
  readonly address?: string;
  readonly users?: Readonly<Record<string, string>>;
  readonly config?: string;
}

export function withLabRegistry(
  lab: TestLab,
  options: RegistryOptions,
  body: (registry: LabRegistry) => Promise<void>,
): Promise<void> {
  return withRegistryIn(lab.host(1).namespace, options, body);
}

/** The same in any network namespace. */
export async function withRegistryIn(
  namespace: string,
  options: RegistryOptions,
  body: (registry: LabRegistry) => Promise<void>,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "weft-registry-"));
  const host = `${options.address ?? "127.0.0.1"}:${options.port}`;
  const lines = [
    "version: 0.1",
    "log: {level: error}",
    `storage: {filesystem: {rootdirectory: ${directory}/data}, delete: {enabled: true}}`,
    `http: {addr: "${host}"}`,
    ...(options.config === undefined ? [] : [options.config]),
  ];
  if (options.users !== undefined) {
    const entries = Object.entries(options.users).map(([user, password]) => `${user}:${bcrypt(password)}`);
    await writeFile(join(directory, "htpasswd"), `${entries.join("\n")}\n`);
    lines.push(`auth: {htpasswd: {realm: test, path: ${directory}/htpasswd}}`);
  }
  await writeFile(join(directory, "config.yml"), `${lines.join("\n")}\n`);
  const found = await command([
    "sh",
    "-c",
    `command -v docker-registry || echo ${home}/.weft/tools/registry/usr/bin/docker-registry`,
  ]);
  const net = `--net=/run/netns/${namespace}`;
  const child = spawn("nsenter", [net, found.stdout.trim(), "serve", join(directory, "config.yml")], {
    stdio: "ignore",
  });
  const ended = new Promise((resolve) => child.once("close", resolve));
  const request = (...args: readonly string[]) => command(["nsenter", net, "curl", "-s", ...args]);
  const curl = async (...args: readonly string[]) => (await request(...args)).stdout;
  try {
    await eventually(
      "the registry answers",
      async () => (await request("-o", "/dev/null", `http://${host}/v2/`)).code === 0,
    );
    await body({ host, directory, curl });
  } finally {
    child.kill("SIGKILL");
    await ended;
    await rm(directory, { recursive: true, force: true });
  }
}

/** Hashes a password with the C library's own crypt, through perl, which every Debian has. */
function bcrypt(password: string): string {
  const script = "print crypt($ARGV[0], q{$2b$04$4c8AqPzwQDr6wqQw/xBS.O})";
  return execFileSync("perl", ["-e", script, password], { encoding: "utf8" });
}
