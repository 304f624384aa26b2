import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bytesOfName, pathOfName, textOfName } from "./file-names.ts";

test("every name comes back as the same bytes, and no two are one text", async () => {
  const latin = Buffer.from("caf\xe9", "latin1");
  assert.equal(textOfName(latin), "caf\udce9");
  assert.equal(textOfName(Buffer.from("café")), "café");
  assert.notEqual(textOfName(latin), textOfName(Buffer.from("caf\xe8", "latin1")));
  assert.equal(pathOfName("café"), "café");
  assert.deepEqual(pathOfName(JSON.parse(JSON.stringify("/caf\udce9/x"))), Buffer.from("/caf\xe9/x", "latin1"));
  const odd = fc.oneof(
    fc.uint8Array({ maxLength: 12 }),
    fc.string({ unit: "binary" }).map((text) => new Uint8Array(Buffer.from(text))),
  );
  await fc.assert(
    fc.property(odd, odd, (a, b) => {
      const [left, right] = [textOfName(a), textOfName(b)];
      assert.deepEqual(new Uint8Array(bytesOfName(left)), a);
      assert.equal(left === right, Buffer.from(a).equals(b));
      // Paths are put together from the texts of names.
      assert.deepEqual(bytesOfName(`${left}/${right}`), Buffer.concat([a, Buffer.from("/"), b]));
    }),
    { numRuns: 300 },
  );
});
