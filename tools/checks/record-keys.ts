// Finds places where any string is used as the key of a plain object. `labels["constructor"]` is a function although
// there is no such label, and `labels["__proto__"] = value` stores nothing.
import { type Node, SyntaxKind } from "typescript/ast";
import { isBinaryExpression, isElementAccessExpression } from "typescript/ast/is";
import { type Project, TypeFlags } from "typescript/sync";

const exempt = /\/gen\/|\.test\.ts$|\/(testing|fake)[\w-]*\.ts$|^src\/lib\/base\/records\.ts$/;

/** A line for each `object[key]` and `key in object` in the product whose key has the type `string`. */
export function findUncheckedKeys(home: string, project: Project, files: readonly string[]): readonly string[] {
  return files
    .filter((path) => path.startsWith("src/") && path.endsWith(".ts") && !exempt.test(path))
    .flatMap((path) => {
      const source = project.program.getSourceFile(`${home}${path}`);
      const keys = source === undefined ? [] : keysIn(source, []);
      if (source === undefined || keys.length === 0) return [];
      const types = project.checker.getTypeAtLocation(keys);
      return keys
        .filter((_key, at) => ((types[at]?.flags ?? 0) & TypeFlags.String) !== 0)
        .map(({ end }) => source.text.slice(0, end).split("\n").length)
        .map((line) => `${path}:${line} may reach Object.prototype: use a Map, Object.hasOwn or base/records.ts`);
    });
}

function keysIn(node: Node, found: Node[]): Node[] {
  const key = keyOf(node);
  if (key !== undefined && key.kind !== SyntaxKind.StringLiteral && key.kind !== SyntaxKind.NumericLiteral)
    found.push(key);
  node.forEachChild((child) => {
    keysIn(child, found);
  });
  return found;
}

function keyOf(node: Node): Node | undefined {
  if (isElementAccessExpression(node))
    return node.parent.kind === SyntaxKind.DeleteExpression ? undefined : node.argumentExpression;
  return isBinaryExpression(node) && node.operatorToken.kind === SyntaxKind.InKeyword ? node.left : undefined;
}
