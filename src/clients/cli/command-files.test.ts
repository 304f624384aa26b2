import assert from "node:assert/strict";
import { test } from "node:test";
import { loadCommands } from "./command-files.ts";
import { firstWordOf, namesOf } from "./command-list.ts";
import { allCommands, commands } from "./commands.ts";

test("each name finds its command and its group without loading all commands", async () => {
  for (const command of commands) {
    for (const name of namesOf(command)) {
      const word = firstWordOf(name);
      const loaded = await loadCommands(word);

      assert.notEqual(loaded, allCommands, `command-files.ts lacks "${word}"`);
      assert.equal(loaded.find(name.split(" ")).command, command, name);
      assert.deepEqual(loaded.groupOf(word), allCommands.groupOf(word), word);
    }
  }
});

test("a word that begins no command loads all", async () => {
  assert.equal(await loadCommands("volumes"), allCommands);
});
