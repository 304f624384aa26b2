type Json = Readonly<Record<string, unknown>>;

/** Does the same as Go's `omitempty`: leaves out undefined, false, 0, "", empty lists and empty maps. */
export function withoutZero(fields: Json): Json {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isZero(value)));
}

/** Does the same as Go's `omitempty` for pointers: only leaves out undefined. */
export function withoutMissing(fields: Json): Json {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

export function isZero(value: unknown): boolean {
  if (value === undefined || value === null || value === "" || value === 0 || value === false) return true;
  if (Array.isArray(value)) return value.length === 0;
  return typeof value === "object" && Object.keys(value).length === 0;
}

/** compat: an empty map is null, as in Go. */
export function mapOrNull<T extends object>(map: T): T | null {
  return Object.keys(map).length === 0 ? null : map;
}
