// A swarm with WireGuard tunnels, and one container on each host that others call.
import assert from "node:assert/strict";
import { callDaemon } from "../../src/clients/cli/daemon.ts";
import type { HostTunnels, PeerReport, UnderlayStatus } from "../../src/server/api/mod.ts";
import { weft } from "./doctor.ts";
import { command, eventually, type Result, type TestLab } from "./lab.ts";
import { Pings } from "./pings.ts";

export function underlay(lab: TestLab, host: number, ...words: readonly string[]): Promise<Result> {
  return command(["env", `DOCKER_HOST=unix://${lab.host(host).socket}`, ...weft, "underlay", ...words]);
}

/** Asks a host's weftd as `weft underlay` does, without starting a program. */
export function fetchUnderlay(lab: TestLab, host: number, path: string, body?: object): Promise<unknown> {
  const environment = { DOCKER_HOST: `unix://${lab.host(host).socket}` };
  return callDaemon(`/weft/underlay${path}`, environment, new AbortController().signal, body);
}

export async function tunnelsOf(lab: TestLab, host: number): Promise<HostTunnels | undefined> {
  const { nodes } = (await fetchUnderlay(lab, host, "")) as UnderlayStatus;
  return nodes.findLast(({ name, tunnels }) => name === `host${host}` && tunnels !== null)?.tunnels ?? undefined;
}

/** Waits until both hosts report the path, such as `direct 192.168.1.11:51820` or `relayed host1`. */
export async function untilPath(
  lab: TestLab,
  [one, other]: readonly [number, number],
  wanted: RegExp,
  mtuBytes?: number,
): Promise<void> {
  let seen: readonly (PeerReport | undefined)[] = [];
  const look = async (from: number, to: number) =>
    (await tunnelsOf(lab, from))?.peers.findLast(({ name }) => name === `host${to}`);
  await eventually(`the path between host${one} and host${other} is ${wanted}`, async () => {
    seen = await Promise.all([look(one, other), look(other, one)]);
    return seen.every(
      (peer) => wanted.test(`${peer?.path} ${peer?.via}`) && peer?.mtuBytes === (mtuBytes ?? peer?.mtuBytes),
    );
  }).catch((error: Error) => assert.fail(`${JSON.stringify(seen)}\n${error.message}`));
}

export interface Box {
  readonly address: string;
  /** The path of its network namespace. */
  readonly namespace: string;
}

/** Runs a container that serves 2 MiB at /big, and its host's name at /. */
export async function runBox(lab: TestLab, host: number, network: string): Promise<Box> {
  const serve = `cd /tmp; echo host${host} >index.html; dd if=/dev/zero of=big bs=1M count=0 seek=2; exec httpd -f -p 80`;
  const name = `${network}${host}`;
  await lab.ok(
    host,
    "run",
    "-d",
    "--name",
    name,
    "--stop-timeout",
    "0",
    "--network",
    network,
    "toolbox",
    "sh",
    "-c",
    serve,
  );
  const format = `{{.NetworkSettings.Networks.${network}.IPAddress}} {{.NetworkSettings.SandboxKey}}`;
  const [address = "", namespace = ""] = (await lab.ok(host, "inspect", "-f", format, name)).split(" ");
  return { address, namespace };
}

export function inBox({ namespace }: Box, ...words: readonly string[]): Promise<Result> {
  return command(["nsenter", `--net=${namespace}`, ...words]);
}

export async function untilAnswers(from: Box, address: string, ...more: readonly string[]): Promise<void> {
  await eventually(`${address} answers ${from.address}`, async () => {
    return (await inBox(from, "ping", "-c1", "-W0.2", ...more, address)).code === 0;
  });
}

/** Checks that 2 MiB by TCP and datagrams of 1400 bytes get through, both ways. */
export async function assertCarries(one: Box, other: Box): Promise<void> {
  for (const [from, to] of [[one, other] as const, [other, one] as const]) {
    await untilAnswers(from, to.address, "-s", "1400");
    const url = `http://${to.address}/big`;
    const { output } = await inBox(from, "curl", "-sS", "-m", "100", "-o", "/dev/null", "-w", "%{size_download}", url);
    assert.equal(output, String(2 * 2 ** 20));
  }
}

const pingEveryS = 0.02;

/** Pings while `act` runs, and until answers come again. @returns the losses, and the time that they stand for. */
export async function lossesDuring(from: Box, to: Box, act: () => Promise<unknown>) {
  await using pings = new Pings(from.namespace, to.address, { everyS: pingEveryS });
  await pings.goesOn();
  await pings.lost();
  await act();
  await pings.goesOn();
  const { lost, sent } = await pings.lost();
  return { lost: lost.length, sent, seconds: (lost.length * pingEveryS).toFixed(1) };
}
