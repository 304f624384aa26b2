import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { namedPortLabel } from "../model.ts";
import type { TraefikSettings } from "../traefik-settings/model.ts";
import { LabelError, parsePort } from "./values.ts";

/** The facts of a service against which its labels are read. */
export interface ServiceFacts {
  readonly labels: Readonly<Record<string, string>>;
  /** The tasks' ports that are published by TCP. */
  readonly publishedPorts: readonly number[];
  /** Overlay networks on which its tasks can be reached. */
  readonly networks: readonly { readonly id: string; readonly name: string }[];
  /** How one of several networks is chosen. Without a rule, a label has to name it. */
  readonly networkRule?: () => NetworkRule | undefined;
  /** Finds a secret by its name. */
  readonly secretOf: (name: string) => SecretFacts | undefined;
  /** The only stack in which each of these aliases is looked up. */
  readonly aliasStacks?: Readonly<Record<string, string>>;
}

/** Empty for the labels of an object that is in no stack. */
export function stackOf(labels: Readonly<Record<string, string>>): string {
  return labels[stackLabel] ?? "";
}

export interface NetworkRule {
  /** The number of services with routes on a network. */
  readonly routedOn: (id: string) => number;
  /** Set for Traefik's labels. */
  readonly traefik?: TraefikSettings;
}

export interface SecretFacts {
  readonly id: string;
  /** Whether the service may use the secret: the service has it, or its stack, or it is a certificate for everybody. */
  readonly isOpen: boolean;
}

/** The port in the label; without one, the port in `weft.port.http`, or else the only published port. */
export function targetPort(facts: ServiceFacts, label: string, text = getOwn(facts.labels, label)): number {
  if (text !== undefined) return parsePort(label, text);
  const named = facts.labels[namedPortLabel];
  if (named !== undefined) return parsePort(namedPortLabel, named.replace(/\/tcp$/, ""));
  const [port, ...others] = new Set(facts.publishedPorts);
  if (port === undefined) throw new Error(`the port is unknown: set ${label}`);
  if (others.length > 0)
    throw new Error(`publishes ports ${[port, ...others].join(" and ")}: select one with ${label}`);
  return port;
}

/**
 * The network on which the tasks are reached: the one that the label gives by name or id, else Traefik's default network,
 * else the one with the most routed services, and of those the first by name.
 */
export function targetNetwork(facts: ServiceFacts, label: string, text = getOwn(facts.labels, label)): string {
  const { networks } = facts;
  const rule = facts.networkRule?.();
  const { provider, service } = rule?.traefik ?? {};
  const named = networks.find(({ id, name }) => id === text || name === text);
  // Traefik takes another network if the label's is not there, as when it lacks the stack's prefix.
  if (named === undefined && text !== undefined && rule?.traefik === undefined) {
    throw new LabelError(label, `the service is not on an overlay network ${JSON.stringify(text)}`);
  }
  if (networks.length === 0) throw new Error("is not on an overlay network: add one with --network");
  const wanted = named ?? networks.find(({ name }) => name === provider?.network);
  const candidates = wanted === undefined ? networks : [wanted];
  // Networks may be all that keeps a service from a public Traefik.
  const reached = candidates.filter(({ name }) => !service?.networks.length || service.networks.includes(name));
  const [first, ...others] = reached;
  const names = candidates.map(({ name }) => name).join(" and ");
  if (first === undefined) {
    throw new Error(`Traefik does not reach it on ${names}: it has the networks ${service?.networks.join(", ")}`);
  }
  if (others.length === 0) return first.id;
  if (rule === undefined) throw new Error(`on networks ${names}: select one with ${label}`);
  const byUse = reached.toSorted((a, b) => rule.routedOn(b.id) - rule.routedOn(a.id) || (a.name < b.name ? -1 : 1));
  return (byUse[0] ?? first).id;
}
