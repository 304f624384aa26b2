// Counts the lines of nftables, the neighbours and the forwarding entries, in a way that does not depend on where tasks run.
import { basename } from "node:path";
import { command } from "../support/lab.ts";

export interface KernelTable {
  /** The same on each host, and for each container. */
  readonly kind: string;
  readonly entries: number;
}

/** @param paths of the host's own network namespace, and then of those that weftd has made. */
export async function readTables(paths: readonly string[]): Promise<readonly KernelTable[]> {
  const list = "nft list ruleset; echo table neighbours; ip neigh show nud permanent; echo table fdb; bridge fdb";
  const tables: KernelTable[] = [];
  for (const path of paths) {
    const { stdout } = await command(["nsenter", `--net=${path}`, "sh", "-c", list]);
    tables.push(...parseTables(path === paths[0] ? "host" : basename(path), stdout));
  }
  return tables;
}

export function parseTables(namespace: string, listing: string): readonly KernelTable[] {
  const owner = /^[0-9a-f]{12}$/.test(namespace) ? "container" : namespace;
  return listing
    .split(/^table /m)
    .slice(1)
    .map((table) => {
      const [name, ...lines] = table.split("\n").filter((line) => line !== "");
      return { kind: `${owner} ${name}`, entries: lines.length };
    });
}

export function totalEntries(tables: readonly KernelTable[]): number {
  return tables.reduce((sum, { entries }) => sum + entries, 0);
}

/**
 * Counts only the largest table of each kind. A task brings up to two thousand entries to its host, most of which it
 * shares with its neighbours there, so even the sum over all hosts changes when it moves.
 */
export function entriesOfLargest(tables: readonly KernelTable[]): number {
  return Map.groupBy(tables, ({ kind }) => kind)
    .values()
    .reduce((sum, alike) => sum + Math.max(...alike.map(({ entries }) => entries)), 0);
}
