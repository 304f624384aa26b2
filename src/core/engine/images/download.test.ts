import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { Code, ConnectError } from "@connectrpc/connect";
import { systemClock } from "../../../lib/base/clock.ts";
import type { Containerd } from "../containerd/mod.ts";
import { digestOf, mediaTypes } from "./codec.ts";
import { downloadLayer } from "./download.ts";
import type { Leased } from "./lease.ts";

const mebibyte = 1 << 20;

test("a layer that is longer than its manifest says is stored only up to that size, and then deleted", async () => {
  let storedBytes = 0;
  let isDeleted = false;
  const write = {
    call: async () => ({ offset: 0n }),
    send: async (_request: unknown, chunks: readonly Uint8Array[]) => {
      for (const chunk of chunks) storedBytes += chunk.length;
    },
    close: async () => {},
  };
  const content = {
    info: () => Promise.reject(new ConnectError("not found", Code.NotFound)),
    abort: async () => {
      isDeleted = true;
    },
  };
  const containerd = { openWrite: async () => write, content } as unknown as Containerd;
  const leased = { containerd, keep: async () => {} } as unknown as Leased;

  const chunk = new Uint8Array(mebibyte);
  const body = Readable.from(Array.from({ length: 100 }, () => chunk));
  const download = {
    repository: { fetchBlob: async () => ({ start: 0, body }) },
    blob: { mediaType: mediaTypes.ociLayerZstd, digest: digestOf(chunk), sizeBytes: 2 * mebibyte, annotations: {} },
    clock: systemClock,
    leased,
    unleased: containerd,
    maxAttempts: 5,
    progress: () => {},
  };

  await assert.rejects(downloadLayer(download, new AbortController().signal), /is longer than the 2097152 bytes/);
  assert.equal(storedBytes, 2 * mebibyte);
  assert.ok(isDeleted);
  assert.ok(body.destroyed);
});
