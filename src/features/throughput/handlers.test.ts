// The nodes are in this process, and their transfers go over loopback. test/integration/features/capture has real ones.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { openBoundSocket, openUnboundSocket } from "../../core/kernel/mod.ts";
import { parseIp, parseMac } from "../../lib/base/ip.ts";
import { ThroughputCalls } from "../../lib/wire/gen/node_throughput_pb.ts";
import { nodeClient, provide } from "../../swarm/shared/mod.ts";
import { ThroughputHandlers } from "./handlers.ts";

const host = parseIp("127.0.0.1");
const transfer = { networkId: "net", isPlain: true, seconds: 1, token: "a".repeat(32) };

function openNode() {
  const claim = { endpointId: "e", address: parseIp("127.0.0.2"), mac: parseMac("02:00:00:00:00:01"), owner: { host } };
  const handlers = new ThroughputHandlers({
    kernel: {
      openSocket: (_ns, request) => openBoundSocket({ ...request, address: host }),
      openUnbound: (_ns, type) => openUnboundSocket(type),
      links: () => [],
    },
    networks: { sandbox: () => undefined },
    examiner: { claims: () => [claim], directPath: async () => undefined },
    containers: { list: () => [] },
    dataPathAddress: () => host,
    hasWireGuard: () => false,
  });
  return nodeClient(ThroughputCalls, provide(ThroughputCalls, handlers).channel);
}

test("a node sends only to the client with the token, only once, and then closes its port", async ({ signal }) => {
  const [sender, receiver] = [openNode(), openNode()];

  for await (const { address, port } of sender.offerData({ transfer }, signal)) {
    const request = { transfer, host, address, port };
    assert.equal((await buffer(connect(port, host).end("b".repeat(32)))).length, 0);

    const { outcome, bitsPerSecond } = await receiver.receiveData(request, signal);
    assert.equal(outcome, "measured");
    assert.ok(bitsPerSecond > 0);

    assert.equal((await receiver.receiveData(request, signal)).outcome, "refused");
  }
});

test("a sender stops by itself if its receiver reads on", async ({ signal }) => {
  for await (const { port } of openNode().offerData({ transfer }, signal)) {
    const socket = connect(port, host);
    socket.on("error", () => {}).write(transfer.token);
    await new Promise((resolve) => socket.once("close", resolve).resume());
    assert.ok(socket.bytesRead > 0);
  }
});

test("a node takes part in one measurement, and a cancelled one leaves no listener", async ({ signal }) => {
  const node = openNode();
  const other = { ...transfer, token: "c".repeat(32) };
  let port = 0;

  for await (const offer of node.offerData({ transfer }, signal)) {
    port = offer.port;
    await assert.rejects(Array.fromAsync(node.offerData({ transfer: other }, signal)), /another measurement/);
    await assert.rejects(Array.fromAsync(node.offerData({ transfer, port }, signal)), /is in use; choose another/);
    break;
  }

  assert.equal((await node.receiveData({ transfer: other, host, address: host, port }, signal)).outcome, "refused");
});

test("a node connects to no address that it does not know, and limits the time", async ({ signal }) => {
  const node = openNode();
  const unknown = "127.0.0.3";

  for (const named of [{ address: unknown }, { host: unknown, address: unknown }]) {
    await assert.rejects(node.receiveData({ transfer, host, port: 9, ...named }, signal), /has not learnt the address/);
  }
  await assert.rejects(Array.fromAsync(node.offerData({ transfer: { ...transfer, seconds: 31 } }, signal)));
});
