// Tests clients that reach the gossip port of a swarm and do not have its keys, over real sockets on one host's
// loopback.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Gossip, openGossip, type TableEvent } from "../../../../src/core/gossip/mod.ts";
import { systemClock } from "../../../../src/lib/base/clock.ts";
import { parseIp } from "../../../../src/lib/base/ip.ts";
import { type Log, silentLog } from "../../../../src/lib/base/log.ts";
import { systemRandom } from "../../../../src/lib/base/random.ts";
import { eventually } from "../../../support/lab.ts";

const port = 7946;
const keysOf = (...ns: readonly number[]) =>
  ns.map((n) => ({ key: new Uint8Array(16).fill(n), lamportTime: BigInt(n) }));
const current = keysOf(1, 2, 3);

function open(
  address: string,
  options: { readonly keys?: ReturnType<typeof keysOf>; readonly log?: Log } = {},
): Promise<Gossip> {
  const ip = parseIp(address);
  return openGossip(
    { clock: systemClock, random: systemRandom, log: options.log ?? silentLog },
    { bindAddress: ip, advertiseAddress: ip, portHostOrder: port, keys: options.keys ?? current },
    new AbortController().signal,
  );
}

const alive = (gossip: Gossip) =>
  gossip
    .members()
    .filter(({ state, name }) => state === "alive" && name !== gossip.nodeName)
    .map(({ name }) => name)
    .sort((a, b) => (a < b ? -1 : 1));

/** Sends bytes and returns the response. */
function say(address: string, bytes: Uint8Array, options: { readonly isOpen?: boolean } = {}): Promise<Buffer> {
  return new Promise((resolve) => {
    const got: Buffer[] = [];
    const socket = connect(port, address, () => (options.isOpen ? socket.write(bytes) : socket.end(bytes)));
    socket.on("data", (chunk: Buffer) => got.push(chunk));
    socket.on("error", () => {});
    socket.on("close", () => resolve(Buffer.concat(got)));
    socket.setTimeout(3000, () => socket.destroy());
  });
}

/** A host that records what it gets, and never answers. */
async function listener(address: string) {
  const streams: Buffer[][] = [];
  const packets: Buffer[] = [];
  const server = createServer((socket: Socket) => {
    const chunks: Buffer[] = [];
    streams.push(chunks);
    socket.on("data", (chunk: Buffer) => chunks.push(chunk));
    socket.on("error", () => {});
  });
  const udp = createSocket("udp4", (bytes) => packets.push(bytes));
  await new Promise<void>((done) => server.listen(port, address, done));
  await new Promise<void>((done) => udp.bind(port, address, done));
  return {
    streams: () => streams.map((chunks) => Buffer.concat(chunks)).filter(({ length }) => length > 0),
    packets,
    [Symbol.dispose]: () => {
      server.close();
      udp.close();
    },
  };
}

test("without keys the port is not opened", async () => {
  await assert.rejects(open("127.0.59.20", { keys: [] }), { code: "invalid" });
  const refused = await new Promise<string>((resolve) => {
    const socket = connect(port, "127.0.59.20", () => resolve("open"));
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? ""));
  });
  assert.equal(refused, "ECONNREFUSED");
  await using gossip = await open("127.0.59.20");
  assert.throws(() => gossip.setKeys([]), { code: "invalid" });
});

