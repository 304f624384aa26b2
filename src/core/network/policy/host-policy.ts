import { createHash } from "node:crypto";
import type { Hub } from "../../../lib/base/async.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { ipv6For } from "../drivers/overlay/mod.ts";
import type { Labels } from "../labels/policy.ts";
import type { KnownRecords } from "../model/host.ts";
import type { Endpoint } from "../model/model.ts";
import type { ServiceWorkload, Workload } from "../model/owner.ts";
import type { ServiceSettings } from "../model/service-settings.ts";
import { type ClientSources, clientSources } from "./client-sources.ts";
import type { FlowEvent } from "./flows/model.ts";
import { type KeyExists, networkPolicyLabels } from "./identity.ts";
import { addressesOf, isImplicit } from "./members.ts";
import type { NetworkPolicy } from "./network-policy.ts";
import type { PolicyNetwork } from "./verdict.ts";

/** A service, or a running container, with what decides its connections. */
export interface Participant extends Workload {
  /** The networks that the user has attached it to, with its addresses there as far as they are known. */
  readonly networks: readonly (PolicyNetwork & { readonly id: string; readonly addresses?: readonly IpAddress[] })[];
}

/** Network policy on this host, for other modules. */
export interface HostPolicy {
  /** This host's running containers. A task has the identity and the rules of its service. */
  containers(): readonly (Participant & Pick<Endpoint, "containerId" | "containerName">)[];
  readonly exists: KeyExists;
  /** The addresses of this host and of the swarm's other nodes. */
  hostAddresses(): ReadonlySet<IpAddress>;
  watchHostAddresses(listener: () => void): Disposable;
  clientSources(proxyContainerId: string): ClientSources;
  /** The names by which a service or container has looked an address up, also without a policy. */
  namesOf(ownerId: string, address: IpAddress): readonly string[];
  /** See `FlowAudit.current`. */
  currentFlows(name: string, signal: AbortSignal): Promise<readonly FlowEvent[]>;
  /** Resolves when the overlays with these ids have these policy labels. `inForce` then waits for the kernel. */
  settleNetworks(rules: Readonly<Record<string, Labels>>, signal: AbortSignal): Promise<void>;
  /**
   * Resolves when the kernel enforces the rules of services with this `policyDigest`.
   * @throws if the kernel has refused them.
   */
  inForce(digest: string, signal: AbortSignal): Promise<void>;
}

/** Equal on all nodes that filter by the same services. */
export function policyDigest(workloads: Iterable<ServiceWorkload | undefined>): string {
  const lines = [...workloads].flatMap((workload) => {
    if (workload === undefined) return [];
    const { identity, meshPorts, networks } = workload;
    const ports = meshPorts.map(({ protocol, publishedPort, targetPort }) => [protocol, publishedPort, targetPort]);
    // The digests of the labels cover the rules.
    return JSON.stringify([identity.id, identity.labels, networks.map(({ id }) => id), ports]);
  });
  return createHash("sha256").update(lines.sort().join("\n")).digest("base64");
}

interface Settings {
  all(): Iterable<ServiceSettings>;
  readonly changes: Pick<Hub<unknown>, "until">;
}

export function hostPolicy(components: {
  readonly policy: NetworkPolicy;
  readonly settings: Settings;
  readonly catalogue: KnownRecords;
  readonly shared: { readonly rules: { readonly settle: HostPolicy["settleNetworks"] } };
}): HostPolicy {
  const { policy, settings, catalogue } = components;
  return {
    containers: () =>
      [...Map.groupBy(catalogue.endpoints(), ({ sandboxId }) => sandboxId).values()].flatMap((endpoints) => {
        const attached = endpoints.flatMap((endpoint) => {
          const network = catalogue.network(endpoint.networkId);
          return network === undefined || isImplicit(network) ? [] : [{ endpoint, network }];
        });
        const endpoint = attached[0]?.endpoint ?? endpoints[0];
        const workload = policy.members.workloadOf(endpoint?.owner);
        if (endpoint === undefined || workload === undefined) return [];
        const networks = attached.map(({ network: { id, spec }, endpoint: on }) => ({
          id,
          name: spec.name,
          labels: networkPolicyLabels(spec.labels),
          addresses: addressesOf(on),
        }));
        const { containerId, containerName } = endpoint;
        return [{ identity: workload.identity, labels: workload.labels, networks, containerId, containerName }];
      }),
    exists: policy.members.exists,
    clientSources: (id) =>
      clientSources(id, { networks: catalogue.networks(), members: policy.members, hosts: policy.hostAddresses() }),
    namesOf: (ownerId, address) => policy.namesOf(ownerId, address),
    currentFlows(name, signal) {
      const services = new Map(
        [...settings.all()].flatMap(({ serviceId, virtualIps }) =>
          Object.entries(virtualIps).flatMap(([id, address]) => {
            const network = catalogue.network(id);
            return [address, network && ipv6For(network, address)?.address].map((one) => [`${id} ${one}`, serviceId]);
          }),
        ),
      );
      return policy.audit.current(name, (id, address) => services.get(`${id} ${address}`), signal);
    },
    settleNetworks: (rules, signal) => components.shared.rules.settle(rules, signal),
    hostAddresses: policy.hostAddresses,
    watchHostAddresses: (listener) => policy.hostsChanged.listen(listener),
    async inForce(digest, signal) {
      const isCurrent = () => policyDigest([...settings.all()].map(({ workload }) => workload)) === digest;
      await settings.changes.until(isCurrent, signal);
      await policy.inForce();
    },
  };
}
