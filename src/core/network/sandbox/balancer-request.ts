import type { Cidr } from "../../../lib/base/ip.ts";
import { bareSandbox, type Network, plainEndpoint, type SandboxRequest } from "../model/model.ts";
import { ingressSandboxId } from "../model/scope.ts";

/** The sandbox with this node's own endpoint on a swarm network. */
export function balancerRequest(network: Network, addresses: readonly Cidr[]): SandboxRequest {
  const { ingress, name } = network.spec;
  const containerId = ingress ? ingressSandboxId : `lb-${name}`;
  return {
    ...bareSandbox({ id: containerId, name: containerId, networks: [] }),
    sandboxId: ingress ? ingressSandboxId : `lb_${network.id.slice(0, 9)}`,
    endpoints: addresses.map(({ address }) => ({ ...plainEndpoint(network.id), ipv4: address })),
  };
}

/** Whether the sandbox is this node's own on a swarm network. */
export function isBalancer(sandboxId: string): boolean {
  return sandboxId === ingressSandboxId || sandboxId.startsWith("lb_");
}
