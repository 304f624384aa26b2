// An emulated arm64 server (tools/hosts/arm64-host) in the network of some booted hosts. Commands reach it with ssh.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { namespacePath } from "../../src/clients/lab/model.ts";
import { shell } from "../../src/lib/base/foreign-text.ts";
import { home } from "../../src/lib/base/installation.ts";
import { type BootedHost, stateScripts } from "./booted-host.ts";
import { addCollector, type Collector, collectNow } from "./diagnostics.ts";
import { eventually, type Result, succeeds } from "./lab.ts";

const name = "arm";
const address = "10.77.0.100";
const bootId = "cat /proc/sys/kernel/random/boot_id";
/** A login takes seconds in the emulator, so all commands share one. */
const ssh = `ssh -o ControlMaster=auto -o ControlPath=/run/ssh-${name} -o ControlPersist=yes -o ConnectTimeout=30 root@${name}`;

export interface Arm64Host extends AsyncDisposable, Pick<BootedHost, "address" | "run" | "ok" | "until" | "reboot"> {}

/** Boots the server `arm`. The laptop knows it by that name, may log in as root, and is its name server. */
export async function bootArm64Host(laptop: BootedHost): Promise<Arm64Host> {
  await using stack = new AsyncDisposableStack();
  const directory = stack.use(mkdtempDisposableSync("/var/tmp/weft-arm64-")).path;
  await writeIdentity(join(directory, "files"), laptop);

  const tool = [`${home}/tools/hosts/arm64-host`, "run", `${home}/.weft/tools/arm64-host`, directory];
  const namespace = namespacePath(await laptop.router());
  // In a session of its own it gets the same share of the processors as each booted host.
  const machine = spawn("nsenter", [`--net=${namespace}`, ...tool], {
    stdio: ["ignore", "inherit", "inherit"],
    detached: true,
  });
  const ended = once(machine, "exit");
  stack.defer(async () => {
    machine.kill("SIGKILL");
    await ended;
  });

  const run = (script: string) => {
    const strictScript = `set -e\n${script}`;
    const quoted = shell`${strictScript}`;
    return laptop.run(`${ssh} ${quoted}`);
  };
  const ok = (script: string) => succeeds(script, () => run(script));
  const until = async (script: string, expected: string | RegExp) => {
    const isExpected = ({ code, stdout }: Result) =>
      code === 0 && (typeof expected === "string" ? stdout.trim() === expected : expected.test(stdout));
    await eventually(`${script} prints ${expected}`, async () => isExpected(await run(script)), { timeoutMs: 600_000 });
  };
  const reboot = async () => {
    const before = await ok(bootId);
    // The connection may end before the command does.
    await run("systemctl reboot");
    await until(`test $(${bootId}) != ${before}`, "");
  };

  const readState: Collector = async () => {
    const files: Record<string, string> = { [`${name}-console.log`]: readFileSync(join(directory, "console"), "utf8") };
    for (const [file, script] of Object.entries(stateScripts)) files[`${name}-${file}`] = (await run(script)).output;
    return files;
  };
  stack.use(addCollector(readState));
  stack.defer(() => collectNow(readState));

  await until("systemctl is-system-running --wait", "running");
  const owned = stack.move();
  return { address, run, ok, until, reboot, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** Writes the files that a provider would give a new server. */
async function writeIdentity(root: string, laptop: BootedHost): Promise<void> {
  await laptop.ok(`ssh-keygen -q -t ed25519 -N '' -f /opt/${name}-key`);
  const read = (path: string) => readFileSync(laptop.path(path), "utf8");
  const files = {
    "etc/hostname": `${name}\n`,
    "etc/hosts": `127.0.0.1 localhost\n${address} ${name}\n`,
    "etc/resolv.conf": `nameserver ${laptop.address}\n`,
    "etc/systemd/network/eth0.network": `[Match]\nName=eth0\n[Network]\nAddress=${address}/24\nGateway=10.77.0.1\n`,
    "etc/ssh/ssh_host_ed25519_key": read(`/opt/${name}-key`),
    "etc/ssh/ssh_host_ed25519_key.pub": read(`/opt/${name}-key.pub`),
    "root/.ssh/authorized_keys": read("/root/.ssh/id_ed25519.pub"),
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: path.endsWith("_key") ? 0o600 : 0o644 });
  }
  appendFileSync(laptop.path("/etc/hosts"), `${address} ${name}\n`);
  appendFileSync(laptop.path("/root/.ssh/known_hosts"), `${name} ${files["etc/ssh/ssh_host_ed25519_key.pub"]}`);
}
