// The dimensions of networks that have state beside their records: kept addresses, joined hosts, leases and limits.
import { setTimeout as sleep } from "node:timers/promises";
import { openLabPaths } from "../../src/clients/lab/mod.ts";
import { openDhcpServer } from "../../test/support/dhcp-server.ts";
import { must } from "../engines.ts";
import { nameOf } from "./api-fillers.ts";
import { type Dimension, Refusal, type Trial, times } from "./model.ts";
import { create, kinds, remove, untilNoContainers, untilTasksSettle, update } from "./objects.ts";
import type { ProbedHost } from "./probed-host.ts";

function subnetOf(index: number) {
  return { IPAM: { Config: [{ Subnet: `10.${100 + (index >> 8)}.${index & 255}.0/24` }] } };
}

async function start(host: ProbedHost, name: string, networks: readonly string[]): Promise<void> {
  const EndpointsConfig = Object.fromEntries(networks.map((network) => [network, {}]));
  const settings = { HostConfig: { NetworkMode: networks[0] }, NetworkingConfig: { EndpointsConfig } };
  await create(host, kinds.container, name, { ...kinds.container.base(), ...settings });
  await host.call("POST", `/containers/${name}/start`);
}

async function runOne(host: ProbedHost, network: string): Promise<void> {
  await start(host, "subject", [network]);
  await remove(host, kinds.container, "subject");
}

async function inTurn<T>(items: readonly T[], act: (item: T, index: number) => Promise<unknown>): Promise<void> {
  for (const [index, item] of items.entries()) await act(item, index);
}

async function growBridges({ host, size, step, observe }: Trial): Promise<void> {
  const names = times(size, nameOf);
  const make = (name: string, index: number) => create(host, kinds.network, name, { Name: name, ...subnetOf(index) });
  await step("create all", () => inTurn(names, make));
  await step("create and remove one", async () => remove(host, kinds.network, await make("subject", size)));
  await step("run a container", () => runOne(host, nameOf(0)));
  await step("list", () => host.call("GET", kinds.network.list));
  await observe([`network inspect ${nameOf(0)}`]);
  await step("remove all", () => inTurn(names, (name) => remove(host, kinds.network, name)));
}

/** A start costs far more than an address, so each container keeps one on several networks. */
const networksPerKeeper = 25;

async function keepAddresses({ host, size, step, observe }: Trial): Promise<void> {
  const networks = times(networksPerKeeper, nameOf);
  const keepers = times(Math.ceil(size / networksPerKeeper), (index) => `keeper${index}`);
  await inTurn(networks, (Name, index) => create(host, kinds.network, Name, { Name, ...subnetOf(index) }));
  await step("keep all", () =>
    inTurn(keepers, async (name) => {
      await start(host, name, networks);
      await host.call("POST", `/containers/${name}/stop?t=0`);
    }),
  );
  await step("run a container", () => runOne(host, nameOf(0)));
  await step("inspect", () => host.call("GET", `/networks/${nameOf(0)}`));
  await observe([`network inspect ${nameOf(0)}`]);
  await step("remove all", async () => {
    await inTurn(keepers, (name) => remove(host, kinds.container, name));
    await inTurn(networks, (name) => remove(host, kinds.network, name));
  });
}

const joinTimeoutMs = 300_000;

/** The host has a route to each network that it has joined. */
async function untilJoined({ lab }: ProbedHost, count: number): Promise<void> {
  const timeout = AbortSignal.timeout(joinTimeoutMs);
  for (;;) {
    const routes = await must(["ip", "-n", lab.namespace, "route", "show", "table", "all"]);
    const joined = new Set(routes.match(/^10\.100\.\d+\.0\/24/gm)).size;
    if (joined === count) return;
    if (timeout.aborted) throw new Refusal(`the host has joined ${joined} networks, expected ${count}`);
    await sleep(200);
  }
}

async function joinNetworks({ host, size, step, observe }: Trial): Promise<void> {
  const names = times(size, nameOf);
  const make = (name: string, index: number) => {
    const fields = { ...subnetOf(index), Attachable: true, Options: { "weft.connect-host": "true" } };
    return create(host, kinds.overlay, name, { ...kinds.overlay.base(name), ...fields });
  };
  await step("create all", async () => {
    await inTurn(names, make);
    await untilJoined(host, size);
  });
  await step("create and remove one", async () => {
    await make("subject", size);
    await untilJoined(host, size + 1);
    await remove(host, kinds.overlay, "subject");
    await untilJoined(host, size);
  });
  await step("run a container", () => runOne(host, nameOf(0)));
  await observe([`network inspect ${nameOf(0)}`]);
  await step("remove all", async () => {
    await inTurn(names, (name) => remove(host, kinds.overlay, name));
    await untilJoined(host, 0);
  });
}

/** A second subnet of the lab's LAN, because the first has too few free addresses. */
const dhcpLan = { router: "10.31.0.1/22", first: "10.31.0.2", last: "10.31.3.254" };

async function leaseAddresses({ host, size, step, observe }: Trial): Promise<void> {
  const lab = openLabPaths(process.env);
  await must(["ip", "-n", lab.switchNamespace, "address", "replace", dhcpLan.router, "dev", "br0"]);
  await using server = openDhcpServer({ lab });
  await server.serve(dhcpLan);

  const names = times(size, nameOf);
  const lan = { Name: "lan", Driver: "macvlan", Options: { parent: "eth0" }, IPAM: { Driver: "dhcp" } };
  await create(host, kinds.network, lan.Name, lan);
  await step("run all", () => inTurn(names, (name) => start(host, name, [lan.Name])));
  await step("run a container", () => runOne(host, lan.Name));
  await step("inspect", () => host.call("GET", `/networks/${lan.Name}`));
  await observe([`network inspect ${lan.Name}`]);
  await step("remove all", () => inTurn(names, (name) => remove(host, kinds.container, name)));
  await remove(host, kinds.network, lan.Name);
}

function limits(rate: string) {
  return { Labels: { "weft.bandwidth.out": rate, "weft.bandwidth.in": rate } };
}

async function limitTasks({ host, size, step, observe, tolerate }: Trial): Promise<void> {
  const body = { ...kinds.service.base("subject"), ...limits("5mbit"), Mode: { Replicated: { Replicas: size } } };
  const id = await step("create", async () => {
    const created = await create(host, kinds.service, "subject", body);
    const failure = await untilTasksSettle(host, created, size);
    if (failure !== undefined) tolerate(new Refusal(`a task: ${failure}`));
    return created;
  });
  await step("change the limit", () => update(host, `/services/${id}`, (spec) => ({ ...spec, ...limits("9mbit") })));
  await step("run a container", () => runOne(host, "bridge"));
  await observe(["traffic"]);
  await step("remove", async () => {
    await remove(host, kinds.service, id);
    await untilNoContainers(host);
  });
}

export const networkDimensions: readonly Dimension[] = [
  { name: "number of bridges", size: 1000, run: growBridges },
  { name: "number of kept addresses", size: 5000, run: keepAddresses },
  { name: "number of joined networks", size: 100, run: joinNetworks },
  { name: "number of DHCP leases", size: 250, run: leaseAddresses },
  { name: "number of limited tasks", size: 200, run: limitTasks },
];
