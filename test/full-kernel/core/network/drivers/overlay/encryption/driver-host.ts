// One host of network/drivers/overlay/encryption/driver.test.ts: a kernel and an overlay driver in a namespace. The test tells it what to
// do over IPC.

import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { join } from "node:path";
import { promisify } from "node:util";
import { openKernel } from "../../../../../../../src/core/kernel/mod.ts";
import { openOverlayDriver } from "../../../../../../../src/core/network/drivers/overlay/mod.ts";
import type { Endpoint, Network, OverlayPeer, PeerTable } from "../../../../../../../src/core/network/mod.ts";
import { RestartBarrier } from "../../../../../../../src/core/network/model/restart-barrier.ts";
import { noSourceGuard } from "../../../../../../../src/core/network/testing/records.ts";
import { systemClock } from "../../../../../../../src/lib/base/clock.ts";
import { messageOf } from "../../../../../../../src/lib/base/errors.ts";
import { parseIp } from "../../../../../../../src/lib/base/ip.ts";
import { openLog } from "../../../../../../../src/lib/base/log.ts";
import { Secret } from "../../../../../../../src/lib/base/secret.ts";

export type ToHost = { readonly id: number } & (
  | { readonly kind: "join" | "leave"; readonly network: Network; readonly endpoint: Endpoint }
  | {
      readonly kind: "peer";
      readonly networkId: string;
      readonly endpointId: string;
      readonly peer: OverlayPeer | undefined;
    }
  /** The keys in hex, each with its Lamport time. */
  | { readonly kind: "keys"; readonly keys: readonly { readonly key: string; readonly time: number }[] }
  /** `recovered`: all containers from before the restart have joined, and all networks have learned of their peers. */
  | { readonly kind: "recovered" | "report" | "heard" }
  /** Listens on a port of a container. `heard` returns what has arrived. */
  | { readonly kind: "listen"; readonly endpoint: Endpoint; readonly port: number }
  | { readonly kind: "exec"; readonly command: readonly string[] }
);
export type FromHost =
  | { readonly kind: "done"; readonly id: number; readonly error?: string; readonly output?: string }
  | {
      readonly kind: "peer";
      readonly networkId: string;
      readonly endpointId: string;
      readonly peer: OverlayPeer | undefined;
    };

const [, , directory, address, drift] = process.argv as string[] as [string, string, string, string, string];
const signal = new AbortController().signal;
const log = openLog(() => "error");
const kernel = await openKernel({ log, keeps: drift === "keeps" }, signal);
const known = new Map<string, Map<string, OverlayPeer>>();
const listeners = new Map<string, (endpointId: string, peer: OverlayPeer | undefined) => void>();
const heard: string[] = [];
const nothing = { [Symbol.dispose]() {} };

const peers: PeerTable = {
  join: async () => {},
  leave() {},
  publishPeer: (networkId, peer) => report({ kind: "peer", networkId, endpointId: peer.endpointId, peer }),
  withdrawPeer: (networkId, endpointId) => report({ kind: "peer", networkId, endpointId, peer: undefined }),
  publishName() {},
  withdrawName() {},
  watchPeers(networkId, listener) {
    listeners.set(networkId, listener);
    for (const [endpointId, peer] of known.get(networkId) ?? []) listener(endpointId, peer);
    return { [Symbol.dispose]: () => void listeners.delete(networkId) };
  },
  watchNames: () => nothing,
  whenSynced: () => nothing,
  peers: () => [],
};
const driver = openOverlayDriver({
  kernel,
  sourceGuard: noSourceGuard,
  peers,
  barrier: new RestartBarrier({ kernel, peerTable: peers, clock: systemClock, log }),
  swarm: () => ({ dataPath: { address: parseIp(address), portHostOrder: 4789 } }),
  netnsDirectory: directory,
  clock: systemClock,
  log,
});

function report(message: FromHost): void {
  process.send?.(message);
}

const sandboxPath = (endpoint: Endpoint) => join(directory, endpoint.sandboxId);

async function perform(message: ToHost): Promise<string> {
  switch (message.kind) {
    case "join": {
      const path = sandboxPath(message.endpoint);
      const ns = { path };
      const loopback = { kind: "link", ns, link: { type: "loopback" } } as const;
      await kernel.reconcile(`sandbox/${message.endpoint.sandboxId}`, [{ kind: "netns", path }, loopback], signal);
      await driver.join(message.network, message.endpoint, path, signal);
      return "";
    }
    case "leave":
      await driver.leave(message.network, message.endpoint, signal);
      await kernel.reconcile(`sandbox/${message.endpoint.sandboxId}`, [], signal);
      return "";
    case "peer": {
      const { networkId, endpointId, peer } = message;
      const peersOf = known.get(networkId) ?? new Map<string, OverlayPeer>();
      known.set(networkId, peersOf);
      if (peer === undefined) peersOf.delete(endpointId);
      else peersOf.set(endpointId, peer);
      listeners.get(networkId)?.(endpointId, peer);
      await driver.settle();
      return "";
    }
    case "keys":
      driver.setKeys(
        message.keys.map(({ key, time }) => {
          return { key: new Secret(Uint8Array.from(Buffer.from(key, "hex"))), lamportTime: BigInt(time) };
        }),
      );
      await driver.settle();
      return "";
    case "recovered":
      await driver.recovered();
      await kernel.sweep(directory, signal);
      return "";
    case "report":
      return JSON.stringify(await driver.encryption(), (_, value: unknown) =>
        typeof value === "bigint" ? Number(value) : value,
      );
    case "heard":
      return JSON.stringify(heard);
    case "listen": {
      const socket = createSocket("udp4");
      socket.on("message", (data) => void heard.push(String(data)));
      const at = { type: "udp", address: parseIp("0.0.0.0"), portHostOrder: message.port } as const;
      socket.bind({ fd: kernel.openSocket({ path: sandboxPath(message.endpoint) }, at) });
      return "";
    }
    case "exec": {
      const [program, ...args] = message.command;
      const { stdout, stderr } = await promisify(execFile)(program as string, args);
      return stdout + stderr;
    }
  }
}

process.on("message", (message: ToHost) => {
  // Failures are part of the response, so nothing is left to reject.
  void perform(message).then(
    (output) => report({ kind: "done", id: message.id, output }),
    (error: unknown) => report({ kind: "done", id: message.id, error: messageOf(error) }),
  );
});
process.on("disconnect", () => process.exit(0));
report({ kind: "done", id: 0 });
