// Who calls whom, and which names a container asks for. Pure.
import type { Question } from "dns-packet";
import { overlaps, parseCidr } from "../../src/lib/base/ip.ts";
import { noAnswer } from "./facts.ts";
import { portSymbol } from "./inspected.ts";
import * as layout from "./layout.ts";
import { reverseName } from "./names.ts";
import { type Container, hasSandbox, type Network, networkOf, type Scene, workerOf } from "./scene.ts";
import { withoutPrefix } from "./symbols.ts";

const { hostAddresses, hostNumbers, outside, serverPort } = layout;
const protocols = ["tcp", "udp"] as const;

export type Caller = Container | layout.HostNumber | "switch";

export interface Probe {
  readonly key: string;
  readonly from: Caller;
  readonly protocol: "tcp" | "udp";
  readonly address: string;
  readonly port: number;
  /** The result that the manual promises, as in connectivity/model.ts. It stands in for dockerd, which needs IPVS. */
  readonly promised?: string;
}

interface Target {
  readonly symbol: string;
  readonly address: string;
  readonly owner: Container;
  readonly network: Network;
}

export function probesOf(scene: Scene): readonly Probe[] {
  const callers = scene.containers.filter(hasSandbox);
  return [
    ...callers.flatMap((from) => [...toContainers(scene, from), ...toOutside(from), ...toVirtualIps(scene, from)]),
    ...toHostPorts(scene),
    ...toMesh(scene),
  ];
}

/** A neighbour is on the network of the address that it calls. A stranger is not. */
function toContainers(scene: Scene, from: Container): readonly Probe[] {
  return targetsOf(scene, from).flatMap(({ symbol, address, owner, network }) => {
    if (owner.name === from.name) return [];
    const kind = from.networks.has(network.Name) ? "neighbour" : "stranger";
    // Its node decides what a task reaches besides its neighbours.
    if (kind === "stranger" && (from.isTask || owner.isTask)) return [];
    return both(`${kind} ${from.name} -> ${symbol}`, { from, address, port: serverPort });
  });
}

function toOutside(from: Container): readonly Probe[] {
  return ([4, 6] as const).flatMap((family) =>
    both(`outgoing ${from.name} -> outside/${family}`, { from, address: outside[family], port: serverPort }),
  );
}

/** The addresses of containers that mean the same on both sites, as seen from this container. */
function targetsOf(scene: Scene, from: Container): readonly Target[] {
  return scene.containers.filter(hasSandbox).flatMap((owner) =>
    [...owner.networks].flatMap(([name, { IPAddress, GlobalIPv6Address }]) => {
      const network = networkOf(scene, name, owner.host);
      if (network === undefined || name === "ingress") return [];
      // The engines place tasks differently, and one without networks is on its node's default bridge.
      if (network.Scope === "local" && (owner.host !== from.host || owner.isTask || from.isTask)) return [];
      if (!from.networks.has(name) && sharesSubnet(scene, network)) return [];
      const all = [
        { symbol: `${owner.name}@${name}`, address: IPAddress, owner, network },
        { symbol: `${owner.name}@${name}/6`, address: GlobalIPv6Address, owner, network },
      ];
      return all.filter(({ address }) => address !== "");
    }),
  );
}

export function sharesSubnet({ networks }: Scene, network: Network): boolean {
  const isTaken = (subnet: string) => network.subnets.some((own) => overlaps(parseCidr(own), parseCidr(subnet)));
  const isBeside = ({ Scope, host }: Network) =>
    Scope === "swarm" || network.Scope === "swarm" || host === network.host;
  return networks.some((other) => other.Name !== network.Name && isBeside(other) && other.subnets.some(isTaken));
}

/** The fixed ports are called whether or not they are published, so that one that stays open is found. */
function toHostPorts(scene: Scene): readonly Probe[] {
  const callers = scene.containers.filter((one) => hasSandbox(one) && !one.isTask);
  return hostNumbers.flatMap((host) => {
    const here = callers.filter((one) => one.host === host);
    const listed = here.flatMap(listedPorts);
    const fixed = layout.hostPorts.flatMap((port) =>
      protocols.flatMap((protocol) =>
        ([4, 6] as const).map((family) => ({ name: String(port), protocol, port, family })),
      ),
    );
    return [...fixed, ...listed.filter(({ name }) => name.startsWith("any"))].flatMap(({ name, family, ...to }) => {
      const address = hostAddresses(host)[family];
      const keyOf = (from: string, at: string) => `published ${from} -> ${at}/${family} port ${name} ${to.protocol}`;
      const isListed = listed.some(({ port, protocol }) => port === to.port && protocol === to.protocol);
      return [
        { ...to, key: keyOf("outside", `host${host}`), from: "switch" as const, address },
        { ...to, key: keyOf(`host${host}`, "loopback"), from: host, address: family === 4 ? "127.0.0.1" : "::1" },
        ...(isListed ? here : []).map((from) => ({ ...to, key: keyOf(from.name, `host${host}`), from, address })),
      ];
    });
  });
}

