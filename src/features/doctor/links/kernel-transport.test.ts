import assert from "node:assert/strict";
import { test } from "node:test";
import type { KernelProbes, LinkInfo } from "../../../core/kernel/mod.ts";
import { parseCidr, parseMac } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { fakeAddress } from "./fake.ts";
import { KernelTransport } from "./kernel-transport.ts";

test("only the host's own address is asked for without a sender, which a starting host would take for a conflict", () => {
  const [own, other] = [fakeAddress(1), fakeAddress(2)];
  const link = { index: 2, mac: parseMac("02:00:00:00:00:01"), addresses: [parseCidr(`${own}/24`)] };
  const requests: string[] = [];
  const kernel: KernelProbes = {
    sendArpRequest: ({ address, sender }) => {
      requests.push(`${address} from ${sender ?? "nobody"}`);
      return { read: () => [], [Symbol.dispose]: () => {} };
    },
    sendHandshake: () => ({ read: () => "waiting", [Symbol.dispose]: () => {} }),
    sendPings: () => assert.fail("no ping is due"),
    queueCounters: () => undefined,
  };
  const transport = new KernelTransport({
    kernel,
    paths: { hosts: () => [other], overlay: () => undefined, pathsTo: () => [] },
    uplink: { link: () => link as Partial<LinkInfo> as LinkInfo, macs: () => [link.mac] },
    ownAddress: () => own,
    routeTo: () => ({ mtuBytes: undefined, tunnel: undefined }),
    log: silentLog,
  });

  transport.checkHost(other, { withArp: false });
  transport.checkHost(other, { withArp: true });
  transport.checkOwnAddress();
  assert.deepEqual(requests, [`${other} from ${own}`, `${own} from nobody`]);
});
