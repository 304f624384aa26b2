import assert from "node:assert/strict";
import { test } from "node:test";
import { formatHostRanges, hostRangesOf, publishEntries, withKeptLimits } from "./publish-on.ts";

const tcp = (publishedPort: number) => ({ protocol: "tcp", publishedPort });

function rangesOf(label: string | undefined, port = tcp(53)) {
  const ranges = hostRangesOf(label, port);
  return ranges && formatHostRanges(ranges);
}

test("an entry limits the ports that it names, or all of them", () => {
  assert.equal(rangesOf(undefined), undefined);
  assert.deepEqual(rangesOf("127.0.0.1, 10.0.0.7/24, ::1"), ["127.0.0.1", "10.0.0.0/24", "::1"]);
  assert.deepEqual(rangesOf("[fd00::/64]:53,[::1]:53/tcp,10.0.0.1:54,10.0.0.2:53/udp"), ["fd00::/64", "::1"]);
  assert.deepEqual(rangesOf("10.0.0.0/24:53", { protocol: "udp", publishedPort: 53 }), ["10.0.0.0/24"]);
  assert.equal(rangesOf("127.0.0.1:80"), undefined);
  assert.deepEqual(rangesOf("127.0.0.1", tcp(0)), ["127.0.0.1"]);
});

test("the entries that name a port replace those for all ports", () => {
  const label = "10.0.0.0/24,127.0.0.1:53/tcp";
  assert.deepEqual(rangesOf(label), ["127.0.0.1"]);
  assert.deepEqual(rangesOf(label, tcp(54)), ["10.0.0.0/24"]);
  assert.deepEqual(rangesOf(label, { protocol: "udp", publishedPort: 53 }), ["10.0.0.0/24"]);
});

test("a label with a mistake is refused, and opens nothing if it was stored anyway", () => {
  const mistakes = ["", "localhost", "eth1", "127.0.0.1,", "127.0.0.1:0", "127.0.0.1:80:80", "10.0.0.0/33", "8080"];
  for (const text of [...mistakes, "0.0.0.0", "0.0.0.0/0", "::", "10.0.0.1/0"]) {
    assert.equal(publishEntries.parse(text), undefined, text);
    assert.deepEqual(rangesOf(text), [], text);
  }
});

test("a rollback keeps the limit of each port that is published now, and that it would open everywhere", () => {
  const specOf = (label: string | undefined, ...ports: readonly number[]) => ({
    labels: label === undefined ? {} : { "weft.publish-on": label },
    ports: ports.map(tcp),
  });
  const back = (...specs: Parameters<typeof withKeptLimits>) => withKeptLimits(...specs)["weft.publish-on"];
  assert.equal(back(specOf(undefined, 80), specOf("::1,10.0.0.0/24", 80)), "[::1]:80/tcp,10.0.0.0/24:80/tcp");
  assert.equal(back(specOf("127.0.0.1:80", 80, 81), specOf("10.0.0.1", 80, 81)), "127.0.0.1:80,10.0.0.1:81/tcp");
  assert.equal(back(specOf(undefined, 80), specOf("127.0.0.1", 8080)), undefined);
  assert.equal(back(specOf(undefined, 0), specOf("127.0.0.1", 0)), "127.0.0.1");
  assert.equal(back(specOf("10.0.0.0/24", 80), specOf("10.9.0.0/24", 80)), "10.0.0.0/24");
  assert.equal(back(specOf("127.0.0.1", 80), specOf(undefined, 80)), "127.0.0.1");
});
