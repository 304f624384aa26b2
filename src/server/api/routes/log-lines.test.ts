import assert from "node:assert/strict";
import { Readable, Writable } from "node:stream";
import { test } from "node:test";
import type { Call } from "../../../lib/api/call.ts";
import { logReply } from "./log-lines.ts";

for (const [agent, expected] of [
  ["Docker-Client/28.2.2 (linux)", ["1\n2\n"]],
  [undefined, ["1\n", "2\n"]],
] as const) {
  test(`${agent ?? "an unknown client"} gets two lines in ${expected.length} chunks`, async (t) => {
    const call = { query: { flag: () => false }, headers: { "user-agent": agent }, version: 50, gone: t.signal };
    const lines = ["1\n", "2\n"].map((text) => ({ stream: "stdout", data: Buffer.from(text) }));
    const reply = logReply(call as unknown as Call, Readable.from([lines]), true);
    assert.equal(reply.kind, "stream");
    const chunks: string[] = [];
    const out = new Writable({
      write(chunk, _, done) {
        chunks.push(String(chunk));
        done();
      },
    });
    await reply.run(out);
    assert.deepEqual(chunks, expected);
  });
}
