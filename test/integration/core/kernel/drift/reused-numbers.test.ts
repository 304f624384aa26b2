// The kernel gives a removed namespace's number to the next one, while events of the first may still be unread.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { DriftWatcher } from "../../../../../src/core/kernel/drift/watcher.ts";
import { unshareNetwork } from "../../../../../src/core/kernel/ffi/libc.ts";
import { nsKey } from "../../../../../src/core/kernel/model.ts";
import { eventually } from "../../../../support/lab.ts";

unshareNetwork("leave the machine's network namespace");

const name = `weft-reused-${process.pid}`;
const number = 7;
const ip = (words: string) => void execFileSync("ip", words.split(" "));

test("a namespace gets no events of the one that had its number before", async (t) => {
  const links = new Set<string>();
  using watcher = new DriftWatcher((events) => {
    for (const event of events) if (event.kind === "link") links.add(`${nsKey(event.ns)} ${event.record.name}`);
  });
  watcher.listen("route");
  ip(`netns add ${name}`);
  t.after(() => ip(`netns delete ${name}`));
  ip(`netns set ${name} ${number}`);

  // The event loop does not turn here, as on a host that is short of CPU.
  watcher.name(number, { path: "/former" });
  ip(`-netns ${name} link add old type bridge`);
  ip(`-netns ${name} link delete old`);
  watcher.forget(number);
  watcher.name(number, { path: "/next" });
  ip(`-netns ${name} link add new type bridge`);

  await eventually("the next namespace's link is reported", () => links.has("/next new"));
  assert.deepEqual(links, new Set(["/next new"]));
});
