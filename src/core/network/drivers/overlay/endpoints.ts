import { runAll } from "../../../../lib/base/errors.ts";
import { formatCidr } from "../../../../lib/base/ip.ts";
import type { Log } from "../../../../lib/base/log.ts";
import type { Kernel, KernelObject } from "../../../kernel/mod.ts";
import type { Endpoint, Network } from "../../model/model.ts";
import { requestedSysctls } from "../bridge/desired.ts";
import { endpointObjects } from "./desired.ts";
import { isSameLayout, subnetFor, subnetsOf } from "./subnets.ts";

interface OverlayEndpointsDeps {
  readonly kernel: Kernel;
  readonly netnsDirectory: string;
  readonly log: Log;
}

/** An endpoint with its objects for one form of its network. */
interface Planned {
  readonly network: Network;
  readonly endpoint: Endpoint;
  readonly namespacePath: string;
  readonly objects: readonly KernelObject[];
}

/** The interfaces, addresses and routes of this host's endpoints on overlays. Callers hold the network's lock. */
export class OverlayEndpoints {
  readonly #deps: OverlayEndpointsDeps;
  /** The endpoints as the kernel has them, by their ids. */
  readonly #applied = new Map<string, Planned>();

  constructor(deps: OverlayEndpointsDeps) {
    this.#deps = deps;
  }

  /** @throws {EngineError} `invalid` if its address is in none of the network's subnets. */
  plan(network: Network, endpoint: Endpoint, namespacePath: string): Planned {
    const objects = endpointObjects(network, endpoint, namespacePath, this.#deps.netnsDirectory);
    return { network, endpoint, namespacePath, objects };
  }

  async ensure(planned: Planned, signal: AbortSignal): Promise<void> {
    const { endpoint, objects } = planned;
    // The kernel's layer removes only what a unit has claimed in this process.
    const inherited = this.#applied.has(endpoint.id) ? [] : this.#formerRoutes(planned);
    if (inherited.length > 0) await this.#reconcile({ ...planned, objects: [...objects, ...inherited] }, signal);
    await this.#reconcile(planned, signal);
    this.#applied.set(endpoint.id, planned);
  }

  /** Gives the network's endpoints its present routes and MTU. One that fails does not hold up the others. */
  follow(network: Network, signal: AbortSignal): Promise<void> {
    const subnets = subnetsOf(network);
    const steps = [...this.#applied.values()]
      .filter((applied) => applied.network.id === network.id && !isSameLayout(applied.network, network))
      // The manager has taken the others' addresses back, so they are about to leave.
      .filter(({ endpoint: { ipv4 } }) => ipv4 !== undefined && subnetFor(subnets, ipv4) !== undefined)
      .map(({ endpoint, namespacePath }) => {
        return () => this.ensure(this.plan(network, endpoint, namespacePath), signal);
      });
    return runAll(`change the containers on network ${network.spec.name}`, steps);
  }

  async remove({ id }: Endpoint, signal: AbortSignal): Promise<void> {
    this.#applied.delete(id);
    await this.#deps.kernel.reconcile(unitOf(id), [], signal);
  }

  /** The routes to removed subnets that a container has from before this process. */
  #formerRoutes({ network, endpoint, namespacePath }: Planned): readonly KernelObject[] {
    if (network.formerSubnets === undefined) return [];
    const ns = { path: namespacePath };
    const former = new Set(network.formerSubnets.map(formatCidr));
    const link = endpoint.interfaceName;
    return this.#deps.kernel
      .routes(ns)
      .filter((route) => route.link === link && former.has(formatCidr(route.destination)))
      .map(({ destination, gateway }) => ({
        kind: "route",
        ns,
        route: { destination, link, ...(gateway && { gateway }) },
      }));
  }

  /**
   * Releases up to 0.6 ignored the kernel settings in an endpoint's options. A running container does not lose its network
   * because the kernel refuses one of them.
   */
  async #reconcile({ endpoint, namespacePath, objects }: Planned, signal: AbortSignal): Promise<void> {
    const { kernel, log } = this.#deps;
    const ns = { path: namespacePath };
    const unit = unitOf(endpoint.id);
    const sysctls = requestedSysctls(endpoint, ns);
    const mayOmit = sysctls.length > 0 && kernel.linkIndex(ns, endpoint.interfaceName) !== undefined;
    try {
      await kernel.reconcile(unit, [...objects, ...sysctls], signal);
    } catch (error) {
      if (!mayOmit) throw error;
      await kernel.reconcile(unit, objects, signal);
      log.warn("a running container's kernel settings are left out", { container: endpoint.containerName, error });
    }
  }
}

function unitOf(endpointId: string): string {
  return `endpoint/${endpointId}`;
}
