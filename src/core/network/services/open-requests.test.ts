import assert from "node:assert/strict";
import { test } from "node:test";
import { parseIp } from "../../../lib/base/ip.ts";
import type { TcpConnection } from "../../kernel/mod.ts";
import { untilAnswered } from "./open-requests.ts";

const idle: TcpConnection = {
  id: "1",
  state: "open",
  local: { address: parseIp("10.0.1.5"), port: 80 },
  remote: { address: parseIp("10.0.1.2"), port: 45_000 },
  retransmits: 0,
  sentBytes: 100,
  receivedBytes: 100,
  queuedBytes: 0,
  sentAgoMs: 5000,
  receivedAgoMs: 5010,
};
const member = parseIp("10.0.1.6");
const unanswered = { receivedAgoMs: 100 };

/** The virtual time that the stop signal waits for a connection whose state depends on the time. */
async function waitedMs(stateAt: (ms: number) => Partial<TcpConnection>, isCovered = true): Promise<number> {
  let nowMs = 0;
  const clock = {
    now: () => nowMs,
    sleep: async (ms: number) => {
      nowMs += ms;
    },
  };
  const sockets = (): readonly TcpConnection[] => [
    { ...idle, id: "0", state: "listening" },
    { ...idle, ...stateAt(nowMs) },
  ];

  const stopping = { sockets, isCovered: () => isCovered, members: new Set([member]), endMs: 30_000, clock };
  await untilAnswered(stopping, new AbortController().signal);
  return nowMs;
}

test("idle, outgoing and local connections do not delay the signal", async () => {
  assert.equal(await waitedMs(() => ({})), 0);
  assert.equal(await waitedMs(() => ({ ...unanswered, local: { ...idle.local, port: 45_001 } })), 0);
  assert.equal(await waitedMs(() => ({ ...unanswered, remote: { address: parseIp("127.0.0.1"), port: 1 } })), 0);
});

test("a request is waited for until its connection ends, or is silent for a second after the response", async () => {
  assert.equal(await waitedMs((ms) => (ms < 8000 ? unanswered : { state: "ended" })), 8000);
  assert.equal(await waitedMs((ms) => (ms < 8000 ? unanswered : { sentAgoMs: ms - 8000, receivedAgoMs: ms })), 9000);
});

test("a task of the same service has 2 s for its request, so that a cluster's streams do not keep a member", async () => {
  const ofMember = { ...unanswered, remote: { address: member, port: 45_000 } };
  assert.equal(await waitedMs((ms) => (ms < 500 ? ofMember : { state: "ended" })), 500);
  assert.equal(await waitedMs(() => ofMember), 2000);
});

test("a first request counts although it came in the same tick as its connection", async () => {
  assert.equal(await waitedMs((ms) => (ms < 3000 ? { sentBytes: 0, receivedAgoMs: 5000 } : {})), 3000);
});

test("a download is waited for, also if its client stalls", async () => {
  assert.equal(await waitedMs((ms) => (ms < 4000 ? { sentAgoMs: 10 } : {})), 4000);
  assert.equal(await waitedMs((ms) => (ms < 4000 ? { queuedBytes: 9000 } : {})), 4000);
});

test("a proxy that keeps sending quick requests over one connection does not keep the task", async () => {
  assert.equal(await waitedMs((ms) => ({ receivedBytes: 100 + ms, receivedAgoMs: 20, sentAgoMs: 16 })), 100);
});

test("a request without a response ends the wait at the limit, or after 2 seconds if no other task serves", async () => {
  assert.equal(await waitedMs(() => unanswered), 30_000);
  assert.equal(await waitedMs(() => unanswered, false), 2000);
});
