import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { KeyWatch, parseDetachKeys } from "./detach-keys.ts";

test("detach keys are letters and control characters by name", () => {
  assert.deepEqual(parseDetachKeys(""), [16, 17]);
  assert.deepEqual(parseDetachKeys("ctrl-a,x,ctrl-\\,DEL"), [1, 120, 28, 127]);
  for (const text of ["ctrl-", "bogus", "ctrl-p,", "a,,b", "ctrl-1"]) assert.equal(parseDetachKeys(text), undefined);
});

test("the sequence is found however the input is cut, and nothing before it is lost", async () => {
  const alphabet = fc.constantFrom(16, 17, 97);
  await fc.assert(
    fc.property(fc.array(fc.array(alphabet)), (chunks) => {
      const watch = new KeyWatch([16, 17]);
      const whole = String.fromCharCode(...chunks.flat());
      const at = whole.indexOf("\u0010\u0011");
      let seen = "";
      let isDetached = false;
      for (const chunk of chunks) {
        const taken = watch.take(Uint8Array.from(chunk));
        seen += taken.input.toString("latin1");
        isDetached = taken.isDetached;
        if (isDetached) break;
      }
      assert.equal(isDetached, at >= 0);
      if (isDetached) assert.equal(seen, whole.slice(0, at));
      else assert.ok(whole === seen || whole === `${seen}\u0010`);
    }),
  );
});
