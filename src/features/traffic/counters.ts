// Reads the TCP counters of a process's network namespace.

import { closeSync, openSync, readSync } from "node:fs";
import type { Counters } from "./model.ts";

export const noCounters: Counters = {
  connections: 0,
  packets: 0,
  failedOpens: 0,
  retransmitted: 0,
  resets: 0,
  aborts: 0,
  overflows: 0,
};

/** The totals since the namespace was made. */
export interface Totals extends Omit<Counters, "resets"> {
  /** Connections that either end has reset. */
  readonly allResets: number;
  readonly receivedPackets: number;
}

/** Each file has less than 5 kB. */
const buffer = Buffer.alloc(16 * 1024);

/**
 * The kernel makes these files from memory, so reading them never waits. Undefined if the process has ended.
 * @param before is returned if no packet has passed since, which saves the larger file.
 */
export function readTotals(pid: number, before: Totals | undefined): Totals | undefined {
  try {
    const tcp = groupOf(readText(`/proc/${pid}/net/snmp`), "Tcp");
    const [packets, receivedPackets, retransmitted] = [tcp("OutSegs"), tcp("InSegs"), tcp("RetransSegs")];
    const isUnchanged =
      before?.packets === packets &&
      before.receivedPackets === receivedPackets &&
      before.retransmitted === retransmitted;
    if (isUnchanged) return before;

    const netstat = readText(`/proc/${pid}/net/netstat`);
    const [extended, multipath] = [groupOf(netstat, "TcpExt"), groupOf(netstat, "MPTcpExt")];
    return {
      connections: tcp("ActiveOpens") + tcp("PassiveOpens"),
      packets,
      receivedPackets,
      retransmitted,
      failedOpens: tcp("AttemptFails"),
      allResets: tcp("EstabResets"),
      aborts: extended("TCPAbortOnData") + extended("TCPAbortOnClose") + multipath("MPFastcloseTx"),
      overflows: extended("ListenOverflows"),
    };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ESRCH" || code === "ENXIO") return undefined;
    throw error;
  }
}

/** Pure. */
export function countersBetween(before: Totals, now: Totals): Counters {
  const grown = (field: keyof Totals) => Math.max(0, now[field] - before[field]);
  return {
    connections: grown("connections"),
    packets: grown("packets"),
    failedOpens: grown("failedOpens"),
    retransmitted: grown("retransmitted"),
    resets: Math.max(0, grown("allResets") - grown("aborts")),
    aborts: grown("aborts"),
    overflows: grown("overflows"),
  };
}

function readText(path: string): string {
  const fd = openSync(path, "r");
  try {
    return buffer.toString("latin1", 0, readSync(fd, buffer));
  } finally {
    closeSync(fd);
  }
}

/** The columns of each group by name. They are the same in all namespaces. */
const columnsOfGroups = new Map<string, ReadonlyMap<string, number>>();

/** A group has a line of names and then a line of values, which both begin with its name. A kernel may lack one. */
function groupOf(text: string, group: string): (name: string) => number {
  const lineAt = (at: number) => text.slice(at, text.indexOf("\n", at)).split(" ");
  const namesAt = text.indexOf(`${group}:`);
  if (namesAt < 0) return () => 0;
  const values = lineAt(text.indexOf("\n", namesAt) + 1);

  const columns = columnsOfGroups.getOrInsertComputed(
    group,
    () => new Map(lineAt(namesAt).map((name, column) => [name, column])),
  );
  return (name) => Number(values[columns.get(name) ?? values.length] ?? 0);
}
