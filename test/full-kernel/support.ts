// Helpers for tests in the virtual machine: the lab of the integration tests, adapted to the machine's slowness.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { command, eventually } from "../support/lab.ts";

export { command, eventually, isEmulated, type Result, scaledTimeout, type TestLab, withLab } from "../support/lab.ts";

/**
 * Installs the compiler of AppArmor profiles, which the set-up has unpacked. The machine's files may be changed,
 * because they disappear with it.
 */
export async function installAppArmor(): Promise<void> {
  const unpacked = fileURLToPath(new URL("../../.weft/tools/apparmor", import.meta.url));
  const script = `mkdir -p /etc/apparmor.d && cp -r ${unpacked}/etc/apparmor.d/. /etc/apparmor.d/ && cp "$(find ${unpacked} -name apparmor_parser -type f)" /sbin/`;
  const copied = await command(["sh", "-c", script]);
  assert.equal(copied.code, 0, copied.output);
}

const pathWithoutCrun = process.env["PATH"];

/** Chooses the runtime of labs that open afterwards. weftd takes crun if it finds it. */
export function useRuntime(runtime: "runc" | "crun"): void {
  const directory = fileURLToPath(new URL("../../.weft/tools/crun/bin", import.meta.url));
  process.env["PATH"] = runtime === "crun" ? `${directory}:${pathWithoutCrun}` : pathWithoutCrun;
}

// Here runc needs three times as long to start a process.
useRuntime("crun");

/**
 * Lets the kernel load and test the cipher of encrypted networks. weftd's first trial would wait for that, which takes
 * longer here than `docker swarm init` waits.
 */
export async function loadCipher(): Promise<void> {
  const state = "src 192.0.2.1 dst 192.0.2.2 proto esp spi 256";
  const cipher = `aead 'rfc4106(gcm(aes))' 0x${"00".repeat(20)} 64`;
  const added = await command(["unshare", "--net", "sh", "-c", `ip xfrm state add ${state} ${cipher}`]);
  assert.equal(added.code, 0, added.output);
}

type Docker = (...args: readonly string[]) => Promise<string>;

export function initSwarm(manager: Docker, address: string): Promise<void> {
  return enterSwarm(manager, ["init", "--advertise-addr", address]);
}

export async function joinSwarm(worker: Docker, manager: Docker, address: string): Promise<void> {
  const token = await manager("swarm", "join-token", "-q", "worker");
  await enterSwarm(worker, ["join", "--token", token, `${address}:2377`]);
}

/** An engine stops waiting after 20 s and goes on in the background, which is what happens here. */
async function enterSwarm(node: Docker, words: readonly string[]): Promise<void> {
  await node("swarm", ...words).catch((error: Error) => {
    if (!error.message.includes("Timeout was reached before node joined")) throw error;
  });
  await eventually("the node is in the swarm", async () => {
    return (await node("info", "-f", "{{.Swarm.LocalNodeState}}")) === "active";
  });
}
