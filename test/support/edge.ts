// A swarm with web servers, and the clients and servers outside it, for the tests of the network's edges.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { callDaemon } from "../../src/clients/cli/daemon.ts";
import { namespacePath } from "../../src/clients/lab/model.ts";
import type { AddressStatus } from "../../src/server/api/mod.ts";
import { weft } from "./doctor.ts";
import { pageOf } from "./gets-through.ts";
import { command, eventually, type Result, succeeds, type TestLab } from "./lab.ts";

export function weftOn(lab: TestLab, host: number, ...words: readonly string[]): Promise<Result> {
  return command(["env", `DOCKER_HOST=unix://${lab.host(host).socket}`, ...weft, ...words]);
}

/** Runs a `weft` command on the manager that has to succeed. */
export function weftOk(lab: TestLab, ...words: readonly string[]): Promise<string> {
  return succeeds(`weft ${words.join(" ")}`, () => weftOn(lab, 1, ...words));
}

/** Checks that a command fails with this message. */
export async function assertRefused(running: Promise<Result>, message: RegExp): Promise<void> {
  const { code, output } = await running;
  assert.notEqual(code, 0, output);
  assert.match(output, message);
}

/** The words of `docker service create` for a web server whose page is the name of its node. */
export function webService(name: string, ...options: readonly string[]): readonly string[] {
  const serve = "cd /tmp; hostname >index.html; dd if=/dev/zero of=big bs=1M count=0 seek=4; exec httpd -f -p 80";
  const usual = ["--quiet", "--detach", "--no-resolve-image", "--init", "--hostname", "{{.Node.Hostname}}"];
  return ["service", "create", "--name", name, ...usual, ...options, "toolbox", "sh", "-c", serve];
}

/** Waits until a host runs a task of the service. @returns the path of the task's network namespace. */
export async function taskNamespace(lab: TestLab, host: number, service: string): Promise<string> {
  const filter = `label=com.docker.swarm.service.name=${service}`;
  const id = await eventually(`a task of ${service} runs on host ${host}`, async () => {
    return (await lab.ok(host, "ps", "-q", "--filter", filter)).split("\n")[0] || undefined;
  });
  return await lab.ok(host, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", id);
}

export function inNamespace(path: string, ...words: readonly string[]): Promise<Result> {
  return command(["nsenter", `--net=${path}`, ...words]);
}

/** The namespace of the lab's switch, which is a client on the hosts' LAN and their router. */
export function lan({ lab }: Pick<TestLab, "lab">): string {
  return namespacePath(lab.switchNamespace);
}

/** The page at a URL; undefined if there is none within two seconds. */
export function pageAt(from: string, url: string, ...options: readonly string[]): Promise<string | undefined> {
  return pageOf(inNamespace(from, "curl", "-sSfg", "--noproxy", "*", "-m", "2", ...options, url));
}

export function untilPage(from: string, url: string, wanted: RegExp): Promise<unknown> {
  return eventually(`${url} answers ${wanted}`, async () => wanted.test((await pageAt(from, url)) ?? "no answer"));
}

export async function addressesOn(lab: TestLab, host: number): Promise<readonly AddressStatus[]> {
  const environment = { DOCKER_HOST: `unix://${lab.host(host).socket}` };
  return (await callDaemon("/weft/addresses", environment, new AbortController().signal)) as readonly AddressStatus[];
}

/** The numbers of the hosts that have the address on the LAN. */
export async function holdersOf(lab: TestLab, address: string): Promise<readonly number[]> {
  const has = async (host: number) =>
    (await lab.inHost(host, "ip", "-o", "address", "show", "eth0")).stdout.includes(` ${address}/`);
  const found = await Promise.all(lab.hosts.map(async ({ number }) => ((await has(number)) ? [number] : [])));
  return found.flat();
}

/** Waits until exactly one host has the address, and not `except`. */
export function untilHeld(lab: TestLab, address: string, except?: number): Promise<number> {
  return eventually(`one host other than ${except} holds ${address}`, async () => {
    const [holder, second] = await holdersOf(lab, address);
    return second === undefined && holder !== except && holder;
  });
}

/** Waits until each of these hosts knows the holder, and that all the others are ready to take over. */
export async function untilStandingBy(lab: TestLab, hosts: readonly number[]): Promise<void> {
  await eventually(`hosts ${hosts.join()} agree`, async () => {
    const views = (await Promise.all(hosts.map((host) => addressesOn(lab, host)))).flat();
    return (
      views.length > 0 && views.every(({ holder, standby }) => holder !== null && standby.length === hosts.length - 1)
    );
  });
}

export interface MirrorServer extends AsyncDisposable {
  /** The source address of every request so far. */
  readonly clients: readonly string[];
}

/** Serves the client's address on port 8000 of a namespace. */
export async function openMirror(namespace: string): Promise<MirrorServer> {
  const program = `require("node:http").createServer(({ socket }, response) => response.end(socket.remoteAddress))
    .on("connection", ({ remoteAddress }) => console.log(remoteAddress)).listen(8000, "0.0.0.0", () => console.error("ready"))`;
  const child = spawn("nsenter", [`--net=${namespace}`, process.execPath, "--eval", program]);
  const clients: string[] = [];
  child.stdout.setEncoding("utf8").on("data", (lines: string) => clients.push(...lines.trim().split("\n")));
  await once(child.stderr, "data");
  return {
    clients,
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await once(child, "exit");
    },
  };
}
