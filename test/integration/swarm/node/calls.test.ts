// Calls to a node from the leader and from another manager, over real TLS, with handlers that the test controls.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Code } from "@connectrpc/connect";
import { EngineError } from "../../../../src/lib/base/errors.ts";
import { eventually } from "../../../../src/lib/base/testing-eventually.ts";
import { EdgeCalls } from "../../../../src/lib/wire/gen/node_edge_pb.ts";
import { PolicyCalls } from "../../../../src/lib/wire/gen/node_policy_pb.ts";
import { TrafficCalls } from "../../../../src/lib/wire/gen/node_traffic_pb.ts";
import { NodeStatus_State } from "../../../../src/lib/wire/gen/swarm_types_pb.ts";
import { initRequest, joinRequest, openTestNode, type TestNode } from "../../../../src/swarm/node/testing.ts";
import { type NodeHandlers, nodeClient, provide } from "../../../../src/swarm/shared/calls/channel.ts";
import { grpcChannel } from "../../../../src/swarm/shared/calls/grpc.ts";
import { managerSessions, openManagerSocket, ticketLength, trustOf } from "../../../../src/swarm/shared/connection.ts";
import { certificatesOf } from "../../../../src/swarm/shared/host-options.ts";

const { signal } = new AbortController();
const patiently = { timeoutMs: 60_000 };

