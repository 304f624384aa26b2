// Checks that the user's manual stays short, and that its table of contents lists every page.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const maxWords = 50_000;
const contentsPage = "README.md";
/** These pages repeat the help texts and the API's schemas. */
const uncounted = ["api.md", "commands.md"];

/** Words are counted as by `wc -w`. Subdirectories are for contributors, and are no part of the manual. */
export function findContentsProblems(directory: string): readonly string[] {
  const read = (page: string) => readFileSync(join(directory, page), "utf8");
  const pages = readdirSync(directory).filter((name) => name.endsWith(".md"));
  const contents = read(contentsPage);
  const problems = pages
    .filter((page) => page !== contentsPage && !contents.includes(`](${page})`))
    .map((page) => `docs/${contentsPage} does not list ${page}`);
  const words = pages.filter((page) => !uncounted.includes(page)).flatMap((page) => read(page).match(/\S+/g) ?? []);
  if (words.length > maxWords) {
    problems.push(`the manual has ${words.length} words, and may have ${maxWords}: remove what it says twice`);
  }
  return problems;
}
