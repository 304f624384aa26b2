import assert from "node:assert/strict";
import { test } from "node:test";
import { withNetworks } from "../testing/module.ts";
import { testRequest } from "../testing/records.ts";

const signal = new AbortController().signal;

test("a running container can join the network none, but never beside another one", async () => {
  await withNetworks(async ({ module: { containers }, request }) => {
    const { id } = await containers.openSandbox(request("web", "bridge"), signal);
    await assert.rejects(containers.connect(id, testRequest("none"), signal), /private \(none\) mode/);
    await containers.disconnect(id, "bridge", signal);
    await containers.connect(id, testRequest("none"), signal);
    await assert.rejects(containers.connect(id, testRequest("bridge"), signal), /private \(none\) mode/);
    await containers.disconnect(id, "none", signal);
    await containers.connect(id, testRequest("bridge"), signal);
  });
});
