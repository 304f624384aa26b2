import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../base/clock.ts";
import { LiveContainer } from "./container.ts";

function exited(willRestart: boolean): LiveContainer {
  const record = { id: "abc", spec: { host: {} }, state: { kind: "exited", willRestart } };
  const given = { record, paths: { data: "/nowhere", exec: "/nowhere" }, clock: systemClock };
  return new LiveContainer(given as unknown as ConstructorParameters<typeof LiveContainer>[0]);
}

test("a container whose restart is under way is refused as restarting, not as stopped", () => {
  assert.throws(() => exited(true).assertRunning(), /Container abc is restarting, wait until the container is running/);
  assert.throws(() => exited(false).assertRunning(), /container abc is not running/);
});
