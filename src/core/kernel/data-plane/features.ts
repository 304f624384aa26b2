// Finds out what rules may contain on this host. Each feature is tried, because distributions backport and restrict.
import { EngineError } from "../../../lib/base/errors.ts";
import { isFeatureDisabled } from "../disabled-features.ts";
import type { Kernel } from "../kernel.ts";
import { chain } from "./rules.ts";

type Checker = Pick<Kernel, "tableError">;

/** A feature is missing if `body` is refused with these words. Other errors may pass, so they decide nothing. */
function probe(body: string, refusal: string): (kernel: Checker) => boolean {
  const known = new WeakMap<Checker, boolean>();
  const table = { family: "ip", name: "weft-probe", body } as const;
  return (kernel) => known.getOrInsertComputed(kernel, () => kernel.tableError(table)?.includes(refusal) !== true);
}

const acceptsHeaderWrites = probe(chain("probe", ["udp dport set 1"]), "not permitted");

/** Whether rules may write addresses and ports without NAT. Linux forbids it in user namespaces since 2026. */
export function canWriteHeaders(kernel: Checker): boolean {
  return !isFeatureDisabled("header-writes") && acceptsHeaderWrites(kernel);
}

/** The result of `canWriteHeaders`, for planners. */
export interface HeaderWrites {
  readonly writesHeaders: boolean;
}

/** The reason for users why something that needs `canWriteHeaders` is refused. */
export const headerWritesForbidden =
  "the kernel does not let nftables rewrite packet headers in a user namespace, such as an unprivileged LXC container";

/** @throws {EngineError} `unsupported`, with what this host `cannot` do, unless `canWriteHeaders`. */
export function requireHeaderWrites(kernel: Checker, cannot: string): void {
  if (!canWriteHeaders(kernel))
    throw new EngineError("unsupported", `this host cannot ${cannot}: ${headerWritesForbidden}`);
}

/** Whether connection tracking has zones (CONFIG_NF_CONNTRACK_ZONES). */
export const hasConntrackZones = probe(chain("probe", ["ct original zone set 1"]), "not supported");

const hasSocketLookup = probe(chain("probe", ["socket transparent 0"]), "No such file");

/** Whether rules can try at which address a server listens (CONFIG_NFT_SOCKET). */
export function canFindListeners(kernel: Checker): boolean {
  return canWriteHeaders(kernel) && hasSocketLookup(kernel);
}
