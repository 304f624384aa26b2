// Users remove all secrets or configs in one command, and rely on the refusal for those that are in use. The manager that
// gets the request decides: the leader cannot tell it from a feature's own removal if an earlier release has forwarded it.

import { invalid } from "../../lib/base/errors.ts";
import { shell } from "../../lib/base/foreign-text.ts";
import { stackLabel } from "../../lib/base/labels/stack.ts";
import { referencesOfService, servicesByReference } from "../../swarm/manager/mod.ts";
import { loginKind, type RecordObject, recordsIn, servicesByStack } from "../../swarm/shared/mod.ts";
import type { ApiModules } from "./modules.ts";

/** @param term the name or id in the user's request. @throws {EngineError} if one of Weft's features needs the target. */
export async function checkUnused(modules: ApiModules, target: RecordObject, term: string): Promise<void> {
  const { swarm, clock, features } = modules;
  const control = swarm.control();
  const { type, id, name, labels } = target;
  const specs = control
    .view()
    .find(servicesByReference, id)
    .map(({ spec }) => spec);
  // The leader refuses these in Docker's words.
  if (specs.some((spec) => referencesOfService(spec, type).some((one) => one.id === id))) return;
  // `docker stack rm` removes the services first.
  const stack = labels[stackLabel];
  if (stack !== undefined && control.view().find(servicesByStack, stack, 1).length === 0) return;
  for (const kind of [loginKind, ...features.flatMap(({ recordKinds = [] }) => recordKinds)]) {
    const use = await kind.useOf(target, recordsIn(control.view(), kind), control);
    if (use === undefined || (use.remedy === undefined && term === name)) continue;
    if (use.untilMs !== undefined && use.untilMs <= clock.wall().getTime()) continue;
    const { by, remedy = shell`to remove it anyway, give its name: docker ${type} rm ${name}` } = use;
    throw invalid(`${type} '${name}' is in use by ${by}: ${remedy}`);
  }
}
