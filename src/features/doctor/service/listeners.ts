// Whether each task of a service listens where its clients call. Pure.
import { cause } from "../host/check.ts";
import type { Finding } from "../model.ts";
import { acceptsAt, notListening } from "../path/check-application.ts";
import type { End } from "../path/step.ts";

/** The ports at which the container takes connections to these addresses. */
export function openPorts({ container }: End, addresses: readonly string[]): readonly number[] {
  return [...new Set(container.listeners.filter((one) => acceptsAt(one, addresses)).map(({ port }) => port))];
}

export const addressesOf = ({ container }: End) => container.endpoints.map(({ address }) => address);

/** A published range may have many ports that are only used at times. */
const maxPerTask = 3;

/**
 * Finds the tasks that miss a port which clients are known to use: it is one of `required`, or another task has it open
 * and this one has given it a wrong address. Any other port may be closed on purpose, like a debugger's or a leader's.
 */
export function findMissedPorts(
  tasks: readonly End[],
  required: readonly number[],
): ReadonlyMap<End, readonly Finding[]> {
  const openAnywhere = new Set(tasks.flatMap((task) => openPorts(task, addressesOf(task))));

  const all = tasks.map((task) => {
    const bound = task.container.listeners.map(({ port }) => port);
    return [task, missedIn(task, [...required, ...bound.filter((port) => openAnywhere.has(port))])] as const;
  });
  return new Map(all.filter(([, findings]) => findings.length > 0));
}

function missedIn(task: End, wanted: readonly number[]): readonly Finding[] {
  const [address] = addressesOf(task);
  if (address === undefined) return [];

  const missed = new Set(wanted).difference(new Set(openPorts(task, addressesOf(task))));
  return [...missed].slice(0, maxPerTask).map((port) => {
    const { node, ...texts } = notListening(task, { address, port });
    return { ...cause("WEFT601", "error", texts), node };
  });
}
