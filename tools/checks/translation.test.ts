import assert from "node:assert/strict";
import { test } from "node:test";
import { compareTranslation } from "./translation.ts";

const block = (code: string) => `\`\`\`sh\n${code}\n\`\`\`\n\n`;

const [demo, up, down] = [block("./weft demo"), block("./weft lab up 3"), block("./weft lab down")];
const originals = {
  readme: block("./weft demo    # three hosts") + block("./weft setup root@a"),
  tutorial: `${up}Open \`./weft dashboard\`.\n\n${down}`,
};

function problemsOf(...parts: readonly string[]): string {
  return compareTranslation({ ...originals, translation: parts.join("") }).join("\n");
}

test("compareTranslation() accepts translated sentences and comments", () => {
  assert.equal(problemsOf(block("./weft demo    # 三台主机"), up, "打开 `./weft dashboard`。\n\n", down), "");
});

test("compareTranslation() finds a block that is changed, missing, moved or added", () => {
  assert.match(problemsOf(demo, block("./weft lab up 2"), down), /^block 2 must be .*lab up 3/s);
  assert.match(problemsOf(demo, up), /^block 3 must be .*lab down/s);
  assert.match(problemsOf(demo, down, up), /^block 2 must be /);
  assert.equal(problemsOf(demo, up, down, down), "it has 4 blocks of code, expected 3");
});

test("compareTranslation() finds a command in a sentence that the originals lack", () => {
  assert.equal(problemsOf(demo, up, "打开 `./weft ui`。\n\n", down), "the English pages do not have `./weft ui`");
});
