// Reads how a network is built on this host: its bridges and tunnels.
import { create } from "@bufbuild/protobuf";
import { getOwn } from "../../../../lib/base/records.ts";
import {
  type NetworkLayout,
  NetworkLayout_LinkSchema,
  NetworkLayoutSchema,
} from "../../../../lib/wire/gen/node_networks_pb.ts";
import { type LinkInfo, underlayDevice } from "../../../kernel/mod.ts";
import { bridgeName } from "../../drivers/bridge/desired.ts";
import { networkObjects, overlayNamespace } from "../../drivers/overlay/desired.ts";
import { parseOverlayOptions } from "../../drivers/overlay/options.ts";
import type { DataPath } from "../../model/data-path-address.ts";
import type { Network } from "../../model/model.ts";
import { type ReadingSources, unlessMissing } from "./sources.ts";

/** The host's own links by name. They are read once for many networks. */
export type HostLinks = ReadonlyMap<string, LinkInfo>;

export function readHostLinks({ kernel }: ReadingSources): HostLinks {
  return byName(kernel.links("host"));
}

/** Undefined if nothing is built here. An overlay is only built on hosts that have an endpoint on it. */
export async function readLayout(
  sources: ReadingSources,
  network: Network,
  hostLinks: HostLinks,
): Promise<NetworkLayout | undefined> {
  const endpoints = sources.catalogue.endpointsOn(network.id);
  const addresses = endpoints.flatMap(({ ipv4 }) => ipv4?.address ?? []);
  const layout = create(NetworkLayoutSchema, { networkId: network.id, addresses });
  const { driver, options, configOnly } = network.spec;
  if (configOnly) return undefined;

  if (driver === "overlay") {
    const { dataPath } = sources.swarm();
    if (dataPath === undefined || endpoints.length === 0) return undefined;
    addOverlayLinks(layout, sources, { network, dataPath });
    await addTransport(layout, sources, { network, dataPath, hostLinks });
    const { problem } = sources.joinGateways.stateOn(network.id);
    if (problem !== undefined) layout.faults.push(`it has not fully joined the network: ${problem}`);
    return layout;
  }

  const name = driver === "bridge" ? bridgeName(network, sources.bridgeDefaults) : getOwn(options, "parent");
  if (name !== undefined) addLink(layout, name, hostLinks.get(name));
  return layout;
}

interface Overlay {
  readonly network: Network;
  readonly dataPath: DataPath;
}

function addOverlayLinks(layout: NetworkLayout, sources: ReadingSources, { network, dataPath }: Overlay): void {
  const { kernel, netnsDirectory, overlay } = sources;
  const ns = overlayNamespace(network, netnsDirectory);
  layout.namespace = ns.path;
  for (const { address } of overlay.remotePeers(network.id)) layout.addresses.push(address.address);

  const listed = unlessMissing(() => kernel.links(ns));
  if (listed === undefined) {
    layout.faults.push(`the namespace ${ns.path} is missing`);
    return;
  }
  const links = byName(listed);
  for (const object of networkObjects(network, { netnsDirectory, dataPath })) {
    if (object.kind !== "link" || (object.link.type !== "bridge" && object.link.type !== "vxlan")) continue;
    const wanted = object.link;
    const found = links.get(wanted.name);
    addLink(layout, wanted.name, found);
    if (found === undefined) continue;

    const compare = (what: string, has: number | undefined, should: number) => {
      if (has !== should) layout.faults.push(`${wanted.name} has the ${what} ${has} instead of ${should}`);
    };
    compare("MTU", found.mtuBytes, wanted.mtuBytes);
    if (wanted.type === "bridge") continue;
    compare("VXLAN ID", found.vni, wanted.vni);
    compare("port", found.tunnelPort, wanted.portHostOrder);
    if (!isPortOf(found, links.get(wanted.master ?? ""))) {
      layout.faults.push(`${wanted.name} is not a port of ${wanted.master}`);
    }
  }
}

async function addTransport(
  layout: NetworkLayout,
  sources: ReadingSources,
  { network, dataPath, hostLinks }: Overlay & { readonly hostLinks: HostLinks },
): Promise<void> {
  const { overlay } = sources;
  const hasAddress = ({ addresses }: LinkInfo) => addresses.some(({ address }) => address === dataPath.address);
  layout.hostAddress = dataPath.address;
  layout.uplink = hostLinks.values().find(hasAddress)?.name ?? "";
  layout.directHosts = [...(await overlay.direct.workingHosts(network.id))];
  if (isTunnelled(sources, { network, dataPath }, hostLinks.get(underlayDevice))) layout.encryption = "wireguard";
  if (!parseOverlayOptions(network.spec.options).encrypted) return;

  const ipsec = (await overlay.encryption()).networks.find(({ id }) => id === network.id);
  if (ipsec?.isGuarded) layout.encryption ||= "ipsec";
  else layout.faults.push("the rules that stop its unencrypted packets are missing");
  for (const { vtep, isEncrypted, reason } of ipsec?.peers ?? []) {
    if (!isEncrypted) layout.faults.push(`it cannot encrypt for ${vtep}: ${reason}`);
  }
}

/** Whether routing sends its VXLAN packets for all other hosts into WireGuard. Hosts may have kept their own addresses. */
function isTunnelled(
  { kernel, overlay }: ReadingSources,
  { network, dataPath }: Overlay,
  device: LinkInfo | undefined,
): boolean {
  const source = device?.addresses[0]?.address;
  if (device === undefined || source === undefined) return false;
  const hosts = new Set(overlay.remotePeers(network.id).map(({ vtep }) => vtep));
  return hosts.values().every((destination) => {
    const packet = {
      source: dataPath.isBehindNat ? source : dataPath.address,
      destination,
      portHostOrder: dataPath.portHostOrder,
    };
    return kernel.neighbourLink("host", packet) === device.index;
  });
}

function addLink(layout: NetworkLayout, name: string, link: LinkInfo | undefined): void {
  if (link === undefined) {
    layout.faults.push(`${name} is missing`);
    return;
  }
  const { type = "", mtuBytes: mtu, vni, tunnelPort: port } = link;
  layout.links.push(
    create(NetworkLayout_LinkSchema, { name, type, mtu, ...(vni !== undefined && { vni, port: port ?? 0 }) }),
  );
  if (!link.up) layout.faults.push(`${name} is down`);
}

export function isPortOf(link: LinkInfo, bridge: LinkInfo | undefined): boolean {
  return bridge !== undefined && link.master === bridge.index;
}

export function byName(links: readonly LinkInfo[]): ReadonlyMap<string, LinkInfo> {
  return new Map(links.map((link) => [link.name, link]));
}
