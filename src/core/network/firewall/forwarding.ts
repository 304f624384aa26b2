import { mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Hub } from "../../../lib/base/async.ts";
import { writeFileAtomicSync } from "../../../lib/base/atomic-file.ts";
import type { IpFamily } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { isMissing, unless } from "../../../lib/base/missing.ts";
import { field, parseStored, schemaOf } from "../../../lib/base/stored-json.ts";
import {
  addMark,
  baseChain,
  hex,
  type Kernel,
  type KernelObject,
  marks,
  nftLines,
  nftTables,
} from "../../kernel/mod.ts";
import { quoted } from "./host-table.ts";
import { nftKeywords } from "./nft-keywords.ts";

/** The state of the host's interfaces before weftd switched forwarding on. */
interface BeforeForwarding {
  readonly links: readonly string[];
  /** Interfaces that already forwarded. */
  readonly forwarding: readonly string[];
}

interface ForwardingOptions {
  readonly kernel: Pick<Kernel, "reconcile">;
  readonly execRoot: string;
  readonly log: Log;
  /** Whether weftd may switch forwarding on (`--ip-forward`). */
  readonly isOurs: boolean;
  /** Whether the host may route for everybody (`--ip-forward-no-drop`). */
  readonly isOpen: boolean;
  /** Reads the host's settings. Tests give their own. */
  readonly readState?: (family: IpFamily) => ForwardingState;
}

/** `isOn` says whether forwarding was already on. */
export interface ForwardingState extends BeforeForwarding {
  readonly isOn: boolean;
}

/**
 * Switches IP forwarding on for containers. If the host did not forward before, a table drops everything else, so
 * that it does not become a router for its neighbours. A host that forwards already is left alone. The first state is
 * stored until the next boot, because the setting does not say who changed it.
 */
export class HostForwarding {
  /** Emits when a family has been added to `closed`. */
  readonly closings = new Hub<void>();
  readonly #options: ForwardingOptions;
  readonly #done = new Map<IpFamily, Promise<void>>();
  readonly #closed = new Set<IpFamily>();

  constructor(options: ForwardingOptions) {
    this.#options = options;
  }

