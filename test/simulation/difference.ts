/** A line that says how two lists differ, apart from their order; none if they don't. */
export function difference(what: string, found: readonly string[], wanted: readonly string[]): readonly string[] {
  const [surplus, missing] = [without(found, wanted), without(wanted, found)];
  if (surplus.length === 0 && missing.length === 0) return [];
  return [`${what}: too many ${JSON.stringify(surplus)}, missing ${JSON.stringify(missing)}`];
}

export function isSameSet(a: readonly string[], b: readonly string[]): boolean {
  return without(a, b).length === 0 && without(b, a).length === 0;
}

/** The items of `list` without `others`, counting repetitions. */
function without(list: readonly string[], others: readonly string[]): readonly string[] {
  const left = Map.groupBy(others, (one) => one);
  return list.filter((one) => left.get(one)?.pop() === undefined);
}
