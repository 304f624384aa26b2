import assert from "node:assert/strict";
import { test } from "node:test";
import { type IpAddress, parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { eventually } from "../../../lib/base/testing-eventually.ts";
import type { Network } from "../model/model.ts";
import type { Reattachment, SwarmNetworks } from "../model/swarm.ts";
import { noSwarm } from "../testing/fake.ts";
import { withNetworks } from "../testing/module.ts";
import { testNetwork, testRequest } from "../testing/records.ts";
import type { NetworkModule } from "../wiring/open.ts";

const signal = new AbortController().signal;
const overlay: Network = {
  ...testNetwork("ov", { driver: "overlay", scope: "swarm", attachable: true }, "10.0.1.0/24"),
  id: "ovovovovovovovovovovovovo",
  scope: "swarm",
  vnis: [4097],
};

/** A container at 10.0.1.4 with the attachment `first`, and a leader whose state the test sets. */
function withContainer(ipv4: IpAddress | undefined, body: (world: World) => Promise<void>): Promise<void> {
  const leader = { isAway: false, hasNetwork: true, free: ["10.0.1.4", "10.0.1.9"], requests: 0 };
  let opened: NetworkModule | undefined;
  const grant = async (attachmentId: string, address: string) => {
    await opened?.node.installSwarmNetwork({ network: overlay, nodeAddress: parseCidr("10.0.1.3/24") }, signal);
    return { attachmentId, networkId: overlay.id, addresses: [parseCidr(`${address}/24`)] };
  };
  const swarm: SwarmNetworks = {
    ...noSwarm,
    role: "manager",
    dataPath: { address: parseIp("192.0.2.1"), portHostOrder: 4789 },
    list: () => [overlay],
    attach: () => grant("first", "10.0.1.4"),
    async reattach({ addresses: [wanted] }): Promise<Reattachment> {
      leader.requests += 1;
      if (leader.isAway) throw new Error("no leader");
      if (!leader.hasNetwork) return { kind: "no-network" };
      const address = leader.free.find((one) => wanted === undefined || one === wanted);
      if (address === undefined) return { kind: "refused", reason: "Address already in use" };
      return { kind: "granted", ...(await grant("second", address)) };
    },
  };
  return withNetworks(
    async ({ module, request }) => {
      opened = module;
      const endpoints = [testRequest("ov", { ipv4 })];
      const { id } = await module.containers.openSandbox(request("web", "ov", { endpoints }), signal);
      const endpoint = () => module.containers.sandbox(id)?.endpoints.find(({ networkId }) => networkId === overlay.id);
      const until = (expected: string) =>
        eventually(expected, () => `${endpoint()?.attachmentId} ${endpoint()?.ipv4?.address}` === expected);
      await body({ module, leader, id, endpointId: () => endpoint()?.id, until });
    },
    { swarm: () => swarm },
  );
}

interface World {
  readonly module: NetworkModule;
  readonly leader: { isAway: boolean; hasNetwork: boolean; free: string[]; requests: number };
  readonly id: string;
  readonly endpointId: () => string | undefined;
  /** Waits for the endpoint's attachment and address. */
  readonly until: (expected: string) => Promise<unknown>;
}

const none = "undefined undefined";

test("an endpoint stays while the leader is away, and for good if its address is still free", () =>
  withContainer(undefined, async ({ module, leader, endpointId, until }) => {
    const before = endpointId();
    leader.isAway = true;
    module.node.renewAttachments(["first", "unknown"]);
    await eventually("it has asked", () => module.examiner.unrecovered().length === 1);
    await until("first 10.0.1.4");
    leader.isAway = false;
    await until("second 10.0.1.4");
    assert.equal(endpointId(), before);
  }));

test("an endpoint whose address is taken gets another", () =>
  withContainer(undefined, async ({ module, leader, until }) => {
    leader.free = ["10.0.1.9"];
    module.node.renewAttachments(["first"]);
    await until("second 10.0.1.9");
  }));

test("a chosen address that is taken is given up, reported and waited for", () =>
  withContainer(parseIp("10.0.1.4"), async ({ module, leader, until }) => {
    leader.free = ["10.0.1.9"];
    module.node.renewAttachments(["first"]);
    await until(none);
    const { reason } = await eventually("it is reported", () => module.examiner.unrecovered()[0]);
    assert.match(reason, /disconnected from network ov .*Address already in use/);
    leader.free.push("10.0.1.4");
    await until("second 10.0.1.4");
  }));

test("a container that the user disconnects meanwhile stops waiting", () =>
  withContainer(undefined, async ({ module, leader, id, until }) => {
    leader.free = [];
    module.node.renewAttachments(["first"]);
    await eventually("it waits", () => module.examiner.unrecovered().length === 1);
    await module.containers.disconnect(id, overlay.id, signal);
    leader.free = ["10.0.1.4"];
    await eventually("it does not wait", () => module.examiner.unrecovered().length === 0);
    await until(none);
  }));

test("a container leaves a network that is gone", () =>
  withContainer(undefined, async ({ module, leader, until }) => {
    leader.hasNetwork = false;
    module.node.renewAttachments(["first"]);
    await until(none);
    assert.deepEqual([leader.requests, module.examiner.unrecovered()], [1, []]);
  }));