test("calls to nodes", { timeout: 300_000 }, async (t) => {
  let onWait: NodeHandlers<typeof PolicyCalls>["waitForRules"] = () => ({});
  let onWatch: NodeHandlers<typeof TrafficCalls>["watchTraffic"] = async function* () {};
  const open = (ip: string) => {
    const policy = provide(PolicyCalls, {
      listParticipants: () => ({}),
      findParticipant: ({ term }) => {
        if (term !== "") throw new EngineError("not-found", `no ${term} on ${ip}`);
        return { participant: { identity: { name: ip } } };
      },
      waitForRules: (request, until) => onWait(request, until),
    });
    const traffic = provide(TrafficCalls, {
      watchTraffic: (request, until) => onWatch(request, until),
      listHistories: () => ({}),
      measurePairs: () => ({}),
    });
    return openTestNode(ip, { services: [policy, traffic] });
  };
  await using leader = await open("127.0.47.1");
  await using follower = await open("127.0.47.2");
  await using worker = await open("127.0.47.3");
  await leader.swarm.init(initRequest(leader.ip), signal);
  const { tokens } = await leader.swarm.inspect();
  await follower.swarm.join(joinRequest(follower.ip, `${leader.ip}:2377`, tokens.manager), signal);
  await worker.swarm.join(joinRequest(worker.ip, `${leader.ip}:2377`, tokens.worker), signal);
  const idOf = (node: TestNode) => node.swarm.info().nodeId;
  const policyOf = (node: TestNode, from: TestNode) => from.swarm.nodeClient(PolicyCalls, idOf(node));
  const nameOf = async (node: TestNode, from: TestNode) =>
    (await policyOf(node, from).findParticipant({}, signal, patiently)).participant?.identity?.name;
  const untilReached = (node: TestNode, from: TestNode) =>
    eventually(`${from.ip} reaches ${node.ip}`, () => nameOf(node, from).catch(() => undefined));
  for (const node of [leader, follower, worker]) assert.equal(await untilReached(node, follower), node.ip);

  for (const [role, from] of Object.entries({ leader, follower })) {
    // The follower's own node has its session with the follower, so its connection is relayed.
    for (const [kind, node] of Object.entries({ worker, follower })) {
      await t.test(`from the ${role} to the ${kind}: results and errors`, async () => {
        // A manager takes 256 calls at a time on one connection.
        const length = from === follower && node === worker ? 270 : 3;
        const names = await Promise.all(Array.from({ length }, () => nameOf(node, from)));
        assert.deepEqual(new Set(names), new Set([node.ip]));
        const find = policyOf(node, from).findParticipant({ term: "db" }, signal);
        await assert.rejects(find, new EngineError("not-found", `no db on ${node.ip}`));
        const offer = from.swarm.nodeClient(EdgeCalls, idOf(node)).offerGateway({}, signal);
        await assert.rejects(offer, { code: "unsupported", message: /^this node's version/ });
        const nobody = from.swarm.nodeClient(PolicyCalls, "nobody").findParticipant({}, signal);
        await assert.rejects(nobody, { code: "unavailable", message: /^it does not run Weft, or is not connected/ });
      });

      await t.test(`from the ${role} to the ${kind}: deadline and cancellation reach the handler`, async () => {
        const cancel = new AbortController();
        const aborted: Promise<unknown>[] = [];
        onWait = ({ digest }, until) => {
          aborted.push(once(until, "abort"));
          if (digest === "cancel") cancel.abort(new Error("the user has gone"));
          return new Promise(() => {});
        };
        const client = policyOf(node, from);
        const late = client.waitForRules({}, signal, { timeoutMs: 2000 });
        await assert.rejects(late, { code: "unavailable", message: /^no answer within [\d.]+ s$/ });
        const cancelled = client.waitForRules({ digest: "cancel" }, cancel.signal, { timeoutMs: 600_000 });
        await assert.rejects(cancelled, /^Error: the user has gone$/);
        assert.equal((await Promise.all(aborted)).length, 2);
      });

      await t.test(
        `from the ${role} to the ${kind}: a stream waits for its reader, and nothing else does`,
        async () => {
          let sent = 0;
          const stopped = Promise.withResolvers<void>();
          onWatch = async function* () {
            try {
              for (;;) yield { rows: [{ owner: "x".repeat(64 * 1024), sent: ++sent }] };
            } finally {
              stopped.resolve();
            }
          };
          let received = 0;
          for await (const { rows } of from.swarm.nodeClient(TrafficCalls, idOf(node)).watchTraffic({}, signal)) {
            assert.equal(rows[0]?.sent, ++received);
            if (received === 100) break;
            if (received > 1) continue;
            for (let before = 0; before !== sent;) {
              before = sent;
              for (let trip = 0; trip < 10; trip++) await nameOf(node, from);
            }
            assert.ok(sent <= 48, `${sent} messages of 64 kB are on their way`);
          }
          await stopped.promise;
          assert.equal((await leader.swarm.findNode(idOf(node))).status?.state, NodeStatus_State.READY);
        },
      );
    }
  }

  await t.test("a worker calls no node, and cannot take another node's calls", async () => {
    await assert.rejects(nameOf(follower, worker), /not a swarm manager/);
    const own = await credentialsOf(worker);
    const route = { address: `${leader.ip}:2377`, own };
    const sessions = managerSessions(route.address, trustOf(own));
    t.after(() => sessions.abort());
    const direct = nodeClient(PolicyCalls, grpcChannel(sessions, { "weft-node": idOf(follower) }));
    await assert.rejects(direct.findParticipant({}, signal), { code: Code.PermissionDenied });

    const relay = await openManagerSocket(route, "weft-calls-relay", signal);
    const closed = new Promise((resolve) => relay.resume().once("close", resolve));
    relay.write(idOf(follower).padEnd(ticketLength));
    await closed;
    assert.equal(relay.bytesRead, 0);
    assert.equal(await nameOf(follower, leader), follower.ip);
  });

  await t.test(
    "a node is reached again after its restart and the leader's, and no more after its removal",
    async () => {
      for (const node of [worker, leader]) {
        await node.restart();
        for (const target of [leader, follower, worker]) assert.equal(await untilReached(target, follower), target.ip);
      }
      onWait = async () => {
        await leader.swarm.removeNode(idOf(worker), true);
        return await new Promise(() => {});
      };
      await assert.rejects(policyOf(worker, follower).waitForRules({}, signal, patiently), /the call to it has failed/);
      await assert.rejects(nameOf(worker, follower), /is not connected/);
    },
  );
});

async function credentialsOf(node: TestNode) {
  const credentials = await certificatesOf(node).load();
  assert.ok(credentials !== undefined);
  return credentials;
}
