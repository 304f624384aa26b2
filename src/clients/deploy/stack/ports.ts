/*
 * Translates a service's `ports`. A swarm's port has no field for an address, so that goes into `weft.publish-on`.
 *
 * | address in `ports` | the label has it | the label has only others | the label does not name the port |
 * |--------------------|------------------|---------------------------|----------------------------------|
 * | none               |                  | published                 | published                        |
 * | loopback           | published        | not published             | not published                    |
 * | another            | published        | refused                   | published, and added to it       |
 *
 * A port with an address is limited to those ranges of the label that contain the address.
 *
 * Loopback needs the label because `weft init` writes 127.0.0.1 to mean "not published", and many projects of one
 * swarm have the same port there.
 */
import { type Cidr, contains, formatHostPort, isLoopback, isUnspecified, tryParseIp } from "../../../lib/base/ip.ts";
import {
  entriesFor,
  hostRangesOf,
  type PublishedPort,
  publishOnLabel,
  withKeptLimits,
  withPublishEntries,
} from "../../../lib/base/labels/publish-on.ts";
import type { ComposeService } from "../compose/model.ts";
import type { Labels, Port, ServiceSpec, Translation } from "./model.ts";

type ComposePort = NonNullable<ComposeService["ports"]>[number];

interface LabelledService {
  readonly serviceName: string;
  readonly service: ComposeService;
  readonly labels: Labels;
}

/** @returns the ports, and the service's labels with their addresses. */
export function translatePorts(
  labelled: LabelledService,
  translation: Translation,
): { readonly ports: readonly Port[]; readonly labels: Labels } {
  const translated = (labelled.service.ports ?? []).flatMap((port) => translatePort(port, labelled, translation) ?? []);
  // A file may list a port once for IPv4 and once for IPv6.
  const ports = new Map(translated.map(({ port }) => [JSON.stringify(port), port]));
  const entries = translated.flatMap((one) => one.entries);
  return { ports: [...ports.values()], labels: withPublishEntries(labelled.labels, entries) };
}

/** @returns the port with the entries that it adds to the label; undefined if it is not published. */
function translatePort(
  composed: ComposePort,
  { serviceName, labels }: LabelledService,
  { refuse, note }: Translation,
): { readonly port: Port; readonly entries: readonly string[] } | undefined {
  const { target = 0, published = "", host_ip: host = "0.0.0.0", protocol = "tcp", mode = "ingress", name } = composed;
  const number = Number(published);
  const port = { Name: name, Protocol: protocol, TargetPort: target, PublishedPort: number, PublishMode: mode };

  const address = tryParseIp(host);
  if (address === undefined) {
    refuse("ports", `${host} is no IP address: for a subnet, use the label ${publishOnLabel}`);
    return undefined;
  }
  const ranges = limitOf(labels, port);
  const matching = ranges?.filter((range) => contains(range, address)) ?? [];
  const isInLabel = matching.length > 0;

  if (isLoopback(address) && !isInLabel) {
    // An entry without the port would limit the service's other ports too.
    const label = `${publishOnLabel}=${formatHostPort(address, number)}`;
    const publish = number > 0 ? ` (for programs on the servers, add the label ${label})` : "";
    const forward =
      protocol === "tcp" ? `; reach it with: weft forward ${serviceName} ${published || 0}:${target}` : "";
    note("ports", `port ${target} is only for ${host}, so it is not published${publish}${forward}`);
    return undefined;
  }
  if (published.includes("-")) refuse("ports", `a swarm cannot choose from ${published}: name one port`);
  const isLimitedAsAsked = isUnspecified(address) || (isInLabel && matching.length === ranges?.length);
  if (isLimitedAsAsked) return { port, entries: [] };

  if (ranges !== undefined && !isInLabel) {
    refuse(
      "ports",
      `port ${target} is for ${host}, which the label ${publishOnLabel} does not have: remove the address`,
    );
    return undefined;
  }
  if (!(number > 0)) {
    refuse("ports", `port ${target} is only for ${host}, so it needs a fixed port on the host: name one`);
    return undefined;
  }
  if (isInLabel) return { port, entries: entriesFor(publishedOf(port), matching) };

  const subnet = `for each node's own address, give its subnet in the label ${publishOnLabel}`;
  const advice = mode === "host" ? `add a constraint for that node, or, ${subnet}` : subnet;
  note("ports", `port ${published} is open only on the node that has ${host}: ${advice}`);
  return { port, entries: [`${formatHostPort(address, number)}/${protocol}`] };
}

/** The ranges of each node's addresses at which a port is open; undefined for all addresses. */
export function limitOf(labels: Labels | undefined, port: Port): readonly Cidr[] | undefined {
  return hostRangesOf(labels?.[publishOnLabel], publishedOf(port));
}

/** The spec that a rollback restores: `earlier`, unless that would open a limited port at every address. */
export function withLimitsOf(current: ServiceSpec | undefined, earlier: ServiceSpec): ServiceSpec {
  const Labels = withKeptLimits(labelledPortsOf(earlier), labelledPortsOf(current));
  return Labels === earlier.Labels ? earlier : { ...earlier, Labels };
}

function labelledPortsOf(spec: ServiceSpec | undefined) {
  return { labels: spec?.Labels ?? {}, ports: (spec?.EndpointSpec?.Ports ?? []).map(publishedOf) };
}

function publishedOf({ Protocol, PublishedPort = 0 }: Port): PublishedPort {
  return { protocol: Protocol, publishedPort: PublishedPort };
}
