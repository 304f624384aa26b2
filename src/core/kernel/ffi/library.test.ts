import assert from "node:assert/strict";
import { test } from "node:test";
import koffi from "koffi";
import { loadLibrary } from "./library.ts";

// An overflow of this stack does not crash the process, so the test can only check the size.
test("a call beside the main thread has the stack for libnftables' buffer with pages of 64 KiB", () => {
  const bufferBytes = 65_535 + 64 * 1024;

  loadLibrary("libc.so.6");

  const { async_stack_size: stackBytes = 0 } = koffi.config();
  assert.ok(stackBytes >= 2 * bufferBytes, `the stack has ${stackBytes} bytes`);
});
