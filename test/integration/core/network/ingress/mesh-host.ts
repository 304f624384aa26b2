// One host of network/ingress/routing-mesh.test.ts: the networks of a node in a namespace. The test tells it what to do over IPC, and
// passes on its gossip.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { kernelOperations, openKernel } from "../../../../../src/core/kernel/mod.ts";
import {
  defaultNetworksConfig,
  type FirewallReport,
  type NetworksConfig,
  type OverlayPeer,
  openNetworks,
  type PeerTable,
  type RemoteName,
  type SandboxRequest,
  type SwarmNetwork,
  type SwarmNetworks,
  type TableUsage,
} from "../../../../../src/core/network/mod.ts";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import { systemClock } from "../../../../../src/lib/base/clock.ts";
import { messageOf } from "../../../../../src/lib/base/errors.ts";
import { parseCidr, parseIp } from "../../../../../src/lib/base/ip.ts";
import { openLog } from "../../../../../src/lib/base/log.ts";
import { systemRandom } from "../../../../../src/lib/base/random.ts";
import { aesSeal, openSqliteStore } from "../../../../../src/lib/store/mod.ts";

export type Record = { readonly networkId: string; readonly endpointId: string } & (
  | { readonly table: "peer"; readonly value: OverlayPeer | undefined }
  | { readonly table: "name"; readonly value: RemoteName | undefined }
);

export type ToHost = { readonly id: number } & (
  | { readonly kind: "ingress"; readonly network: SwarmNetwork | undefined }
  | { readonly kind: "install"; readonly network: SwarmNetwork }
  | { readonly kind: "open"; readonly request: SandboxRequest }
  | { readonly kind: "activate" | "close"; readonly sandboxId: string }
  | { readonly kind: "drain"; readonly sandboxId: string; readonly graceMs: number }
  | { readonly kind: "recovered"; readonly sandboxes: readonly string[] }
  | { readonly kind: "unreachable"; readonly nodes: readonly string[] }
  | { readonly kind: "record"; readonly record: Record }
  | { readonly kind: "synced" | "firewall" | "usage" }
  | { readonly kind: "bridge"; readonly subnet: string; readonly options: { readonly [key: string]: string } }
);
export type FromHost =
  | {
      readonly kind: "done";
      readonly id: number;
      readonly error?: string;
      readonly path?: string;
      readonly report?: FirewallReport;
      readonly usage?: readonly TableUsage[];
      /** The netlink requests so far. */
      readonly requests?: number;
    }
  | { readonly kind: "record"; readonly record: Record };

const [, , directory, address, configText] = process.argv as [string, string, string, string, string];
const config = JSON.parse(configText) as Partial<NetworksConfig>;
const signal = new AbortController().signal;
const log = openLog(() => "error");
const kernel = await openKernel({ log }, signal);

type Listener = (endpointId: string, value: never) => void;
const known = new Map<string, Record>();
const listeners = new Set<{ readonly table: string; readonly networkId: string; readonly listener: Listener }>();
const waits = new Set<() => void>();
let isSynced = false;

function watch(table: "peer" | "name", networkId: string, listener: Listener): Disposable {
  const entry = { table, networkId, listener };
  listeners.add(entry);
  for (const record of known.values()) {
    if (record.table === table && record.networkId === networkId) listener(record.endpointId, record.value as never);
  }
  return { [Symbol.dispose]: () => void listeners.delete(entry) };
}

