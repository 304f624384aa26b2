import assert from "node:assert/strict";
import { test } from "node:test";
import { unconfirmedUnmounts } from "./unconfirmed.ts";

test("--unmount confirms one path of one service, and what the file asks for needs none", () => {
  const data = { service: "db", path: "/data", data: [], objection: "it is anonymous" };
  const others = [
    { ...data, path: "/data/wal" },
    { ...data, service: "web" },
  ];
  const all = [data, ...others, { ...data, path: "/logs", objection: undefined }];
  assert.deepEqual(unconfirmedUnmounts(all, []), [data, ...others]);
  assert.deepEqual(unconfirmedUnmounts(all, ["db:/data"]), others);
});
