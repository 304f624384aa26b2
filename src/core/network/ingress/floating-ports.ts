import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../lib/base/clock.ts";
import { familyOf, type IpAddress, type IpFamily, isUnspecified } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import {
  baseChain,
  chain,
  inGroups,
  type Kernel,
  type KernelObject,
  nftLines,
  nftTables,
  type Part,
  partOf,
} from "../../kernel/mod.ts";
import { hostElement, joined } from "../firewall/host-table.ts";
import { nftKeywords } from "../firewall/nft-keywords.ts";
import { blockOf, firstInBlock, portsPerBlock } from "../model/port-blocks.ts";
import type { ServiceSettings } from "../model/service-settings.ts";
import type { HostPorts } from "../portmapping/host-ports.ts";
import type { HostPortNumber } from "../portmapping/reservations.ts";
import type { SettingsTable } from "../services/settings-table.ts";

interface FloatingPortsDeps {
  readonly kernel: Pick<Kernel, "reconcile">;
  readonly hostPorts: Pick<HostPorts, "changes" | "bindingsOn">;
  readonly settings: Pick<SettingsTable, "all" | "changes">;
  readonly hasIpv6: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

type Exclusive = NonNullable<ServiceSettings["exclusive"]>;

const tableName = nftTables.floating.name;
const unit = "floating/ports";

/**
 * Decides what answers at floating addresses: only published ports, and those of a service with `weft.address` nowhere
 * else. Hosts of a swarm without floating addresses have no table for this.
 */
export class FloatingPorts implements AsyncDisposable {
  readonly #deps: FloatingPortsDeps;
  readonly #loop: KeyedLoop<string>;
  readonly #listening = new DisposableStack();
  #addresses: readonly IpAddress[] = [];
  /** The elements for each block of the host's ports. */
  readonly #blocks = new Map<string, Part>();
  /** One port of each block that has changed since. */
  readonly #changed = new Map<string, HostPortNumber>();
  #exclusive: { readonly services: readonly Exclusive[]; readonly part: Part } | undefined;

  constructor(deps: FloatingPortsDeps) {
    this.#deps = deps;
    this.#loop = new KeyedLoop({
      clock: deps.clock,
      apply: (_unit, signal) => deps.kernel.reconcile(unit, this.#objects(), signal),
      onRefused: (_unit, error) =>
        deps.log.error("cannot filter the ports of floating addresses, trying again", { error }),
      keysPerTurn: 1,
    });
    const onChange = () => {
      if (this.#addresses.length > 0) this.#loop.mark([unit]);
    };
    const onPortChange = (port: HostPortNumber) => {
      this.#changed.set(blockOf(port.protocol, port.hostPort), port);
      onChange();
    };
    this.#listening.use(deps.hostPorts.changes.listen(onPortChange));
    this.#listening.use(deps.settings.changes.listen(onChange));
  }

  /** Sets all floating addresses of the swarm. */
  setAddresses(addresses: readonly IpAddress[]): void {
    if (addresses.join() === this.#addresses.join()) return;
    this.#addresses = addresses;
    this.#loop.mark([unit]);
  }

  /** Resolves when the filter is in force, so that this host may take an address. @throws the kernel's refusal. */
  inForce(): Promise<void> {
    return this.#loop.ready(unit);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listening.dispose();
    await this.#loop.stop();
  }

  #objects(): readonly KernelObject[] {
    if (this.#addresses.length === 0) return [];

    for (const [name, port] of this.#changed) this.#blocks.set(name, partOf(this.#publishedInBlockOf(port)));
    this.#changed.clear();

    const services = [...this.#deps.settings.all()].flatMap(({ exclusive }) => exclusive ?? []);
    if (this.#exclusive === undefined || !isDeepStrictEqual(this.#exclusive.services, services)) {
      this.#exclusive = { services, part: partOf(exclusiveElements(services, this.#families)) };
    }

    const addresses = this.#addresses.filter((address) => this.#families.includes(familyOf(address)));
    return [
      ...this.#families.map(floatingTable),
      ...addresses.map((address) => floatingElement(familyOf(address), "floating", address)),
      ...inGroups(unit, new Map([...this.#blocks, ["exclusive", this.#exclusive.part]])),
    ];
  }

  get #families(): readonly IpFamily[] {
    return this.#deps.hasIpv6 ? [4, 6] : [4];
  }

  #publishedInBlockOf({ protocol, hostPort }: HostPortNumber): readonly KernelObject[] {
    const numbers = Array.from({ length: portsPerBlock }, (_, index) => firstInBlock(hostPort) + index);
    return numbers.flatMap((number) => {
      const bindings = this.#deps.hostPorts.bindingsOn({ protocol, hostPort: number });
      const wildcards = bindings.map(({ hostAddress }) => hostAddress).filter(isUnspecified);
      const families = this.#families.filter((family) => wildcards.map(familyOf).includes(family));
      return families.map((family) => floatingElement(family, "published", joined(protocol, number)));
    });
  }
}

/** The elements for the ports of services with `weft.address`. */
function exclusiveElements(services: readonly Exclusive[], families: readonly IpFamily[]): readonly KernelObject[] {
  const addressesByPort = new Map<string, ReadonlySet<IpAddress>>();
  for (const { ports, addresses } of services) {
    for (const { protocol, publishedPort } of ports) {
      const port = joined(protocol, publishedPort);
      addressesByPort.set(port, new Set([...(addressesByPort.get(port) ?? []), ...addresses]));
    }
  }

  return [...addressesByPort].flatMap(([port, addresses]) => {
    const allowed = [...addresses].filter((address) => families.includes(familyOf(address)));
    return [
      hostElement(4, "exclusive", port),
      ...families.map((family) => floatingElement(family, "exclusive", port)),
      ...allowed.map((address) => floatingElement(familyOf(address), "allowed", joined(address, port))),
    ];
  });
}

function floatingElement(family: IpFamily, set: string, key: string): KernelObject {
  return { kind: "nft-element", ns: "host", element: { family: nftKeywords(family).ip, table: tableName, set, key } };
}

function floatingTable(family: IpFamily): KernelObject {
  const table = { family: nftKeywords(family).ip, name: tableName, body: tableBody(family), isGuard: true };
  return { kind: "nft-table", ns: "host", table };
}

/**
 * Most published ports are translated before `input`; `published` is for those that weftd relays. Other nodes learn
 * from the reset that the address is alive. `forward` ends connections that the next holder has passed back to this
 * host, and that it does not know either.
 */
function tableBody(family: IpFamily): string {
  const { ip, address } = nftKeywords(family);
  return nftLines([
    `set floating { type ${address}; }`,
    "set published { type inet_proto . inet_service; }",
    "set exclusive { type inet_proto . inet_service; }",
    `set allowed { type ${address} . inet_proto . inet_service; }`,
    baseChain(nftTables.floating, "prerouting", [
      `ct state new meta l4proto . th dport @exclusive iifname != "lo" fib daddr type local ${ip} daddr . meta l4proto . th dport != @allowed goto refuse`,
    ]),
    baseChain(nftTables.floating, "input", [
      `${ip} daddr != @floating accept`,
      "ct direction reply accept",
      `meta l4proto ${family === 4 ? "icmp" : "ipv6-icmp"} accept`,
      "meta l4proto . th dport @published accept",
      "goto refuse",
    ]),
    baseChain(nftTables.floating, "forward", [
      `ct state new,invalid tcp flags & syn == 0 ${ip} daddr @floating goto refuse`,
    ]),
    chain("refuse", ["meta l4proto tcp reject with tcp reset", "reject"]),
  ]);
}
