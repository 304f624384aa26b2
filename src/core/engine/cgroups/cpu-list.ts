/** The numbers in a list such as `0-2,5`; undefined if it is invalid or has numbers above 8191, the kernel's limit. */
export function parseCpuList(text: string): ReadonlySet<number> | undefined {
  const out = new Set<number>();
  if (text === "") return out;
  for (const part of text.split(",")) {
    const match = /^\s*(\d{1,4})(?:-(\d{1,4}))?\s*$/.exec(part);
    if (match === null) return undefined;
    const first = Number(match[1]);
    const last = match[2] === undefined ? first : Number(match[2]);
    if (last < first || last > 8191) return undefined;
    for (let number = first; number <= last; number++) out.add(number);
  }
  return out;
}
