import assert from "node:assert/strict";
import { test } from "node:test";
import { applicationGroups } from "./multicast-groups.ts";

const igmp = `Idx	Device    : Count Querier	Group    Users Timer	Reporter
1	lo        :     1      V3
				010000E0     1 0:00000000		0
12	eth0      :     1      V3
				010000E0     1 0:00000000		0
14	a-long-name-eth1:     2      V3
				030201EF     1 0:00000000		0
				010000E0     1 0:00000000		0
`;
const igmp6 = `12   eth0            ff0200000000000000000000000000fb     1 00000004 0
12   eth0            ff0200000000000000000001ff000002     1 00000004 0
12   eth0            ff050000000000000000000000000002     1 00000004 0
12   eth0            ff020000000000000000000000000002     1 00000004 0
12   eth0            ff020000000000000000000000000001     1 0000000C 0
12   eth0            ff010000000000000000000000000001     1 00000008 0
`;

test("applicationGroups() leaves out the groups that every interface joins", () => {
  assert.deepEqual(applicationGroups({ igmp, igmp6 }), [
    { link: "a-long-name-eth1", group: "239.1.2.3" },
    { link: "eth0", group: "ff02::fb" },
  ]);
  assert.deepEqual(applicationGroups({ igmp: "", igmp6: "" }), []);
});
