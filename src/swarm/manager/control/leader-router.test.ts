import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient, createRouterTransport } from "@connectrpc/connect";
import { type Clock, systemClock } from "../../../lib/base/clock.ts";
import { NodeCA } from "../../../lib/wire/gen/swarm_ca_pb.ts";
import { type Caller, callerHeader, callerKey, encodeCaller } from "./authorization.ts";
import { LeaderRouter } from "./leader-router.ts";

describe("a manager's way to the leader", () => {
  const { signal } = new AbortController();
  const open = () => {
    const timers: (() => void)[] = [];
    const clock: Clock = {
      ...systemClock,
      after: (_delayMs, run) => {
        timers.push(run);
        return { [Symbol.dispose]: () => void timers.splice(timers.indexOf(run), 1) };
      },
    };
    const closed: string[] = [];
    const connection = (name: string) => {
      const transport = createRouterTransport(() => {});
      const nodes = { to: () => assert.fail("no calls here"), accept: async () => {} };
      return { kind: "elsewhere", transport, nodes, close: () => void closed.push(name) } as const;
    };
    return { lead: new LeaderRouter<never>(clock), timers, closed, connection };
  };

  it("may be replaced while calls are on it: they have time to end", async () => {
    const { lead, timers, closed, connection } = open();
    lead.set(connection("old certificate"));
    const renewed = connection("new certificate");
    lead.renew(renewed);
    const found = await lead.find(signal);
    assert.equal(found.kind === "elsewhere" && found.transport, renewed.transport);
    assert.deepEqual(closed, []);
    for (const timer of timers) timer();
    assert.deepEqual(closed, ["old certificate"]);
  });

  it("ends with the term, and so do the former ones", () => {
    const { lead, timers, closed, connection } = open();
    lead.set(connection("old certificate"));
    lead.renew(connection("new certificate"));
    lead.set({ kind: "nobody" });
    assert.deepEqual(closed, ["old certificate", "new certificate"]);
    assert.deepEqual(timers, []);
  });
});

// The leader renews the certificate of the node that this header names, so it decides who gets a manager's.
describe("the caller that a manager names to the leader", () => {
  const worker: Caller = { identity: { nodeId: "w", role: "worker", clusterId: "us" }, address: "10.0.0.5" };
  const manager: Caller = { identity: { nodeId: "m", role: "manager", clusterId: "us" }, address: "10.0.0.1" };

  /** Sends a worker's request for a certificate while nobody leads, and then lets another manager lead. */
  async function requestDuringElection(headers: Record<string, string>) {
    const named: (string | null)[] = [];
    const transport = createRouterTransport((router) => {
      router.rpc(NodeCA.method.issueNodeCertificate, (_request, { requestHeader }) => {
        named.push(requestHeader.get(callerHeader));
        return {};
      });
    });
    const nodes = { to: () => assert.fail("no calls here"), accept: async () => {} };

    const { promise: hasArrived, resolve: arrive } = Promise.withResolvers<void>();
    using lead = new LeaderRouter<never>(systemClock);
    const { issueNodeCertificate } = lead.serving(NodeCA, () => ({}));
    assert.ok(issueNodeCertificate);
    const follower = createRouterTransport((router) => {
      router.rpc(NodeCA.method.issueNodeCertificate, (request, context) => {
        context.values.set(callerKey, worker);
        arrive();
        return issueNodeCertificate(request, context);
      });
    });

    const outcome = Promise.allSettled([createClient(NodeCA, follower).issueNodeCertificate({}, { headers })]);
    await hasArrived;
    lead.set({ kind: "elsewhere", transport, nodes, close: () => {} });
    const [{ status }] = await outcome;
    return { status, named };
  }

  it("is the worker, also if its call has waited for an election", async () => {
    assert.deepEqual(await requestDuringElection({}), { status: "fulfilled", named: [encodeCaller(worker)] });
  });

  it("is never one that the worker has named itself", async () => {
    const headers = { [callerHeader]: encodeCaller(manager) };
    assert.deepEqual(await requestDuringElection(headers), { status: "rejected", named: [] });
  });
});
