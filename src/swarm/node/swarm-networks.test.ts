import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { systemClock } from "../../lib/base/clock.ts";
import { silentLog } from "../../lib/base/log.ts";
import { virtualTime } from "../../lib/base/testing-clock.ts";
import { TaskSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ActiveNode } from "./active-node.ts";
import { Claims } from "./agent/claims.ts";
import { ClusterNetworks } from "./swarm-networks.ts";

const signal = new AbortController().signal;

/** The networks of a node that, by default, no manager has answered for 20 s. */
function networksOf(role: "manager" | "worker", agent?: object, clock = systemClock): ClusterNetworks {
  const worker = { claims: new Claims({ detach: async () => {}, clock, log: silentLog }) };
  if (agent !== undefined) worker.claims.setListed([]);
  const node = { worker, agent: agent ?? { aloneMs: 19_999.5 }, signal } as unknown as ActiveNode;
  return new ClusterNetworks({
    role: () => role,
    node: () => node,
    managing: () => undefined,
    clock,
  });
}

test("without a leader a container for an overlay network is refused at once, and the message says why", async () => {
  const wanted = { target: "cloth", addresses: [], containerId: "c1" };
  const whys = { manager: /cloth: .*addresses\. The swarm does not have a leader/, worker: /No manager .* answers/ };
  for (const role of ["manager", "worker"] as const) {
    const { clock, advanceInTurns } = virtualTime();
    const attaching = networksOf(role, undefined, clock).attach(wanted, signal);
    await assert.rejects(Promise.race([attaching, advanceInTurns(1)]), { code: "unavailable", message: whys[role] });
  }
});

test("a request whose stream a stopping manager resets is repeated, until a manager decides", async () => {
  const errors = [
    new ConnectError("NGHTTP2_REFUSED_STREAM", Code.Internal, undefined, undefined, { code: "ERR_HTTP2_STREAM_ERROR" }),
    new ConnectError("the manager's own error", Code.Internal),
  ];
  const networks = networksOf("worker", { aloneMs: 0, attachNetwork: () => Promise.reject(errors.shift()) });
  await assert.rejects(networks.attach({ target: "cloth", addresses: [], containerId: "c1" }, signal), /own error/);
});

test("attachments stay in use when the node's work begins again, as at a new address", async () => {
  const listed = ["kept", "detached"].map((id) =>
    create(TaskSchema, { id, spec: { runtime: { case: "attachment", value: { containerId: id } } } }),
  );
  const openNode = () => {
    const claims = new Claims({ detach: async () => {}, clock: systemClock, log: silentLog });
    claims.setListed(listed);
    return { worker: { claims }, agent: { aloneMs: 0 }, signal } as unknown as ActiveNode;
  };
  let node = openNode();
  const options = { managing: () => undefined, clock: systemClock };
  const networks = new ClusterNetworks({ ...options, role: () => "worker", node: () => node });
  await networks.keepOnly(new Set(["kept", "detached"]));
  await networks.detach("detached");

  node = openNode();
  await networks.begun();
  assert.equal(node.worker.claims.isUnused("kept"), false);
  assert.equal(node.worker.claims.isUnused("detached"), true);
});
