import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { callDaemon } from "./daemon.ts";

test("what a daemon answers or refuses with is text for a terminal", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "weft-cli-"));
  const server = createServer(({ url }, response) => {
    response.statusCode = url === "/good" ? 200 : 500;
    response.end(JSON.stringify(url === "/good" ? [{ node: "web\n\u001b[2J" }] : { message: "no\r\u001b[31m" }));
  });
  t.after(async () => {
    server.close();
    await rm(directory, { recursive: true });
  });
  const path = join(directory, "sock");
  await once(server.listen(path), "listening");
  const request = (what: string) => callDaemon(what, { DOCKER_HOST: `unix://${path}` }, AbortSignal.timeout(60_000));
  assert.deepEqual(await request("/good"), [{ node: "web\\n\\u001b[2J" }]);
  await assert.rejects(request("/bad"), { message: "no\\r\\u001b[31m" });
});