const peerTable: PeerTable = {
  join: async () => {},
  leave() {},
  publishPeer: (networkId, value) => say({ table: "peer", networkId, endpointId: value.endpointId, value }),
  withdrawPeer: (networkId, endpointId) => say({ table: "peer", networkId, endpointId, value: undefined }),
  publishName: (networkId, value) => say({ table: "name", networkId, endpointId: value.endpointId, value }),
  withdrawName: (networkId, endpointId) => say({ table: "name", networkId, endpointId, value: undefined }),
  watchPeers: (networkId, listener) => watch("peer", networkId, listener),
  watchNames: (networkId, listener) => watch("name", networkId, listener),
  whenSynced(_networkId, listener) {
    if (isSynced) queueMicrotask(listener);
    else waits.add(listener);
    return { [Symbol.dispose]: () => void waits.delete(listener) };
  },
  peers: () => [
    { name: "a", address: parseIp(address) },
    { name: "b", address: parseIp("192.0.2.250") },
  ],
};
const swarm: SwarmNetworks = {
  role: "worker",
  dataPath: { address: parseIp(address), portHostOrder: 4789 },
  list: () => [],
  predefined: () => [],
  create: () => Promise.reject(new Error("no manager")),
  remove: () => Promise.reject(new Error("no manager")),
  attach: () => Promise.reject(new Error("no manager")),
  detach: () => Promise.resolve(),
};
mkdirSync(directory, { recursive: true });
const store = await openSqliteStore({ path: join(directory, "store.db"), log }, signal);
const room = await openNetworks(
  {
    kernel,
    store,
    seal: aesSeal(new Uint8Array(32)),
    clock: systemClock,
    random: systemRandom,
    log,
    execRoot: directory,
    config: { ...defaultNetworksConfig, ...config },
    engineId: `11111111-2222-4333-8444-${address.replaceAll(".", "").padStart(12, "0")}`,
    swarm: () => swarm,
    peerTable,
  },
  signal,
);

function say(record: Record): void {
  tell({ kind: "record", record });
}

function tell(message: FromHost): void {
  process.send?.(message);
}

function hear(record: Record): void {
  const key = `${record.table} ${record.networkId} ${record.endpointId}`;
  if (record.value === undefined) known.delete(key);
  else known.set(key, record);
  for (const { table, networkId, listener } of [...listeners]) {
    if (table === record.table && networkId === record.networkId) listener(record.endpointId, record.value as never);
  }
}

async function perform(message: ToHost): Promise<Omit<FromHost & { kind: "done" }, "kind" | "id">> {
  switch (message.kind) {
    case "ingress":
      await room.node.setIngress(message.network, signal);
      return {};
    case "install":
      await room.node.installSwarmNetwork(message.network, signal);
      return {};
    case "open":
      return { path: (await room.containers.openSandbox(message.request, signal)).netnsPath };
    case "activate":
      await room.node.activate(message.sandboxId);
      return {};
    case "drain":
      await room.node.drain(message.sandboxId, message.graceMs, signal);
      return {};
    case "close":
      await room.containers.closeSandbox(message.sandboxId, signal);
      return {};
    case "recovered":
      await room.containers.recovered(new Set(message.sandboxes), signal);
      return {};
    case "unreachable":
      room.node.setUnreachable(new Set(message.nodes.map((node) => parseIp(node))));
      return {};
    case "record":
      hear(message.record);
      return {};
    case "synced":
      isSynced = true;
      for (const wait of [...waits]) wait();
      return {};
    case "usage":
      return { usage: await room.examiner.tableUsage(), requests: kernelOperations().netlinkRequests };
    case "firewall":
      return { report: await room.networks.firewall(signal) };
    case "bridge": {
      const { subnet, options } = message;
      const ipam = { driver: "default", options: {}, pools: [{ subnet: parseCidr(subnet), auxiliary: {} }] };
      await room.networks.create({ ...testSpec("docker_gwbridge", { options }), ipam }, signal);
      return {};
    }
  }
}

process.on("message", (message: ToHost) => {
  // Failures are part of the response, so nothing is left to reject.
  void perform(message).then(
    (result) => tell({ kind: "done", id: message.id, ...result }),
    (error: unknown) => tell({ kind: "done", id: message.id, error: messageOf(error) }),
  );
});
process.on("disconnect", () => process.exit(0));
tell({ kind: "done", id: 0 });
