import type { Socket } from "node:net";
import { assertNever } from "../base/errors.ts";
import { type IpAddress, parseCidr } from "../base/ip.ts";
import type { HostKernel } from "../kernel/mod.ts";
import type { BlockedEgress, EdgeNetworks } from "../network/mod.ts";
import type { OpenSwarm } from "../node/mod.ts";
import { floatingAddressKind, nodeEntryKind, probeHost } from "../swarm/mod.ts";
import { hostEndpoints } from "../underlay/mod.ts";
import { followEgress } from "./egress.ts";
import { AddressControl, type AddressStatus } from "./floating/address-control.ts";
import { FloatingAddresses } from "./floating/floating-addresses.ts";
import { connectBack, connectTo, type ForwardDeps } from "./forward/forward.ts";
import { type ForwardTarget, findHere, locate } from "./forward/locate.ts";
import { nearNodesOf } from "./near-nodes.ts";
import type { GatewayOffer } from "./peers/choose-gateways.ts";
import { Gateway, type GatewayDeps } from "./peers/gateway.ts";
import { Peers, type PeersDeps } from "./peers/peers.ts";
import { decodeRequest, encodeResponse, type NodeRequest } from "./requests.ts";

/** The interface for the API. */
export interface EdgeApi {
  readonly peers: Pick<Peers, "add" | "remove" | "list">;
  readonly addresses: Pick<AddressControl, "add" | "remove" | "list">;
  /** Finds the container that `weft forward` connects to. @throws {EngineError} that says why there is none. */
  locate(term: string, signal: AbortSignal): Promise<ForwardTarget>;
  /** Opens a connection to its TCP port. The caller closes it. */
  connect(request: { readonly target: ForwardTarget; readonly port: number }, signal: AbortSignal): Promise<Socket>;
}

/** The facts for `weft doctor` that this node has without a request to another one. */
export interface EdgeReport {
  readonly addresses: readonly AddressStatus[];
  readonly blockedEgress: readonly BlockedEgress[];
  readonly failedGateways: readonly { readonly address: IpAddress; readonly error: string }[];
  readonly multicast: ReturnType<EdgeNetworks["dockerdHostsOnMulticast"]>;
  /** The node labels in services' `weft.affinity`, and whether this node has each. */
  readonly affinityLabels: readonly { readonly key: string; readonly isSet: boolean }[];
}

export interface Edge extends EdgeApi, AsyncDisposable {
  /** Handles a manager's request to this node; undefined if it is meant for another module. Both are JSON. */
  handle(request: string, signal: AbortSignal): Promise<string> | undefined;
  report(): EdgeReport;
  /** The sandboxes of peers and egress gateways, which belong to no container. */
  sandboxIds(): readonly string[];
  /** Hands this node's floating addresses to others because the host shuts down. Never rejects. */
  leave(): Promise<void>;
}

interface EdgeDeps extends Omit<GatewayDeps, "resolvers">, Pick<PeersDeps, "findNetwork" | "hostname"> {
  readonly kernel: HostKernel;
  readonly swarm: OpenSwarm;
  readonly networks: GatewayDeps["networks"] & ForwardDeps["networks"];
  readonly edgeNetworks: EdgeNetworks;
  /** Only used after the containers are recovered. */
  readonly containers: ForwardDeps["containers"];
}

/** Shorter than a manager waits for a response. */
const waitMs = 4000;

/**
 * Adopts what the previous process has left in the kernel. Call it before containers are recovered, because that
 * removes everything without an owner.
 */
export async function openEdge(deps: EdgeDeps): Promise<Edge> {
  const { swarm, edgeNetworks } = deps;
  await using stack = new AsyncDisposableStack();
  const nearNodes = () => nearNodesOf(swarm.resources.list(nodeEntryKind), swarm.info().nodeId);
  edgeNetworks.setNearNodes(nearNodes());
  stack.use(
    swarm.resources.changes.listen((kinds) => {
      if (kinds.has(nodeEntryKind.name)) edgeNetworks.setNearNodes(nearNodes());
    }),
  );
  const floating = stack.use(new FloatingAddresses({ ...deps, ports: edgeNetworks.floatingPorts, probe: probeHost }));
  await floating.start();
  stack.use(await followEgress({ ...deps, floating, gateways: edgeNetworks.egressGateways }));
  const gateway = stack.use(new Gateway({ ...deps, resolvers: edgeNetworks.resolvers }));
  await gateway.recover();
  const addresses = new AddressControl({ ...deps, floating });
  const owned = stack.move();
  return {
    peers: new Peers(deps, gateway),
    addresses,
    locate: (term, signal) => locate(deps, term, signal),
    connect: (request, signal) => connectTo(deps, request, signal),
    handle: (json, signal) => {
      const request = decodeRequest(json);
      return request && encodeResponse(handleRequest({ ...deps, gateway }, request, signal));
    },
    report: () => ({
      addresses: addresses.list(),
      blockedEgress: edgeNetworks.blockedEgress(),
      failedGateways: edgeNetworks.egressGateways.failed(),
      multicast: edgeNetworks.dockerdHostsOnMulticast(),
      affinityLabels: edgeNetworks.affinityLabels().map((key) => ({ key, isSet: nearNodes().has(key) })),
    }),
    sandboxIds: () => [...gateway.sandboxIds(), ...edgeNetworks.egressGateways.sandboxIds()],
    leave: () => floating.leave(),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

async function handleRequest(
  deps: EdgeDeps & { readonly gateway: Gateway },
  request: NodeRequest,
  signal: AbortSignal,
): Promise<unknown> {
  const { gateway, kernel, clock } = deps;
  switch (request.kind) {
    case "forward.find":
      return findHere(deps, request.term);
    case "forward.connect":
      return await connectBack(deps, request, signal);
    case "peer.offer": {
      const floating = deps.swarm.resources.list(floatingAddressKind).map(({ value }) => value.address);
      const all = hostEndpoints(kernel.links("host"), parseCidr("0.0.0.0/32"));
      return {
        publicKey: await gateway.publicKey(),
        addresses: all.filter((one) => !floating.includes(one)),
      } satisfies GatewayOffer;
    }
    case "peer.state": {
      const { id, goal } = request;
      // After a time-out the state says what is missing.
      if (goal !== undefined) await gateway.waitFor(id, goal, clock.timeout(waitMs)).catch(() => {});
      return await gateway.read(id);
    }
    default:
      return assertNever(request);
  }
}
