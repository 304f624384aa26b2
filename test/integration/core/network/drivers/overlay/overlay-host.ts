// One host of network/drivers/overlay/vxlan.test.ts: a kernel and an overlay driver in a namespace. The test tells it what to do
// over IPC.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { type LinkInfo, openKernel } from "../../../../../../src/core/kernel/mod.ts";
import { openOverlayDriver } from "../../../../../../src/core/network/drivers/overlay/mod.ts";
import type { Endpoint, Network, OverlayPeer, PeerTable } from "../../../../../../src/core/network/mod.ts";
import { RestartBarrier } from "../../../../../../src/core/network/model/restart-barrier.ts";
import { noSourceGuard } from "../../../../../../src/core/network/testing/records.ts";
import { systemClock } from "../../../../../../src/lib/base/clock.ts";
import { messageOf } from "../../../../../../src/lib/base/errors.ts";
import { parseIp } from "../../../../../../src/lib/base/ip.ts";
import { openLog } from "../../../../../../src/lib/base/log.ts";

export type ToHost = { readonly id: number } & (
  | { readonly kind: "join" | "leave"; readonly network: Network; readonly endpoint: Endpoint }
  | { readonly kind: "remove"; readonly network: Network }
  | { readonly kind: "peer"; readonly endpointId: string; readonly peer: OverlayPeer | undefined }
  | { readonly kind: "exec"; readonly endpoint: Endpoint | undefined; readonly command: readonly string[] }
  | { readonly kind: "links"; readonly path: string | undefined }
);
export type FromHost =
  | {
      readonly kind: "done";
      readonly id: number;
      readonly error?: string;
      readonly output?: string;
      readonly links?: readonly LinkInfo[];
    }
  | { readonly kind: "peer"; readonly endpointId: string; readonly peer: OverlayPeer | undefined };

const [, , directory, address] = process.argv as [string, string, string, string];
const signal = new AbortController().signal;
const log = openLog(() => "warn");
const kernel = await openKernel({ log }, signal);
const known = new Map<string, OverlayPeer>();
const listeners = new Set<(endpointId: string, peer: OverlayPeer | undefined) => void>();

const peers: PeerTable = {
  join: async () => {},
  leave() {},
  publishPeer: (_id, peer) => tell({ kind: "peer", endpointId: peer.endpointId, peer }),
  withdrawPeer: (_id, endpointId) => tell({ kind: "peer", endpointId, peer: undefined }),
  publishName() {},
  withdrawName() {},
  watchPeers(_id, listener) {
    listeners.add(listener);
    for (const [endpointId, peer] of known) listener(endpointId, peer);
    return { [Symbol.dispose]: () => void listeners.delete(listener) };
  },
  watchNames: () => ({ [Symbol.dispose]() {} }),
  whenSynced: () => ({ [Symbol.dispose]() {} }),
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

function tell(message: FromHost): void {
  process.send?.(message);
}

const sandboxPath = (endpoint: Endpoint) => join(directory, endpoint.sandboxId);

async function perform(message: ToHost): Promise<Omit<FromHost & { kind: "done" }, "kind" | "id">> {
  switch (message.kind) {
    case "join": {
      const path = sandboxPath(message.endpoint);
      const ns = { path };
      const unit = `sandbox/${message.endpoint.sandboxId}`;
      await kernel.reconcile(
        unit,
        [
          { kind: "netns", path },
          { kind: "link", ns, link: { type: "loopback" } },
        ],
        signal,
      );
      await driver.join(message.network, message.endpoint, path, signal);
      return {};
    }
    case "leave":
      await driver.leave(message.network, message.endpoint, signal);
      await kernel.reconcile(`sandbox/${message.endpoint.sandboxId}`, [], signal);
      return {};
    case "remove":
      await driver.removeNetwork(message.network, signal);
      return {};
    case "peer":
      if (message.peer === undefined) known.delete(message.endpointId);
      else known.set(message.endpointId, message.peer);
      for (const listener of listeners) listener(message.endpointId, message.peer);
      await driver.settle();
      return {};
    case "exec": {
      const inside = message.endpoint === undefined ? [] : ["nsenter", `--net=${sandboxPath(message.endpoint)}`, "--"];
      const [program, ...args] = [...inside, ...message.command];
      const { stdout, stderr } = await promisify(execFile)(program as string, args);
      return { output: stdout + stderr };
    }
    case "links":
      return { links: kernel.links(message.path === undefined ? "host" : { path: message.path }) };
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
