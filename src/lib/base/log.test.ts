import assert from "node:assert/strict";
import { test } from "node:test";
import { openLog, RecentLines, textOf } from "./log.ts";

test("a line of the log as text", () => {
  const line = { level: "info", time: "2026-01-01T00:00:00Z", room: "api", n: 3, msg: 'a "b"', list: ["x y"] };
  assert.equal(textOf(line), 'time="2026-01-01T00:00:00Z" level=info msg="a \\"b\\"" room=api n=3 list="[\\"x y\\"]"');
});

test("what others wrote makes no second line and moves no cursor", () => {
  const name = "web\n\u001b[2J\u009b31m\u202e";
  const shown = "web\\n\\u001b[2J\\u009b31m\\u202e";
  assert.equal(textOf({ level: "info", msg: "x", name }), `level=info msg="x" name="${shown}"`);
  const recent = new RecentLines();
  openLog(() => "info", "json", recent).info("this line belongs to the test", { name });
  const [line = ""] = recent.list();
  assert.ok(line.includes(`"name":"${shown}"`), line);
  assert.equal((JSON.parse(line) as { readonly name: string }).name, name);
});

test("a URL in a field or an error loses its secrets", () => {
  const url = "https://me:hunter2@a.example/file?signature=hunter2";
  const recent = new RecentLines();
  openLog(() => "info", "json", recent).info("this line belongs to the test", { url, error: new Error(`at ${url}`) });
  assert.match(recent.list().join(), /^(?!.*hunter2).*a\.example\/file/);
});