/** The keys of the probes that must reach a container by the ports that `inspect` lists. */
export function keysOfListedPorts(container: Container): readonly string[] {
  const { host } = container;
  return listedPorts(container)
    .filter(({ port }) => port !== 0)
    .map(({ name, family, protocol, isLocal }) => {
      const path = isLocal ? `host${host} -> loopback` : `outside -> host${host}`;
      return `published ${path}/${family} port ${name} ${protocol}`;
    });
}

function listedPorts({ name: owner, NetworkSettings }: Container) {
  return protocols.flatMap((protocol) =>
    (NetworkSettings.Ports?.[`${serverPort}/${protocol}`] ?? []).map(({ HostIp, HostPort }) => {
      const name = portSymbol(HostPort) === "any" ? `any-of-${owner}` : HostPort;
      const family = HostIp.includes(":") ? (6 as const) : (4 as const);
      return { name, protocol, port: Number(HostPort), family, isLocal: HostIp === "127.0.0.1" };
    }),
  );
}

function toVirtualIps(scene: Scene, from: Container): readonly Probe[] {
  return scene.services.flatMap(({ Spec: { Name: service }, Endpoint }) =>
    (Endpoint.VirtualIPs ?? []).flatMap(({ NetworkID, Addr = "" }) => {
      const network = scene.networks.find(({ Id }) => Id === NetworkID)?.Name ?? "ingress";
      if (network === "ingress" || !from.networks.has(network) || from.name === service) return [];
      const promised = hasTasks(scene, service) ? `${service} sees ${from.name}@${network}` : noAnswer;
      const probe = { from, address: withoutPrefix(Addr), port: serverPort, promised };
      return both(`virtual-ip ${from.name} -> ${service}@${network}`, probe);
    }),
  );
}

function toMesh(scene: Scene): readonly Probe[] {
  const published = scene.services.flatMap(({ Spec, Endpoint }) =>
    (Endpoint.Ports ?? []).map(({ Protocol, PublishedPort = 0 }) => ({
      service: Spec.Name,
      protocol: Protocol,
      port: PublishedPort,
    })),
  );
  const fixed = layout.meshPorts.flatMap((port) =>
    protocols.map((protocol) => ({ name: String(port), protocol, port })),
  );
  const dynamic = published
    .filter(({ port }) => port >= 30_000)
    .map((one) => ({ ...one, name: `any-of-${one.service}` }));
  return hostNumbers.flatMap((host) =>
    [...fixed, ...dynamic].map(({ name, protocol, port }) => {
      const service = published.find((one) => one.port === port && one.protocol === protocol)?.service;
      const isInSwarm = host === 1 || workerOf(scene.nodes) !== undefined;
      const isOpen = isInSwarm && service !== undefined && hasTasks(scene, service);
      const key = `mesh outside -> host${host} port ${name} ${protocol}`;
      const promised = isOpen ? `${service} sees outside` : noAnswer;
      return { key, from: "switch" as const, protocol, address: hostAddresses(host)[4], port, promised };
    }),
  );
}

function hasTasks({ containers }: Scene, service: string): boolean {
  return containers.some(({ name }) => name === service);
}

function both(key: string, probe: Omit<Probe, "key" | "protocol">): readonly Probe[] {
  return protocols.map((protocol) => ({ ...probe, key: `${key} ${protocol}`, protocol }));
}

/** Names are asked for whether or not they exist, so that one that stays is found. */
export function questionsOf(scene: Scene, from: Container): readonly (Question & { readonly key: string })[] {
  const services = layout.serviceNames.flatMap((name) => [name, `tasks.${name}`]);
  const names = [...layout.containerNames, ...layout.aliases, layout.linkAlias, ...services, layout.outsideName];
  const neighbours = targetsOf(scene, from).filter(({ network }) => from.networks.has(network.Name));
  const hasIpv6 = neighbours.some(({ symbol }) => symbol.endsWith("/6"));
  const types = hasIpv6 ? (["A", "AAAA"] as const) : (["A"] as const);
  return [
    ...names.flatMap((name) => types.map((type) => ({ key: `name ${from.name} asks ${name} ${type}`, name, type }))),
    ...neighbours.map(({ symbol, address }) => ({
      key: `reverse ${from.name} asks ${symbol}`,
      name: reverseName(address),
      type: "PTR" as const,
    })),
  ];
}
