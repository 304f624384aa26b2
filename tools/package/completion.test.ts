import assert from "node:assert/strict";
import { test } from "node:test";
import { completionOf } from "./completion.ts";

test("the shell completes both words of a command, and options", () => {
  const help =
    "Usage:  weft COMMAND [OPTIONS]\n\nCommands:\n  up           Start weftd\n  http enable  Route requests (--email)\n";
  assert.match(completionOf("weft", help), /words="--email enable http up"/);
});