  /** Families in which the host forwards only for containers. */
  get closed(): readonly IpFamily[] {
    return [...this.#closed];
  }

  /**
   * Makes sure that the host forwards for containers. Idempotent; the work is done once. The host goes on accepting
   * router advertisements (kernel/sysctl/ipv6-forwarding.ts).
   */
  async ensure(family: IpFamily, signal: AbortSignal): Promise<void> {
    if (!this.#options.isOurs) return;
    const done = this.#done.getOrInsertComputed(family, () => this.#switchOn(family, signal));
    try {
      await done;
    } catch (error) {
      this.#done.delete(family);
      throw error;
    }
  }

  /** @returns whether the host forwards IPv6, which it may not if that is left to the administrator. */
  async ensureIpv6(signal: AbortSignal): Promise<boolean> {
    const { isOurs, readState = readForwardingState } = this.#options;
    await this.ensure(6, signal);
    return isOurs || readState(6).isOn;
  }

  /** Keeps the host closed if an earlier process has switched IPv6 forwarding on, even if nothing needs it any more. */
  async resume(signal: AbortSignal): Promise<void> {
    const { execRoot, readState = readForwardingState } = this.#options;
    if (recall(recordPath(execRoot, 6)) !== undefined && readState(6).isOn) await this.ensure(6, signal);
  }

  async #switchOn(family: IpFamily, signal: AbortSignal): Promise<void> {
    const { kernel, isOpen, log, readState = readForwardingState } = this.#options;
    const path = recordPath(this.#options.execRoot, family);
    const { isOn, links, forwarding } = readState(family);
    const state = { links, forwarding };
    const before = isOn ? recall(path) : state;
    if (!isOn) remember(path, state);
    const tables = before === undefined || isOpen ? [] : [closedTable(family, before)];
    // The table comes first, so that the host is never open.
    await kernel.reconcile(`forwarding/${family}`, tables, signal);
    if (tables.length > 0) {
      this.#closed.add(family);
      this.closings.emit();
    }
    if (!isOn) log.info("enabled IP forwarding", { family, forEverybody: isOpen });
    const key = family === 4 ? "net.ipv4.ip_forward" : "net.ipv6.conf.all.forwarding";
    await kernel.reconcile(
      `forwarding/${family}`,
      [...tables, { kind: "sysctl", ns: "host", key, value: "1" }],
      signal,
    );
  }
}

/**
 * The table that drops all other forwarded traffic. It runs right after our own table, whose mark identifies
 * containers' traffic. Bridges and veth pairs that appear later are allowed, because libvirt, Podman and others need
 * forwarding and have their own rules. VPNs that appear later are not. With br_netfilter, frames between the ports of
 * any bridge pass this hook too, although they need no forwarding.
 */
function closedTable(family: IpFamily, before: BeforeForwarding): KernelObject {
  const allowed = hex(marks.forward.value | marks.bypass.value);
  const list = (links: readonly string[]) => `{ ${links.map(quoted).join(", ")} }`;
  const names = ["lo", ...before.links.filter((name) => name !== "lo")];
  const links = list(names);
  const sameLink = names.map((name) => `${quoted(name)} . ${quoted(name)}`).join(", ");
  const rules = baseChain(nftTables.closed, "forward", [
    `meta mark & ${allowed} != 0 accept`,
    "ct state established,related accept",
    "ct status dnat accept",
    before.forwarding.length > 0 && `iifname ${list(before.forwarding)} accept`,
    `iifname != ${links} meta iifkind { "bridge", "veth" } accept`,
    `oifname != ${links} meta oifkind { "bridge", "veth" } accept`,
    `meta iifkind "bridge" iifname . oifname { ${sameLink} } accept`,
    `meta protocol @deferred ${addMark("meta", marks.closed)} accept`,
    "drop",
  ]);
  const body = nftLines(["set deferred { type ether_type; }", rules]);
  return {
    kind: "nft-table",
    ns: "host",
    table: { family: family === 4 ? "ip" : "ip6", name: nftTables.closed.name, body },
  };
}

/** Leaves the drops of that table to our rule at the end of iptables' FORWARD, so that the operator's come first. */
export function deferredClosing(family: IpFamily): KernelObject {
  const { ip } = nftKeywords(family);
  return {
    kind: "nft-element",
    ns: "host",
    element: { family: ip, table: nftTables.closed.name, set: "deferred", key: ip },
  };
}

/**
 * Switches forwarding off again where weftd has switched it on, once our links are gone. It stays on if others have
 * come in the meantime who may need it.
 */
export function restoreForwarding(execRoot: string): void {
  for (const family of [4, 6] as const) {
    const before = recall(recordPath(execRoot, family));
    if (before === undefined || readForwardingState(family).links.some((name) => !before.links.includes(name)))
      continue;
    const directory = `/proc/sys/net/ipv${family}/conf`;
    writeFileSync(`${directory}/all/forwarding`, "0");
    for (const name of before.forwarding) writeFileSync(`${directory}/${name}/forwarding`, "1");
  }
}

function recordPath(execRoot: string, family: IpFamily): string {
  return join(execRoot, `forwarding-${family}.json`);
}

/** Reads the settings of the namespace in which weftd lives. */
function readForwardingState(family: IpFamily): ForwardingState {
  const directory = `/proc/sys/net/ipv${family}/conf`;
  const read = (name: string, setting: string) => {
    try {
      return readFileSync(`${directory}/${name}/${setting}`, "utf8").trim();
    } catch (error) {
      if (!isMissing(error)) throw error;
      // The interface has just gone, or the kernel lacks the protocol.
      return "0";
    }
  };
  const isOn = (name: string) => read(name, "forwarding") !== "0";
  const links = list(directory).filter((name) => name !== "all" && name !== "default" && !/["\\*]/.test(name));
  if (family === 4) return { isOn: isOn("all"), links, forwarding: links.filter(isOn) };
  // For IPv6, only the setting for all interfaces lets packets through.
  return { isOn: isOn("all"), links, forwarding: [] };
}

function list(directory: string): readonly string[] {
  return unless(isMissing, () => readdirSync(directory)) ?? [];
}

/** Identifies one boot and network namespace, because the kernel's settings last exactly as long. */
function life(): string {
  return `${readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()} ${readlinkSync("/proc/self/ns/net")}`;
}

function remember(path: string, before: BeforeForwarding): void {
  mkdirSync(join(path, ".."), { recursive: true });
  writeFileAtomicSync(path, JSON.stringify({ life: life(), ...before }), { flush: false });
}

const storedSchema = schemaOf<BeforeForwarding & { readonly life: string }>({
  links: field.strings,
  forwarding: field.strings,
  life: field.string,
});

/** Reads the stored state; undefined if weftd did not switch forwarding on. */
function recall(path: string): BeforeForwarding | undefined {
  try {
    const found = parseStored(storedSchema, readFileSync(path, "utf8"), path);
    return found.life === life() ? found : undefined;
  } catch (error) {
    if (!isMissing(error) && !(error instanceof SyntaxError)) throw error;
    return undefined;
  }
}
