import { isDeepStrictEqual } from "node:util";
import { affinityLabelOf, egressOf } from "../../../core/network/mod.ts";
import { tryParseIp } from "../../../lib/base/ip.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import type { Node, Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeSpec_Availability } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import {
  type AttachmentRequest,
  type DeriveOptions,
  deriveResources,
  type EncodedResource,
  indexOf,
  isDataPathOnly,
  type ObjectChange,
  publicAddressLabel,
  resourcesOf,
  runsWeft,
  type View,
} from "../../../swarm/shared/mod.ts";
import { egressGatewayId, egressKind, type NodeEntry, nodeEntryKind } from "../resources/derived.ts";
import { floatingAddressKind } from "../resources/floating-address.ts";
import { egressNetworkOf } from "./edge-checks.ts";

/** Keeps the entries of nodes and egress gateways. A swarm that needs none of them has none. */
export function deriveEdgeResources(options: DeriveOptions): Disposable {
  let hasNodeEntries = false;
  return deriveResources(options, {
    name: "derived resources",
    kinds: [nodeEntryKind.name, egressKind.name],
    isAffectedBy: (change) => matters(change, { hasNodeEntries }),
    derive(view) {
      const wanted = derive(view);
      hasNodeEntries = wanted.some(({ kind }) => kind === nodeEntryKind.name);
      return wanted;
    },
  });
}

function matters(change: ObjectChange, { hasNodeEntries }: { readonly hasNodeEntries: boolean }): boolean {
  if (change.kind === "service") return [change.before, change.after].some(needsResources);
  if (change.kind === "resource") return (change.after ?? change.before)?.spec?.kind === floatingAddressKind.name;
  if (change.kind !== "node" || !(hasNodeEntries || hasNetworkSettings(change.after))) return false;
  const [before, after] = [change.before, change.after].map(
    (node) => node && entryOf(node, Object.keys(labelsOf(node))),
  );
  return !isDeepStrictEqual(before, after);
}

/** Whether an attachment is for the node's egress gateway on this network. The network need not be attachable. */
export function isEgressRequest(view: View, request: AttachmentRequest): boolean {
  return resourcesOf(view, egressKind).some(
    ({ value }) =>
      value.networkId === request.networkId && egressGatewayId(value, request.nodeId) === request.containerId,
  );
}

function needsResources(service: Service | undefined): boolean {
  const labels = service?.spec?.annotations?.labels ?? {};
  return egressOf(labels) !== undefined || affinityLabelOf(labels) !== undefined;
}

const servicesWithResources = indexOf("service", (service) => (needsResources(service) ? [""] : []));

function derive(view: View): readonly EncodedResource[] {
  const specs = view.find(servicesWithResources, "").flatMap(({ spec }) => spec ?? []);
  const gateways = specs.flatMap((spec) => {
    const egress = egressOf(spec.annotations?.labels ?? {});
    const networkId = egressNetworkOf(view, spec)?.id;
    if (egress?.kind !== "address" || networkId === undefined) return [];
    const { address } = egress;
    return { kind: egressKind.name, name: `${address}-${networkId}`, json: JSON.stringify({ address, networkId }) };
  });
  const keys = [...new Set(specs.flatMap(({ annotations }) => affinityLabelOf(annotations?.labels ?? {}) ?? []))];
  const needsNodes =
    keys.length > 0 || resourcesOf(view, floatingAddressKind).length > 0 || view.list("node").some(hasNetworkSettings);
  const nodes = needsNodes ? view.list("node") : [];
  return [
    ...gateways,
    ...nodes.map((node) => ({ kind: nodeEntryKind.name, name: node.id, json: JSON.stringify(entryOf(node, keys)) })),
  ];
}

function entryOf(node: Node, keys: readonly string[]): NodeEntry {
  const labels = Object.entries(labelsOf(node)).filter(([key]) => keys.includes(key));
  return {
    hostname: node.description?.hostname ?? "",
    address: node.status?.addr ?? "",
    isDown: node.status?.state === NodeStatus_State.DOWN,
    isDrained: node.spec?.availability === NodeSpec_Availability.DRAIN,
    supportsEdge: runsWeft(node),
    labels: Object.fromEntries(labels),
    ...networkSettingsOf(node),
  };
}

/** The engine's labels do not count, because a worker could then claim any address. */
function networkSettingsOf({ spec }: Node): Pick<NodeEntry, "publicAddresses" | "isDataPathOnly"> {
  const labels = spec?.annotations?.labels ?? {};
  const texts = readLabel(labels, publicAddressLabel)?.split(",");
  return {
    ...(texts !== undefined && { publicAddresses: texts.flatMap((text) => tryParseIp(text.trim()) ?? []) }),
    ...(isDataPathOnly({ spec }) && { isDataPathOnly: true }),
  };
}

function hasNetworkSettings(node: Node | undefined): boolean {
  return node !== undefined && Object.keys(networkSettingsOf(node)).length > 0;
}

/** The labels from `docker node update` count before those of the node's engine. */
function labelsOf({ spec, description }: Node): Readonly<Record<string, string>> {
  return { ...description?.engine?.labels, ...spec?.annotations?.labels };
}
