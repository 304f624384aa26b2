/** Adds a member to the group of a key. */
export function enterGroup<K, M>(groups: Map<K, Set<M>>, key: K, member: M): void {
  groups.getOrInsertComputed(key, () => new Set<M>()).add(member);
}

/** Deletes a member, or an entry with that key, from the group of a key. The last one takes the group with it. */
export function leaveGroup<K, M>(groups: Map<K, Set<M> | Map<M, unknown>>, key: K, member: M): void {
  const group = groups.get(key);
  group?.delete(member);
  if (group?.size === 0) groups.delete(key);
}
