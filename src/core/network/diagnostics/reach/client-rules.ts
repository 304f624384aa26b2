import { familyOf, isUnspecified } from "../../../../lib/base/ip.ts";
import type { PortBinding } from "../../model/model.ts";
import { covers, formatRules, type PortWithPolicy, type RulePeer } from "../../policy/mod.ts";
import type { Reach } from "./reach.ts";

/** A report asks the same list about each port of a range. */
const indexes = new WeakMap<readonly PortWithPolicy[], ReadonlyMap<number, readonly PortWithPolicy[]>>();

/** The clients that network policy admits at a published port; undefined if it refuses none. Pure. */
export function admittedClients(
  binding: PortBinding,
  ports: readonly PortWithPolicy[],
): readonly RulePeer[] | undefined {
  const byNumber = indexes.getOrInsertComputed(ports, () => Map.groupBy(ports, ({ hostPort }) => hostPort));
  const port = byNumber
    .get(binding.hostPort)
    ?.findLast(
      ({ protocol, hostAddress }) =>
        protocol === binding.protocol &&
        familyOf(hostAddress) === familyOf(binding.hostAddress) &&
        (isUnspecified(hostAddress) || hostAddress === binding.hostAddress),
    );
  if (port === undefined || port.policy.mode === "audit" || port.policy.clients.length === 0) return undefined;
  const peers = port.policy.clients
    .flatMap(({ rules }) => rules)
    .filter(({ ports }) => covers(ports, { protocol: port.protocol, port: port.targetPort }))
    .map(({ peer }) => peer);
  return peers.some(({ kind }) => kind === "any") ? undefined : peers;
}

/** Narrows a verdict to the admitted clients. Policy does not limit programs on the host. Pure. */
export function limitedTo(clients: readonly RulePeer[] | undefined, reach: Reach): Reach {
  const { who, verdict, why } = reach;
  if (clients === undefined || verdict === "no") return reach;
  if (clients.length === 0) return { who, verdict: "no", why: "network policy admits no client" };
  const admitted = `network policy admits only ${formatRules(clients.map((peer) => ({ peer })))}`;
  if (who === "containers") {
    if (clients.some(({ kind }) => kind === "host")) return reach;
    if (!clients.some(({ kind }) => kind === "cidr")) {
      return { who, verdict: "no", why: `${admitted}, and containers count as host` };
    }
  }
  return { who, verdict: "rules", why: `${why}; ${admitted}` };
}
