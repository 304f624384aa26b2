import assert from "node:assert/strict";
import { test } from "node:test";
import { parseIp } from "../../../lib/base/ip.ts";
import { foreignMacs } from "./foreign-macs.ts";

test("neither a second card nor a network that answers all ARP requests is another machine", () => {
  const [own, neighbour, other] = ["02:00:00:00:00:01", "02:00:00:00:00:02", "02:00:00:00:00:99"];
  const known = (flags: string, mac: string) => ({
    ownMacs: [own],
    neighbours: [parseIp("192.0.2.2")],
    arpTable: `IP address  HW type  Flags  HW address  Mask  Device\n192.0.2.2  0x1  ${flags}  ${mac}  *  eth0\n`,
  });

  assert.deepEqual(foreignMacs([own, other], known("0x2", neighbour)), [other]);
  assert.deepEqual(foreignMacs([other], known("0x2", other)), []);
  assert.deepEqual(foreignMacs([other], known("0x0", "00:00:00:00:00:00")), []);
});
