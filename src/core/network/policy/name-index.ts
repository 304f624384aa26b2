import type { RulePeer } from "../labels/policy-rules.ts";

/** Indexes rules by their DNS names. The result finds those that cover a name in lower case, the narrowest first. */
export function indexByName<T extends { readonly peer: RulePeer }>(
  rules: readonly T[],
): (name: string) => readonly T[] {
  const [exact, wildcards] = [false, true].map((isWildcard) =>
    Map.groupBy(rules, ({ peer }) => (peer.kind === "dns" && peer.isWildcard === isWildcard ? peer.name : undefined)),
  );
  return (name) => {
    const parents = [...name.matchAll(/\./g)].map(({ index }) => name.slice(index + 1));
    return [...(exact?.get(name) ?? []), ...parents.flatMap((parent) => wildcards?.get(parent) ?? [])];
  };
}
