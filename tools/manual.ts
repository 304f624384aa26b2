// Keeps the manual up to date. Run as a program, it writes the pages that are made from sources. `./weft test check`
// compares them, and follows the links between pages.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Command, helpOf } from "../src/clients/cli/command.ts";
import { whyUnavailable } from "../src/clients/cli/command-list.ts";
import { commands, sections } from "../src/clients/cli/commands.ts";
import { helpText } from "../src/server/daemon/help.ts";
import { openApiFile } from "./api/openapi.ts";
import { apiPage } from "./api/reference-page.ts";
import { codesPage } from "./codes/page.ts";
import { chainsPage, dataPlanePage } from "./data-plane-page.ts";
import { labelsPage } from "./labels-page.ts";
import { networkOptionsPage } from "./network-options-page.ts";
import { anchorOf } from "./site/anchor.ts";

const home = fileURLToPath(new URL("..", import.meta.url));
const generated = Object.entries({
  "docs/codes.md": codesPage,
  "docs/commands.md": commandsPage,
  "docs/data-plane.md": dataPlanePage,
  "docs/protocols/chains.md": chainsPage,
  "docs/labels.md": labelsPage,
  "docs/network-options.md": networkOptionsPage,
  "docs/api.md": apiPage,
  "docs/openapi.yaml": openApiFile,
});

function availabilityOf(section: readonly Command[]): string {
  if (section.every((command) => whyUnavailable(command, "package") !== undefined)) return "Only in a checkout";
  return section.every((command) => whyUnavailable(command, "client") !== undefined)
    ? "Not in the client for laptops"
    : "";
}

/** All commands with their help texts, as Markdown. */
function commandsPage(): string {
  const rows = sections.flatMap((section) => [
    `| **${section.title}** | ${availabilityOf(section.commands)} |`,
    ...section.commands.map(
      ({ name, summary }) => `| [\`weft ${name}\`](#weft-${name.replace(" ", "-")}) | ${summary} |`,
    ),
  ]);
  const helps = commands.map((command) => `## weft ${command.name}\n\n\`\`\`text\n${helpOf(command)}\`\`\`\n`);
  // The user's own home directory is replaced, so that the page is the same whoever writes it.
  const daemon = helpText().trim().replaceAll(`${homedir()}/.docker`, "~/.docker");
  return `# All commands and flags

This page is generated from \`weft COMMAND --help\`. In a checkout, run \`./weft\`.

| command | what it does |
|---|---|
${rows.join("\n")}
| **The daemon** | |
| [\`weftd\`](#weftd) | \`weft up\` starts it |

${helps.join("\n")}
## weftd

\`\`\`text
${daemon}
\`\`\`
`;
}

/** Finds out which generated pages are old, and which links lead nowhere. */
export function findManualProblems(files: readonly string[]): readonly string[] {
  const old = generated.filter(([page, make]) => readFileSync(join(home, page), "utf8") !== make());
  const links = files.filter((path) => path.endsWith(".md") && existsSync(join(home, path))).flatMap(brokenLinks);
  return [...old.map(([page]) => `${page} is older than its sources: run 'node tools/manual.ts'`), ...links];
}

function brokenLinks(path: string): readonly string[] {
  const links = readFileSync(join(home, path), "utf8").matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]*))?\)/g);
  return [...links]
    .filter(([, file = "", anchor]) => {
      const target = file === "" ? join(home, path) : join(home, dirname(path), file);
      return !existsSync(target) || (anchor !== undefined && !anchorsIn(target).includes(anchor));
    })
    .map(([link]) => `${path}: ${link.slice(1)} leads nowhere`);
}

/** The anchors of a page, which GitHub makes from its headings. */
function anchorsIn(path: string): readonly string[] {
  const headings = readFileSync(path, "utf8").matchAll(/^#+ (.+)$/gm);
  return [...headings].map(([, text = ""]) => anchorOf(text));
}

if (import.meta.main) for (const [page, make] of generated) writeFileSync(join(home, page), make());
