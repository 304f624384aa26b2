// Tests the virtual machine itself. If these tests fail, the results of the other files here mean nothing.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { command } from "../../support.ts";

test("the kernel has what the other files need", async (t) => {
  await t.test("modules load: ipvlan, macvlan, 802.1Q, dummy, vxlan, sctp", async () => {
    for (const name of ["ipvlan", "macvlan", "8021q", "dummy", "vxlan", "sctp"]) {
      const { code, output } = await command(["modprobe", name]);
      assert.equal(code, 0, output);
    }
  });

  await t.test("cgroup2 is mounted with its controllers", () => {
    assert.match(readFileSync("/proc/mounts", "utf8"), /^cgroup2 \/sys\/fs\/cgroup cgroup2 /m);
    const controllers = readFileSync("/sys/fs/cgroup/cgroup.controllers", "utf8");
    for (const name of ["cpu", "io", "memory", "pids"]) assert.match(controllers, new RegExp(`\\b${name}\\b`));
  });
});
