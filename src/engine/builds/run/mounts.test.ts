import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Mount } from "../plan/plan.ts";
import { Caches } from "./caches.ts";
import { openMounts } from "./mounts.ts";

const skip = process.getuid?.() === 0 ? false : "needs root";

test("a command that mounts a locked cache twice does not wait for itself", { skip, timeout: 30_000 }, async () => {
  const directory = mkdtempSync(join(tmpdir(), "mounts-"));
  try {
    const deps = {
      place: directory,
      secrets: join(directory, "secrets"),
      client: undefined,
      caches: new Caches(join(directory, "caches")),
      treeOf: async () => [],
      copy: async () => {},
    };
    const cache = {
      type: "cache",
      id: "npm",
      sharing: "locked",
      from: { kind: "scratch" },
      path: "/",
      isReadOnly: false,
    };
    const requested = ["/a", "/b"].map((target) => ({ ...cache, target }) as Mount);
    await using opened = await openMounts(requested, deps, new AbortController().signal);
    const [one, other] = opened.mounts;
    assert.equal(one?.source, other?.source);
    assert.deepEqual([one?.destination, other?.destination], ["/a", "/b"]);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
