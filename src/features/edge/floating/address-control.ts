import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { type IpAddress, tryParseIp } from "../../../lib/base/ip.ts";
import type { Swarm } from "../../../swarm/shared/mod.ts";
import { unsupportedNodesWarning } from "../../../swarm/shared/mod.ts";
import { programTimeoutMs } from "../operator-program.ts";
import { type FloatingAddress, floatingAddressKind } from "../resources/floating-address.ts";
import { hasAddress, holderOf, isOwnAddressProblem } from "./election.ts";
import type { FloatingAddresses } from "./floating-addresses.ts";

/** A floating address as this node sees it. Nodes are given by their host names. */
export interface AddressStatus extends FloatingAddress {
  /** Null if no node holds it, or one is still running its program. */
  readonly holder: string | null;
  /** The passive nodes, which would take it over. The field has its name in the API. */
  readonly standby: readonly string[];
  readonly unable: readonly { readonly node: string; readonly reason: string }[];
}

export interface AddedAddress extends AddressStatus {
  readonly warnings: readonly string[];
}

export interface AddressRequest {
  readonly address: string;
  readonly link?: string | undefined;
  readonly program?: string | undefined;
}

interface AddressControlDeps {
  readonly swarm: Pick<Swarm, "control" | "nodes">;
  readonly floating: Pick<FloatingAddresses, "addresses" | "nodes" | "claimsOn" | "until">;
  readonly clock: Clock;
}

const electionTimeoutMs = 15_000;

/** The swarm's floating addresses as users see and change them. */
export class AddressControl {
  readonly #deps: AddressControlDeps;

  constructor(deps: AddressControlDeps) {
    this.#deps = deps;
  }

  /** Resolves when a node holds the address. If none can, it is removed again. */
  async add(request: AddressRequest, signal: AbortSignal): Promise<AddedAddress> {
    const { swarm, floating, clock } = this.#deps;
    const spec = { ...request, address: parseAddress(request.address) };
    const { address } = spec;
    await swarm.control().putResource(floatingAddressKind.name, address, JSON.stringify(spec));
    const isSettled = () => {
      const status = this.#statusOf(spec);
      const { holder, standby } = status;
      const claims = floating.claimsOn(address);
      const expected = [...floating.nodes].filter(([, node]) => node.supportsEdge && !node.isDown);
      const haveAllAnswered =
        expected.length > 0 && expected.every(([id]) => claims.some(({ nodeId }) => nodeId === id));
      const isHopeless = standby.length === 0 && !claims.some(hasAddress);
      return hasOwner(status) || (haveAllAnswered && (holder !== null || isHopeless));
    };
    const timeout = clock.timeout(electionTimeoutMs + (spec.program === undefined ? 0 : programTimeoutMs));
    // After the time-out the status says what is missing.
    await floating.until(isSettled, AbortSignal.any([signal, timeout])).catch(() => signal.throwIfAborted());
    const status = this.#statusOf(spec);
    if (status.holder === null || hasOwner(status)) {
      await this.remove(address);
      throw new EngineError("conflict", refusalOf(status));
    }
    const warning = unsupportedNodesWarning(await swarm.nodes(), "the address never moves there");
    return { ...status, warnings: warning === undefined ? [] : [warning] };
  }

  /** Resolves when no node within reach holds the address. */
  async remove(text: string): Promise<void> {
    const { swarm, floating, clock } = this.#deps;
    const address = parseAddress(text);
    await swarm.control().removeResource(floatingAddressKind.name, address);
    // The others get the same message at the same time. A node without a manager follows when it has one again.
    await floating
      .until(() => floating.claimsOn(address).length === 0, clock.timeout(electionTimeoutMs))
      .catch(() => {});
  }

  list(): readonly AddressStatus[] {
    return this.#deps.floating.addresses.map((spec) => this.#statusOf(spec));
  }

  #statusOf(spec: FloatingAddress): AddressStatus {
    const { floating } = this.#deps;
    const nameOf = (nodeId: string) => floating.nodes.get(nodeId)?.hostname ?? nodeId;
    const claims = [...new Map(floating.claimsOn(spec.address).map((claim) => [claim.nodeId, claim])).values()];
    claims.sort((a, b) => nameOf(a.nodeId).localeCompare(nameOf(b.nodeId)));
    const holder = holderOf(claims.filter(({ state }) => state !== "taking"));
    return {
      ...spec,
      holder: holder === undefined ? null : nameOf(holder.nodeId),
      standby: claims
        .filter(({ state, problem }) => state === "ready" && problem === "")
        .map(({ nodeId }) => nameOf(nodeId)),
      unable: claims
        .filter(({ problem }) => problem !== "")
        .map(({ nodeId, problem }) => ({ node: nameOf(nodeId), reason: problem })),
    };
  }
}

function hasOwner({ unable }: AddressStatus): boolean {
  return unable.some(({ reason }) => isOwnAddressProblem(reason));
}

function refusalOf(status: AddressStatus): string {
  const { address, unable } = status;
  const reasons = unable.slice(0, 10).map(({ node, reason }) => `${node}: ${reason}`);
  const refusal = `no node can hold ${address}, so it was not added${reasons.length === 0 ? "" : ` (${reasons.join("; ")})`}`;
  if (!hasOwner(status)) return refusal;
  const remedy = `take it out of their network settings (netplan, /etc/network/interfaces or NetworkManager) and run: ip address flush to ${address}`;
  return `${refusal}. Weft itself puts a floating address on its holder. If it is meant to move, go to the nodes that have it, ${remedy}`;
}

function parseAddress(text: string): IpAddress {
  const address = tryParseIp(text);
  if (address !== undefined) return address;
  throw new EngineError(
    "invalid",
    `${JSON.stringify(text)} is not an IP address: expected one such as 192.0.2.50, without a prefix length`,
  );
}
