// Gives each `weft` command in the product's texts and in the manual to the parser of the command line.
import { readFileSync } from "node:fs";
import { type Node, SyntaxKind } from "typescript/ast";
import { isTemplateExpression } from "typescript/ast/is";
import type { Project } from "typescript/sync";
import { commandProblems, type Text, unknownValue } from "./command-line.ts";

/** Tests and the changelog name commands that are wrong on purpose, and the generated pages repeat the sources. */
const exempt =
  /\/gen\/|\.test\.ts$|\/(testing|fake)[\w-]*\.ts$|^CHANGELOG|^docs\/(commands|api|data-plane|protocols\/chains)\.md$/;

/** Inputs of key derivations, a note in images, and a command line that the manual shows as refused. */
const notCommands = /^weft (underlay probe 1|egress |source |take-over --back --finish)/;

type Located = Text & { readonly offset: number };

/** A line for each command that `weft` would refuse. */
export function findInvalidCommands(home: string, project: Project, files: readonly string[]): readonly string[] {
  return files
    .filter((path) => /^src\/.*\.tsx?$|\.md$/.test(path) && !exempt.test(path))
    .flatMap((path) => {
      const content = readFileSync(`${home}${path}`, "utf8");
      if (!content.includes("weft ")) return [];
      const source = path.endsWith(".md") ? undefined : project.program.getSourceFile(`${home}${path}`);
      return (source === undefined ? textsOfPage(content) : textsOfSource(source, content))
        .filter(({ text }) => !notCommands.test(text))
        .flatMap((one) =>
          commandProblems(one).map(
            (problem) => `${path}:${content.slice(0, one.offset).split("\n").length} ${problem}`,
          ),
        );
    });
}

export function textsOfPage(page: string): readonly Located[] {
  const code = /^ *```(?<language>\w*)\n(?<block>[\s\S]*?)^ *```|^ {4}(?<line>(?:\.\/)?weft .*)|`(?<span>[^`]+)`/gm;
  return [...page.matchAll(code)].flatMap(({ groups = {}, index: offset }): readonly Located[] => {
    const { language, block, line, span } = groups;
    if (span !== undefined) return [{ text: span.replace(/\s+/g, " "), kind: "fragment", offset }];
    return (block ?? line ?? "")
      .replaceAll("\\\n", " ")
      .split("\n")
      .map((text) => {
        const isTyped = language === "sh" || line !== undefined || text.startsWith("$ ");
        return { text, kind: isTyped ? "script" : "sentence", offset };
      });
  });
}

function textsOfSource(source: Node, content: string): readonly Located[] {
  const found: Located[] = [];
  const visit = (node: Node) => {
    const text = literalOf(node);
    if (text !== undefined) {
      const isTagged = /\b(shell|run)$/.test(content.slice(Math.max(node.pos - 6, 0), node.pos));
      found.push({ text, kind: isTagged && text.startsWith("weft ") ? "script" : "sentence", offset: node.end });
    }
    node.forEachChild(visit);
  };
  visit(source);
  return found;
}

const plainLiterals = [SyntaxKind.StringLiteral, SyntaxKind.NoSubstitutionTemplateLiteral, SyntaxKind.JsxText];

function literalOf(node: Node): string | undefined {
  if (isTemplateExpression(node)) {
    return [node.head.text, ...node.templateSpans.map(({ literal }) => literal.text)].join(unknownValue);
  }
  return plainLiterals.includes(node.kind) && "text" in node ? String(node.text) : undefined;
}
