import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { test } from "node:test";
import dnsPacket from "dns-packet";
import { parseIp } from "../../base/ip.ts";
import { silentLog } from "../../base/log.ts";
import { seededRandom } from "../../base/random.ts";
import { manualTimers } from "../../base/testing-clock.ts";
import { needsPrivileges } from "../../base/testing-programs.ts";
import { openKernel } from "../../kernel/mod.ts";
import { decodeQuery } from "../../wire/dns/mod.ts";
import { queryOverUdp } from "./exchange.ts";

const signal = new AbortController().signal;
const { skip } = needsPrivileges("nft");
const query = decodeQuery(dnsPacket.encode({ type: "query", id: 1, questions: [{ name: "example.org", type: "A" }] }));

test("a silent name server is given up after 4 s, or sooner if clients wait less", { skip }, async () => {
  await using kernel = await openKernel({ log: silentLog }, signal);
  await using silent = createSocket("udp4").bind(0, "127.0.0.1");
  await once(silent, "listening");
  const upstream = { address: parseIp("127.0.0.1"), portHostOrder: silent.address().port, from: "host" } as const;
  for (const [timeoutMs, expectedMs] of [
    [30_000, 4000],
    [1500, 1500],
  ] as const) {
    const { clock, advanceInTurns } = manualTimers();
    const exchange = queryOverUdp(
      { kernel, clock, random: seededRandom(1) },
      query,
      { ...upstream, timeoutMs },
      signal,
    );
    const ended = exchange.then((answer) => ({ answer, atMs: clock.now() }));
    await advanceInTurns(60_000);
    assert.deepEqual(await ended, { answer: undefined, atMs: expectedMs });
  }
});