test("one with other keys, or with keys of before, is neither heard nor answered", { timeout: 1_800_000 }, async () => {
  await using a = await open("127.0.59.21");
  await using b = await open("127.0.59.22");
  await b.join(["127.0.59.21"]);
  assert.deepEqual(alive(a), [b.nodeName]);

  await using stranger = await open("127.0.59.23", { keys: keysOf(7, 8, 9) });
  await stranger.join(["127.0.59.21"]);
  assert.deepEqual([alive(stranger), alive(a)], [[], [b.nodeName]]);

  // A node that missed one rotation still shares a key; one that missed three does not.
  await using late = await open("127.0.59.24");
  for (const gossip of [a, b]) gossip.setKeys(keysOf(2, 3, 4));
  await late.join(["127.0.59.21"]);
  assert.ok(alive(a).includes(late.nodeName), "the key it sends with is still in the ring");
  await late[Symbol.asyncDispose]();
  for (const gossip of [a, b]) gossip.setKeys(keysOf(4, 5, 6));
  await using later = await open("127.0.59.25");
  await later.join(["127.0.59.21"]);
  assert.ok(!alive(a).includes(later.nodeName), "its keys are gone from the ring");
  assert.deepEqual(alive(later), []);
  assert.ok(alive(a).includes(b.nodeName));
});

test("rubbish is not answered, and what was recorded says nothing new when it is said again", {
  timeout: 1_800_000,
}, async () => {
  await using a = await open("127.0.59.31");
  await using b = await open("127.0.59.32");
  await b.join(["127.0.59.31"]);
  await a.joinNetwork("n");
  await b.joinNetwork("n");
  a.put("t", "n", "gone", Buffer.from("old"));
  await eventually("b knows", async () => b.entries("t", "n").length === 1);

  const streams: Buffer[] = [];
  const packets: Buffer[] = [];
  {
    // These are a's messages to an address that it takes for a member's.
    using silent = await listener("127.0.59.33");
    // Nobody answers, so a repeats them until it gives up.
    void a.join(["127.0.59.33"]);
    await eventually("something is recorded", () => silent.streams().length > 0);
    streams.push(...silent.streams());
    packets.push(...silent.packets);
  }
  for (const bytes of streams) for (const word of ["gone", "old", a.nodeName]) assert.ok(!bytes.includes(word));

  a.remove("t", "n", "gone");
  await eventually("b knows that it is gone", async () => b.entries("t", "n").length === 0);
  const reported: unknown[] = [];
  using _watching = b.watch("t", "n", (event) => reported.push(event));
  const membersBefore = alive(b);
  for (const bytes of streams) {
    await say("127.0.59.32", bytes);
    // The messages are cut off, lengthened, and changed.
    assert.equal((await say("127.0.59.32", bytes.subarray(0, bytes.length - 1))).length, 0);
    const flipped = Buffer.from(bytes);
    flipped[flipped.length >> 1] = (flipped[flipped.length >> 1] as number) ^ 1;
    assert.equal((await say("127.0.59.32", flipped)).length, 0, "an answer to one without keys");
  }
  const udp = createSocket("udp4");
  for (const bytes of packets) await new Promise((done) => udp.send(bytes, port, "127.0.59.32", done));
  udp.close();
  a.put("t", "n", "last", Buffer.from("new"));
  await eventually("b hears what is new", () => reported.length > 0);
  assert.deepEqual(
    reported.map((event) => (event as TableEvent).key),
    ["last"],
  );
  assert.deepEqual([b.entries("t", "n").length, alive(b)], [1, membersBefore]);

  for (const gossip of [a, b]) gossip.setKeys(keysOf(4, 5, 6));
  for (const bytes of streams) assert.equal((await say("127.0.59.32", bytes)).length, 0, "under a key of before");
  for (const bytes of [Buffer.from("0affffffff", "hex"), Buffer.from("00000000", "hex"), randomBytes(5000)]) {
    assert.equal((await say("127.0.59.32", bytes)).length, 0);
  }
});

