import { getOwn } from "../../base/records.ts";
import { LabelError, parsePort } from "./values.ts";

/** The facts of a service against which its labels are read. */
export interface ServiceFacts {
  readonly labels: Readonly<Record<string, string>>;
  /** The tasks' ports that are published by TCP. */
  readonly publishedPorts: readonly number[];
  /** Overlay networks on which its tasks can be reached. */
  readonly networks: readonly { readonly id: string; readonly name: string }[];
  /** Finds a secret by its name. */
  readonly secretOf: (name: string) => SecretFacts | undefined;
}

export interface SecretFacts {
  readonly id: string;
  /** Whether the service may use the secret: the service has it, or its stack, or it is a certificate for everybody. */
  readonly isOpen: boolean;
}

/** The label that names a port without publishing it. */
const namedPortLabel = "weft.port.http";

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

/** The network that the label gives by name or id; without one, the only network. */
export function targetNetwork(facts: ServiceFacts, label: string, text = getOwn(facts.labels, label)): string {
  const { networks } = facts;
  if (text !== undefined) {
    const found = networks.find(({ id, name }) => id === text || name === text);
    if (found !== undefined) return found.id;
    throw new LabelError(label, `the service is not on an overlay network ${JSON.stringify(text)}`);
  }
  const [network, ...others] = networks;
  if (network === undefined) throw new Error("is not on an overlay network: add one with --network");
  if (others.length === 0) return network.id;
  const names = networks.map(({ name }) => name).join(" and ");
  throw new Error(`on networks ${names}: select one with ${label}`);
}
