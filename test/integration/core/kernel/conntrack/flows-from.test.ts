// The kernel may delete these flows by a filter. One that it misreads would end the flows of all other containers.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { afterEach, beforeEach, test } from "node:test";
import { unshareNetwork } from "../../../../../src/core/kernel/ffi/libc.ts";
import { type Kernel, openKernel } from "../../../../../src/core/kernel/mod.ts";
import { parseIp } from "../../../../../src/lib/base/ip.ts";
import { silentLog } from "../../../../../src/lib/base/log.ts";

unshareNetwork("leave the machine's network namespace");

const { signal } = new AbortController();

let directory: string;
let paths: readonly [own: string, other: string];
let kernel: Kernel & AsyncDisposable;

beforeEach(async () => {
  directory = mkdtempSync("/run/wk-conntrack-");
  paths = [`${directory}/own`, `${directory}/other`];
  kernel = await openKernel({ log: silentLog }, signal);
  for (const path of paths) await kernel.reconcile(path, [{ kind: "netns", path }], signal);
});
afterEach(async () => {
  for (const path of paths) await kernel.reconcile(path, [], signal);
  await kernel[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true });
});

function conntrack(path: string, words: string): string {
  return execFileSync("nsenter", [`--net=${path}`, "conntrack", ...words.split(" ")], { stdio: "pipe" }).toString();
}

/** Each flow is its protocol, source and destination. */
function addFlows(path: string, flows: readonly string[]): void {
  for (const [protocol, source, destination] of flows.map((flow) => flow.split(" "))) {
    const state = protocol === "tcp" ? " --state ESTABLISHED" : "";
    conntrack(path, `-I -p ${protocol} -t 600 -s ${source} -d ${destination} --sport 4000 --dport 53${state}`);
  }
}

function flowsIn(path: string): ReadonlySet<string> {
  const listing = conntrack(path, "-L -f ipv4") + conntrack(path, "-L -f ipv6");
  return new Set(listing.matchAll(/^(\w+) .*?src=(\S+) dst=(\S+)/gm).map((match) => match.slice(1).join(" ")));
}

const families = [
  { name: "IPv4", former: "172.17.0.2", neighbour: "172.17.0.3", foreign: "udp fd00::9 fd00::8" },
  { name: "IPv6", former: "fd00::2", neighbour: "fd00::3", foreign: "udp 172.17.0.9 172.17.0.8" },
];

for (const { name, former, neighbour, foreign } of families) {
  test(`only the UDP flows from an ${name} address are deleted, and only in one namespace`, async () => {
    const [own, other] = paths;
    const server = former.replace(/2$/, "53");
    const ended = [`udp ${former} ${server}`, `udp ${former} ${neighbour}`];
    const kept = [`tcp ${former} ${server}`, `udp ${neighbour} ${server}`, `udp ${neighbour} ${former}`, foreign];
    addFlows(own, [...ended, ...kept]);
    addFlows(other, ended);

    await kernel.flushUdpFlowsFrom({ path: own }, parseIp(former), signal);

    assert.deepEqual(flowsIn(own), new Set(kept));
    assert.deepEqual(flowsIn(other), new Set(ended));
  });
}