const flood = `
const dgram = require("node:dgram"), net = require("node:net"), { randomBytes } = require("node:crypto");
const [to, ms] = [process.argv[1], Number(process.argv[2])];
const udp = dgram.createSocket("udp4");
const noise = [randomBytes(29), randomBytes(1400), randomBytes(1400), randomBytes(60000)];
noise[1][0] = 1; noise[2][0] = 244; noise[3][0] = 1;
const end = Date.now() + ms;
let sent = 0, opened = 0;
const send = () => {
  for (let i = 0; i < 40; i++) udp.send(noise[sent++ % noise.length], 7946, to);
  if (Date.now() < end) setTimeout(send, 2);
};
send();
const sockets = new Set();
const open = () => {
  // Some connections are half open, some are silent, and some announce 40 MB and never finish.
  while (sockets.size < 300 && Date.now() < end) {
    const socket = net.connect(7946, to); sockets.add(socket); opened++;
    const kind = opened % 3;
    socket.on("error", () => {}); socket.on("close", () => sockets.delete(socket));
    socket.on("connect", () => {
      if (kind === 0) return;
      socket.write(Buffer.from(kind === 1 ? "0a02700000" : "0a00", "hex"));
      const drip = setInterval(() => { if (socket.destroyed || Date.now() > end) clearInterval(drip); else if (kind === 1) socket.write(Buffer.alloc(1 << 20)); }, 20);
    });
  }
  if (Date.now() < end) setTimeout(open, 20); else { console.log(JSON.stringify({ sent, opened })); process.exit(0); }
};
open();`;

test("a flood of rubbish: nobody is lost, others join, and memory stays bounded", {
  timeout: 1_800_000,
}, async (t) => {
  const warnings: string[] = [];
  const suspected: string[] = [];
  const log: Log = {
    ...silentLog,
    warn: (message) => void warnings.push(message),
    info: (message) => void suspected.push(message),
  };
  await using a = await open("127.0.59.41", { log });
  await using b = await open("127.0.59.42", { log });
  await using c = await open("127.0.59.43", { log });
  await b.join(["127.0.59.41"]);
  await c.join(["127.0.59.41"]);
  await a.joinNetwork("n");
  await b.joinNetwork("n");
  const bad: string[] = [];
  const look = () => {
    for (const gossip of [a, b, c]) {
      for (const { name, state } of gossip.members()) if (state !== "alive") bad.push(`${name} ${state}`);
    }
  };
  const before = process.memoryUsage().rss;
  const child = spawn(process.execPath, ["-e", flood, "127.0.59.41", "6000"], { stdio: ["ignore", "pipe", "inherit"] });
  let said = "";
  child.stdout.on("data", (chunk: Buffer) => {
    said += String(chunk);
  });
  const exited = new Promise((resolve) => child.once("exit", resolve));
  let [most, longest] = [0, 0];
  for (let i = 0; child.exitCode === null && i < 400; i++) {
    const startedAt = performance.now();
    await sleep(50);
    longest = Math.max(longest, performance.now() - startedAt - 50);
    most = Math.max(most, process.memoryUsage().rss - before);
    look();
    if (i === 20) a.put("t", "n", "during", Buffer.from("the flood"));
    if (i === 30) {
      await using d = await open("127.0.59.44");
      for (let tries = 0; tries < 10 && !alive(d).includes(a.nodeName); tries++) {
        await d.join(["127.0.59.41"]).catch(() => {}); // found below
      }
      assert.ok(alive(d).includes(a.nodeName), "one joins in the middle of it");
      await d.leave();
    }
  }
  await exited;
  t.diagnostic(
    `flood ${said.trim()}; memory +${Math.round(most / 2 ** 20)} MiB, longest pause ${Math.round(longest)} ms, ${warnings.length} warnings, ${bad.filter((line) => line.endsWith("suspect")).length} suspicions seen`,
  );
  const { sent, opened } = JSON.parse(said) as { readonly sent: number; readonly opened: number };
  assert.ok(sent > 100 && opened > 130, said);
  // On a busy machine a response may be late. A suspicion is then refuted before others believe it.
  assert.deepEqual(
    bad.filter((line) => line.endsWith("dead")),
    [],
  );
  await eventually("all are alive", async () => alive(a).length === 2 && alive(b).length === 2);
  assert.equal(b.entries("t", "n").length, 1, "news get through");
  assert.ok(most < 400 * 2 ** 20, `memory grew by ${most >> 20} MiB`);
  assert.ok(warnings.length < 10, `${warnings.length} warnings`);
});
