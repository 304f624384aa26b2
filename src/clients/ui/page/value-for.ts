/** `Map.getOrInsertComputed`, which browsers from before 2026 lack. */
export function valueFor<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const value = map.get(key) ?? make();
  map.set(key, value);
  return value;
}
