// Listeners read links and routes in their call. An error that nobody caught there would end weftd.
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { errno } from "../../../../src/core/kernel/ffi/errno.ts";
import { systemError, unshareNetwork } from "../../../../src/core/kernel/ffi/libc.ts";
import { openKernel } from "../../../../src/core/kernel/mod.ts";
import { silentLog } from "../../../../src/lib/base/log.ts";
import { eventually } from "../../../support/lab.ts";

unshareNetwork("leave the machine's network namespace");

test("a listener that cannot read a change is called again", async ({ signal }) => {
  execFileSync("ip", ["link", "add", "theirs", "type", "bridge"]);
  await using kernel = await openKernel({ log: silentLog }, signal);
  let calls = 0;
  using _watch = kernel.watchAddresses("host", () => {
    calls += 1;
    if (calls === 1) throw systemError("list routes", errno.ENOBUFS);
  });

  execFileSync("ip", ["address", "add", "10.2.0.1/24", "dev", "theirs"]);
  await eventually("the listener has read the change", () => calls === 2);
});
