// Finds requests and responses of calls between nodes that have a field which their protobuf message lacks.
// The compiler reports that only for a literal, and the field is silently dropped on its way.
import type { Expression, Node, SourceFile } from "typescript/ast";
import {
  isArrowFunction,
  isBlock,
  isCallExpression,
  isIdentifier,
  isObjectLiteralExpression,
  isReturnStatement,
} from "typescript/ast/is";
import { type Checker, type Project, type Type, TypeFlags, type TypeReference } from "typescript/sync";

const exempt = /\/gen\/|\.test\.ts$|\/(testing|fake)[\w-]*\.ts$/;
/** Only these files call other nodes or handle their calls. */
const usesCalls = /Calls\b|[nN]odeClient|Handlers\b/;
/** It declares `Fields`, the type that calls take for a message. */
const fieldsFile = "src/swarm/shared/calls/channel.ts";

/** A line for each field that is dropped from a request or a response. */
export function findDroppedFields(home: string, project: Project, files: readonly string[]): readonly string[] {
  return files
    .filter((path) => path.startsWith("src/") && path.endsWith(".ts") && !exempt.test(path))
    .flatMap((path) => {
      const source = project.program.getSourceFile(`${home}${path}`);
      if (source === undefined || !usesCalls.test(source.text)) return [];
      return droppedIn(source, project.checker).map((problem) => `${path}:${problem}`);
    });
}

function droppedIn(source: SourceFile, checker: Checker): readonly string[] {
  return valuesIn(source, []).flatMap((value) => {
    const wanted = checker.getContextualType(value);
    if (wanted === undefined || !objectsOf(wanted, checker).some(isMessage)) return [];

    const given = checker.getTypeAtLocation(value);
    const line = source.text.slice(0, value.end).split("\n").length;
    const fields = given === undefined ? [] : droppedFields({ given, wanted }, checker, new Set());
    return fields.map((field) => `${line} has the field ${field}, which its message lacks: add it in protos/`);
  });
}

/** The results of functions, and the first arguments of calls. */
function valuesIn(node: Node, found: Expression[]): Expression[] {
  if (isReturnStatement(node) && node.expression !== undefined) found.push(node.expression);
  if (isArrowFunction(node) && !isBlock(node.body)) found.push(node.body);
  if (isCallExpression(node)) {
    found.push(...node.arguments.filter((one) => isObjectLiteralExpression(one) || isIdentifier(one)));
  }
  node.forEachChild((child) => {
    valuesIn(child, found);
  });
  return found;
}

function isMessage(type: Type): boolean {
  return (type.getSymbol()?.declarations ?? []).some(({ path }) => path.endsWith(fieldsFile));
}

/** The kinds of objects that a value of the type is, or holds as a promise or an array. */
function objectsOf(type: Type, checker: Checker): readonly Type[] {
  if (type.isUnionType()) return type.getTypes().flatMap((one) => objectsOf(one, checker));
  if ((type.flags & (TypeFlags.Object | TypeFlags.Intersection)) === 0) return [];

  const isPromise = /^Promise(Like)?$/.test(type.getSymbol()?.name ?? "");
  if (!isPromise && !checker.isArrayType(type)) return [type];
  return checker.getTypeArguments(type as TypeReference).flatMap((one) => objectsOf(one, checker));
}

/** @param seen the types that are compared already, because messages can contain themselves. */
function droppedFields(types: Record<"given" | "wanted", Type>, checker: Checker, seen: Set<Type>): readonly string[] {
  const message = objectsOf(types.wanted, checker).findLast(isMessage);
  if (message === undefined || seen.has(types.given)) return [];
  const isMap = checker.getIndexInfosOfType(message).length > 0;
  if (isMap) return [];
  seen.add(types.given);

  return objectsOf(types.given, checker)
    .flatMap((type) => checker.getPropertiesOfType(type))
    .filter(({ name }) => !name.startsWith("$"))
    .flatMap((property) => {
      const field = checker.getPropertyOfType(message, property.name);
      if (field === undefined) return [property.name];

      const [given, wanted] = checker.getTypeOfSymbol([property, field]);
      if (given === undefined || wanted === undefined) return [];
      return droppedFields({ given, wanted }, checker, seen).map((inner) => `${property.name}.${inner}`);
    });
}
