import assert from "node:assert/strict";
import { test } from "node:test";
import { type Clock, systemClock } from "../../../lib/base/clock.ts";
import type { MacAddress } from "../../../lib/base/ip.ts";
import { testEndpoint, testNetwork } from "../testing/records.ts";
import { Advertiser } from "./advertiser.ts";

/** A world in which waits are noted, and end when the test says so. */
function world() {
  const output: string[] = [];
  const waits: { ms: number; run: () => void; isOver: boolean }[] = [];
  const after: Clock["after"] = (ms, run) => {
    const wait = { ms, run, isOver: false };
    waits.push(wait);
    return {
      [Symbol.dispose]: () => {
        wait.isOver = true;
      },
    };
  };
  const announce = (_ns: unknown, link: string, ip: string) => void output.push(`${link} ${ip}`);
  const advertiser = new Advertiser({ kernel: { announce }, clock: { ...systemClock, after } });
  const pass = () => {
    const due = waits.filter(({ isOver }) => !isOver);
    for (const wait of due) wait.isOver = true;
    for (const { run } of due) run();
    return due.map(({ ms }) => ms);
  };
  const network = testNetwork("front");
  const endpoint = testEndpoint(network, "172.18.0.2");
  const begin = (options: Readonly<Record<string, string>> = {}) =>
    advertiser.advertise(endpoint, { path: "/ns/a", mac: "02:00:00:00:00:01" as MacAddress, options });
  return { said: output, pass, begin, advertiser, endpoint };
}

test("an address is announced three times, a second apart", () => {
  const { said: output, pass, begin } = world();
  begin();
  assert.equal(output.length, 1);
  assert.deepEqual([pass(), pass(), pass()], [[1000], [1000], []]);
  assert.deepEqual(output, Array(3).fill("eth0 172.18.0.2"));
});

test("options say how often and how soon, and what an older network has in them is harmless", () => {
  const [count, ms] = ["com.docker.network.advertise_addr_nmsgs", "com.docker.network.advertise_addr_ms"] as const;
  const record = (options: Readonly<Record<string, string>>) => {
    const { said: output, pass, begin } = world();
    begin(options);
    const waits = [...pass(), ...pass(), ...pass()];
    return [output.length, ...waits];
  };
  assert.deepEqual(record({ [count]: "0" }), [0]);
  assert.deepEqual(record({ [count]: "2", [ms]: "100" }), [2, 100]);
  assert.deepEqual(record({ [count]: "many", [ms]: "1" }), [3, 1000, 1000]);
});

test("an endpoint that leaves is reported no more", () => {
  const { said: output, pass, begin, advertiser, endpoint } = world();
  begin();
  advertiser.stop(endpoint.id);
  pass();
  assert.equal(output.length, 1);
});
