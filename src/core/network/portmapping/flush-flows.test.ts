import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import type { ConntrackMatch } from "../../kernel/mod.ts";
import { testEndpoint, testNetwork } from "../testing/records.ts";
import { flushChangedFlows } from "./flush-flows.ts";

const replySources = ["172.18.0.2", "172.19.0.2", "fd00::2", "fd01::2"].map((text) => parseIp(text));

function endpointWith(hostAddresses: readonly string[]) {
  const ports = hostAddresses.map(
    (address) => ({ protocol: "udp", containerPort: 53, hostAddress: parseIp(address), hostPort: 53 }) as const,
  );
  return testEndpoint(testNetwork("dual"), "172.18.0.2", { ipv6: parseCidr("fd00::2/64"), ports });
}

/** The addresses whose flows end when the endpoint's port moves between these addresses of the host. */
async function flushed(before: readonly string[], after: readonly string[]): Promise<readonly string[]> {
  const matches: ConntrackMatch[] = [];
  const kernel = { links: () => [], flushConntrack: async (_: unknown, match: ConntrackMatch) => matches.push(match) };
  const change = { before: endpointWith(before), after: endpointWith(after) };
  await flushChangedFlows({ kernel, log: silentLog }, change, new AbortController().signal);
  return replySources.filter((ip) => matches.some((one) => one.replySource === ip || one.isReplySource?.(ip)));
}

test("UDP flows end when an endpoint loses or gains a port, in that family alone", async () => {
  assert.deepEqual(await flushed(["0.0.0.0", "::"], []), ["172.18.0.2", "fd00::2"]);
  assert.deepEqual(await flushed(["0.0.0.0", "::"], ["0.0.0.0"]), ["fd00::2"]);
  assert.deepEqual(await flushed(["0.0.0.0"], ["0.0.0.0", "::"]), ["fd01::2"]);
  assert.deepEqual(await flushed(["0.0.0.0", "::"], ["0.0.0.0", "::"]), []);
});
