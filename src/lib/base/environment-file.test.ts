import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { formatEnvironment, parseEnvironment } from "./environment-file.ts";

test("parseEnvironment() reads every value that formatEnvironment() wrote", async () => {
  const value = fc.string({ unit: fc.constantFrom(..."a =\"'\\`$#\nB") });
  await fc.assert(
    fc.property(fc.dictionary(fc.stringMatching(/^[A-Z]\w{0,8}$/), value), (variables) => {
      assert.deepEqual(parseEnvironment(formatEnvironment(variables)), { ...variables });
    }),
  );
});

test("parseEnvironment() reads a file that was edited by hand", () => {
  const text = "# The proxy\r\nHTTP_PROXY=http://proxy:3128 \r\n\r\n  NO_PROXY='a, b'\n#OLD=1\nEMPTY=";
  assert.deepEqual(parseEnvironment(text), { HTTP_PROXY: "http://proxy:3128", NO_PROXY: "a, b", EMPTY: "" });
});
