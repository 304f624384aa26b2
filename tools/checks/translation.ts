// Checks that the Chinese README has the commands of the English pages that it translates. Tests run only the English ones.

import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Pages {
  /** Its first block of code is translated. */
  readonly readme: string;
  /** All of its blocks are translated. */
  readonly tutorial: string;
  readonly translation: string;
}

const translationPath = "README.zh-CN.md";
const codeBlock = /^```\w*\n.*?\n```/gms;
/** A comment behind a command, which may be translated. */
const trailingComment = / {2,}# .*$/gm;

export function findTranslationProblems(home: string): readonly string[] {
  const read = (path: string) => readFileSync(join(home, path), "utf8");
  const pages = {
    readme: read("README.md"),
    tutorial: read("docs/tutorial-network.md"),
    translation: read(translationPath),
  };
  return compareTranslation(pages).map((problem) => `${translationPath}: ${problem}`);
}

/** Returns the first block of code that differs, and each piece of code in a sentence that the originals lack. Pure. */
export function compareTranslation(pages: Pages): readonly string[] {
  const originalSpans = new Set([...spansOf(pages.readme), ...spansOf(pages.tutorial)]);
  const unknownSpans = spansOf(pages.translation).filter((span) => !originalSpans.has(span));
  return [...compareBlocks(pages), ...unknownSpans.map((span) => `the English pages do not have ${span}`)];
}

/** Only the first difference is reported, because a missing block shifts all later ones. */
function compareBlocks({ readme, tutorial, translation }: Pages): readonly string[] {
  const expected = [...blocksOf(readme).slice(0, 1), ...blocksOf(tutorial)];
  const found = blocksOf(translation);

  const differing = expected.findIndex((block, index) => block !== found[index]);
  if (differing >= 0) return [`block ${differing + 1} must be as in the English page:\n${expected[differing]}`];
  if (found.length > expected.length) return [`it has ${found.length} blocks of code, expected ${expected.length}`];
  return [];
}

function blocksOf(page: string): readonly string[] {
  return Array.from(page.matchAll(codeBlock), ([block]) => block.replace(trailingComment, ""));
}

function spansOf(page: string): readonly string[] {
  return page.replace(codeBlock, "").match(/`[^`]+`/g) ?? [];
}
