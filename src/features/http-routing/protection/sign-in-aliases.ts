// Several stacks may have a service with the same alias. None of them may inherit the sign-in of another's routes.
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { Owner, ServiceAccess } from "./access.ts";

/**
 * The callers that call one of these for their sign-in by an alias, with the alias bound to its present stack. Leaves
 * out those in which it is bound already. Pure.
 */
export function withBoundAliases(callers: readonly ServiceAccess[], callees: readonly Owner[]): readonly Service[] {
  const isCallee = ({ name }: Owner) => callees.some((one) => one.name === name);
  return callers.flatMap((access) => {
    const { service } = access;
    const added = aliasedSignIns(access)
      .filter(isCallee)
      .filter(({ calledAs }) => !Object.hasOwn(service.weftAliasStacks, calledAs))
      .map(({ calledAs, stack }) => [calledAs, stack] as const);
    if (added.length === 0) return [];
    return { ...service, weftAliasStacks: { ...service.weftAliasStacks, ...Object.fromEntries(added) } };
  });
}

/** The stack in which each of a service's aliases finds its sign-in, or found it last. */
export function aliasStacksOf(access: ServiceAccess): Readonly<Record<string, string>> {
  const found = aliasedSignIns(access).map(({ calledAs, stack }) => [calledAs, stack] as const);
  return { ...Object.fromEntries(found), ...access.service.weftAliasStacks };
}

/** One warning for each alias that leads to the sign-in of another stack. */
export function foreignAliasWarnings(access: ServiceAccess): readonly string[] {
  const warnings = aliasedSignIns(access)
    .filter(({ name, calledAs, stack }) => name.toLowerCase() !== calledAs && stack !== access.owner.stack)
    .map(
      ({ calledAs, name }) => `the sign-in ${calledAs} is ${name} of another stack: if you mean that one, use its name`,
    );
  return [...new Set(warnings)];
}

/** The name of a service that is in no stack counts too, because a stack may have it as an alias. */
function aliasedSignIns({ routes }: ServiceAccess) {
  return routes
    .flatMap(({ signIns }) => signIns)
    .filter(({ name, calledAs, stack }) => name.toLowerCase() !== calledAs || (stack === "" && !/[.:]/.test(name)));
}
