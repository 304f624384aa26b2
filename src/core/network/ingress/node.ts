import { type Cidr, contains } from "../../../lib/base/ip.ts";
import { isGatewayBridge } from "../drivers/bridge/gateway-bridge.ts";
import { subnetRoutes } from "../drivers/overlay/mod.ts";
import { parseOverlayOptions } from "../drivers/overlay/options.ts";
import type { Endpoint, Network } from "../model/model.ts";
import { connectsHosts, ingressSandboxId } from "../model/scope.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { ipv6Uplink } from "./ipv6-uplink.ts";
import { type MeshDeps, RoutingMesh } from "./mesh.ts";
import type { MeshSandbox } from "./mesh-sandbox.ts";
import { MeshTasks } from "./tasks.ts";

interface NodeMeshDeps extends MeshDeps {
  readonly catalogue: Catalogue;
}

/** This node's part in the mesh: it accepts connections, and runs tasks. */
export class NodeMesh implements AsyncDisposable {
  readonly tasks: MeshTasks;
  readonly #deps: NodeMeshDeps;
  readonly #mesh: RoutingMesh;
  /** The name of the ingress network. Users can create their own, under another name than `ingress`. */
  #networkName = "";

  constructor(deps: NodeMeshDeps) {
    this.#deps = deps;
    this.#mesh = new RoutingMesh(deps);
    this.tasks = new MeshTasks(deps);
  }

  /** Called when the ingress sandbox of the network is up, with the node's present address. Idempotent. */
  async open(
    network: Network,
    { path, address }: { readonly path: string; readonly address: Cidr },
    signal: AbortSignal,
  ): Promise<void> {
    const { catalogue } = this.#deps;
    const attached = catalogue.endpointsOf(ingressSandboxId).flatMap((endpoint) => {
      const itsNetwork = catalogue.network(endpoint.networkId);
      return itsNetwork === undefined ? [] : [{ endpoint, network: itsNetwork }];
    });
    const ends = attached.flatMap(({ endpoint }) => (endpoint.networkId === network.id ? (endOf(endpoint) ?? []) : []));
    const ingress = ends.find((end) => end.address === address.address);
    const uplink = endOf(attached.find((one) => isGatewayBridge(one.network))?.endpoint);
    if (ingress === undefined || uplink === undefined) return;
    const { mtuBytes } = parseOverlayOptions(network.spec.options);
    const subnets = network.pools.map(({ subnet }) => subnet);
    const former = ends.filter((end) => end !== ingress);
    const routes = subnetRoutes(network, { link: ingress.link, address }).filter(
      ({ destination }) => !former.some((end) => contains(destination, end.address)),
    );
    const sandbox: MeshSandbox = { path, ingress, former, routes, uplink, subnets, mtuBytes };
    this.#networkName = network.spec.name;
    this.tasks.setOwn(
      network.id,
      ends.map((end) => end.address),
    );
    await this.#mesh.open({ networkId: network.id, sandbox, near: this.#near() }, signal);
  }

  /** Called before the ingress sandbox is removed. Idempotent. */
  async close(network: Network, signal: AbortSignal): Promise<void> {
    await this.#mesh.close(network.id, signal);
    this.tasks.forgetNetwork(network.id);
  }

  /** Unpublishes all ports until the next `open`. This node's tasks still get the clients of other nodes. */
  closeEntry(network: Network, signal: AbortSignal): Promise<void> {
    return this.#mesh.close(network.id, signal);
  }

  /** Called when a swarm network was added or removed. */
  networksChanged(signal: AbortSignal): Promise<void> {
    return this.#mesh.setNear(this.#near(), signal);
  }

  /** The ports that this node publishes, and those that it could not publish. */
  get ports() {
    return {
      network: this.#networkName,
      /** The addresses to which the host leads connections. */
      sandbox: { 4: this.#mesh.sandbox?.uplink.address, 6: ipv6Uplink.sandbox.address },
      published: this.#mesh.published(),
      refused: this.#mesh.refused(),
    };
  }

  /** The mesh's own interfaces on the host. */
  get links(): readonly string[] {
    return this.#mesh.hasIpv6 ? [ipv6Uplink.host.link] : [];
  }

  get isOpen(): boolean {
    return this.#mesh.sandbox !== undefined;
  }

  /** Resolves when every change seen so far is in the kernel. */
  async settle(): Promise<void> {
    await this.#mesh.settle();
    await this.tasks.settle();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#mesh[Symbol.asyncDispose]();
    await this.tasks[Symbol.asyncDispose]();
  }

  /**
   * The subnets of this node's networks. A client with an address from them could be confused with another machine at
   * the task.
   */
  #near(): readonly Cidr[] {
    return this.#deps.catalogue
      .networks()
      .filter((network) => connectsHosts(network) || isGatewayBridge(network))
      .flatMap(({ pools }) => pools.map(({ subnet }) => subnet));
  }
}

function endOf(endpoint: Endpoint | undefined): MeshSandbox["ingress"] | undefined {
  const address = endpoint?.ipv4?.address;
  return endpoint === undefined || address === undefined ? undefined : { link: endpoint.interfaceName, address };
}
