import assert from "node:assert/strict";
import { test } from "node:test";
import { architectures } from "../model.ts";
import { findPin, readPins } from "./model.ts";
import { readNotices } from "./notices.ts";
import { goPrograms, haproxy } from "./programs.ts";

test("each program is pinned in its series for each processor", () => {
  const pins = readPins();
  for (const { name, series } of [...goPrograms, haproxy]) {
    for (const { debian } of architectures) {
      assert.ok(findPin(pins, name, debian)?.packages[0].version.startsWith(`${series}.`), `${name} for ${debian}`);
    }
  }
});

test("each library of the pinned Go programs has its notice, and so has Go's runtime", () => {
  const notices = readNotices();
  for (const { packages } of readPins().filter(({ program }) => program !== haproxy.name)) {
    assert.match(packages[0].builtUsing.join(), /golang-1\.\d+=/);
    for (const source of packages[0].builtUsing) assert.match(notices.get(source) ?? "", /copyright/i, source);
  }
});
