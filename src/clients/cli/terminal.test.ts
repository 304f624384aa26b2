import assert from "node:assert/strict";
import { test } from "node:test";
import { parseArguments } from "./command.ts";
import { allCommands } from "./commands.ts";
import { hasTerminal } from "./terminal.ts";

test("--tty and --no-tty decide, whatever the input and output are", (t) => {
  const { command } = allCommands.find(["exec"]);
  for (const isTTY of [true, false]) {
    for (const stream of ["stdin", "stdout"] as const) t.mock.getter(process, stream, () => ({ isTTY }));
    const results = [["-t"], ["-T"], []].map((flags) => hasTerminal(parseArguments(command, [...flags, "web"])));
    t.mock.reset();
    assert.deepEqual(results, [true, false, isTTY]);
  }
});
