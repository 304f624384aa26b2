// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { EngineError } from "../../../lib/base/errors.ts";
import { nameClaim, type UniquelyNamedKind } from "../../shared/state/claims.ts";
import { byName, type NamedKind } from "../../shared/state/indexes.ts";
import type { Kind, Objects } from "../../shared/state/object-records.ts";
import type { ClaimsView, View } from "../../shared/state/objects.ts";
import { taskName } from "../../shared/state/tasks.ts";

/**
 * Finds an object by its id, then by name, then by a unique beginning of its id.
 *
 * @throws {EngineError} `not-found`, or `invalid` if several match.
 */
export function findObject<K extends NamedKind>(view: View, kind: K, term: string): Objects[K] {
  const exact = view.get(kind, term);
  if (exact !== undefined) return exact;
  const named = view.find(byName[kind], term);
  if (named.length > 0) return onlyMatch(named, kind, term);

  const begun = view.list(kind).filter(({ id }) => term !== "" && id.startsWith(term));
  return onlyMatch(begun, kind, term);
}

/** @throws {EngineError} `not-found`, or `invalid` if several objects have matched the term. */
export function onlyMatch<T>(found: readonly T[], kind: Kind, term: string): T {
  const [first, second] = found;
  if (first === undefined) throw new EngineError("not-found", `${kind} ${term} not found`);
  if (second !== undefined) {
    throw new EngineError("invalid", `${kind} ${term} is ambiguous (${found.length} matches found)`);
  }
  return first;
}

export function nameOf(object: Objects[NamedKind]): string {
  if (object.$typeName === "docker.swarmkit.v1.Task") return taskName(object);
  return object.spec?.annotations?.name ?? "";
}

/** Whether another object of this kind has the name, ignoring case. */
export function isNameTaken(view: ClaimsView, kind: UniquelyNamedKind, name: string): boolean {
  return view.isClaimed(nameClaim(kind, name));
}
