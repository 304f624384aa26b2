import { create } from "@bufbuild/protobuf";
import { messageOf } from "../../../lib/base/errors.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { prefixOf } from "../../../lib/base/labels/read.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import type { Network } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { EndpointSpec_ResolutionMode, type ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { AnnotationsSchema, UpdateConfig_UpdateOrder } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { nameOfNode } from "../../shared/node-name.ts";
import { addressClaim, reservedClaim } from "../../shared/state/claims.ts";
import {
  type FixedAddresses,
  type FixedKind,
  fixedAddressesIndex,
  parseAddressList,
} from "../../shared/state/fixed-addresses.ts";
import { isManagedLan, isOverlay } from "../../shared/state/network-facts.ts";
import type { Holder } from "../../shared/state/object-records.ts";
import type { ClaimsView } from "../../shared/state/objects.ts";
import { taskName } from "../../shared/state/tasks.ts";
import { addressOn } from "../allocator/addresses.ts";
import { isAllocated } from "../allocator/networks.ts";
import { nameOf } from "./lookups.ts";
import { invalid } from "./validation/refusals.ts";

interface Wanted extends FixedAddresses {
  readonly label: string;
  readonly network: Network;
}

/**
 * The spec with the addresses reserved by its labels `weft.ip.NETWORK` and `weft.slot-ip.NETWORK`.
 *
 * @param serviceId The service whose own addresses count as free; empty for a new one.
 * @throws {ConnectError} with the label's problem.
 */
export function withFixedAddresses(view: ClaimsView, spec: ServiceSpec, serviceId: string): ServiceSpec {
  const { annotations } = spec;
  const labels = annotations?.labels ?? {};
  const wanted = Object.entries(labels).flatMap(([label, text]) => {
    if (label.startsWith(prefixOf("weft.ip.NETWORK"))) return [parsed(view, spec, { label, text, kind: "ip" })];
    if (label.startsWith(prefixOf("weft.slot-ip.NETWORK")))
      return [parsed(view, spec, { label, text, kind: "slot-ip" })];
    return [];
  });
  if (wanted.length === 0 && (annotations?.indices ?? []).length === 0) return spec;
  checkDistinct(wanted);
  for (const one of wanted) checkAddresses(view, one, { spec, serviceId });
  const { name = "" } = annotations ?? {};
  const indices = fixedAddressesIndex(wanted);
  return { ...spec, annotations: create(AnnotationsSchema, { name, labels, indices }) };
}

function parsed(
  view: ClaimsView,
  spec: ServiceSpec,
  { label, text, kind }: { readonly label: string; readonly text: string; readonly kind: FixedKind },
): Wanted {
  const network = networkNamed(view, spec, label.slice(prefixOf(`weft.${kind}.NETWORK`).length));
  if (network === undefined) throw refusal(label, "the service is not on a swarm network of that name");
  if (isManagedLan(network) && kind === "ip") throw refusal(label, "macvlan and ipvlan networks have no virtual IPs");
  if (!isOverlay(network) && !isManagedLan(network))
    throw refusal(label, "each node assigns this network's addresses by itself");
  if (!isAllocated(network)) throw refusal(label, "the network has no subnet yet, try again");
  if (kind === "ip") checkHasVirtualIp(label, spec);
  else checkHasSlots(label, spec);
  try {
    const addresses = parseAddressList(text);
    if (kind === "ip" && addresses.length > 1) throw new SyntaxError("a service has one virtual IP on a network");
    return { label, network, networkId: network.id, kind, addresses };
  } catch (error) {
    throw refusal(label, messageOf(error));
  }
}

/** Finds a network by its name. In a stack, the name also works without the stack's name. */
function networkNamed(view: ClaimsView, spec: ServiceSpec, term: string): Network | undefined {
  const stack = spec.annotations?.labels[stackLabel] ?? "";
  const names = stack === "" ? [term] : [`${stack}_${term}`, term];
  const own = [...(spec.task?.networks ?? []), ...spec.networks].flatMap(
    ({ target }) => view.get("network", target) ?? [],
  );
  for (const name of names) {
    const found = own.find((network) => nameOf(network) === name || network.id === name);
    if (found !== undefined) return found;
  }
  return undefined;
}

function checkHasVirtualIp(label: string, { endpoint }: ServiceSpec): void {
  if (endpoint?.mode !== EndpointSpec_ResolutionMode.DNSRR) return;
  throw refusal(label, "a service with endpoint mode dnsrr has no virtual IP");
}

function checkHasSlots(label: string, { mode, update, rollback }: ServiceSpec): void {
  if (mode.case !== "replicated") throw refusal(label, "only the tasks of replicated services have numbers");
  for (const [config, noun] of [
    [update, "update"],
    [rollback, "rollback"],
  ] as const) {
    if (config?.order !== UpdateConfig_UpdateOrder.START_FIRST) continue;
    const reason = "a task gets its fixed address only after the old task has stopped";
    throw refusal(label, `${reason}, so the ${noun} order must be stop-first`);
  }
}

function checkDistinct(wanted: readonly Wanted[]): void {
  const seen = new Map<string, string>();
  for (const { label, networkId, addresses } of wanted) {
    for (const address of addresses) {
      const other = seen.get(`${networkId} ${address}`);
      if (other !== undefined) throw refusal(label, `address ${address} is also in label ${other}`);
      seen.set(`${networkId} ${address}`, label);
    }
  }
}

function checkAddresses(
  view: ClaimsView,
  wanted: Wanted,
  { spec, serviceId }: { readonly spec: ServiceSpec; readonly serviceId: string },
): void {
  const { label, network, kind, addresses } = wanted;
  const replicas = spec.mode.case === "replicated" ? Number(spec.mode.value.replicas) : 0;
  if (kind === "slot-ip" && replicas > addresses.length) {
    throw refusal(label, `${addresses.length} addresses are too few for ${replicas} replicas`);
  }
  for (const [at, address] of addresses.entries()) {
    checkIsOfNetwork(label, network, address);
    const taken = view.holdersOf(addressClaim(network.id, address));
    const reserved = view.holdersOf(reservedClaim(network.id, address));
    const other = taken.find((holder) => !isOwn(view, holder, { serviceId, kind, slot: BigInt(at + 1) }));
    const aside = reserved.find(({ id }) => id !== serviceId);
    const by = other === undefined ? undefined : `in use by ${described(view, other)}`;
    const reason = by ?? (aside === undefined ? undefined : `set aside for ${described(view, aside)}`);
    if (reason !== undefined) throw refusal(label, `address ${address} is ${reason}`);
  }
}

function checkIsOfNetwork(label: string, network: Network, address: IpAddress): void {
  if (addressOn(network, address) !== undefined) return;
  const subnets = (network.ipam?.configs ?? []).map(({ subnet }) => subnet).join(", ");
  throw refusal(
    label,
    `a container in ${subnets} cannot have the address ${address}: it is outside the subnet, or the gateway's`,
  );
}

/** Whether the service itself or the task in this slot holds the address. */
function isOwn(
  view: ClaimsView,
  { kind: holder, id }: Holder,
  of: { readonly serviceId: string; readonly kind: FixedKind; readonly slot: bigint },
): boolean {
  if (of.kind === "ip") return holder === "service" && id === of.serviceId;
  const task = holder === "task" ? view.get("task", id) : undefined;
  return task !== undefined && task.serviceId === of.serviceId && of.serviceId !== "" && task.slot === of.slot;
}

function described(view: ClaimsView, { kind, id }: Holder): string {
  if (kind === "service") return `service ${view.get("service", id)?.spec?.annotations?.name ?? id}`;
  if (kind === "node") return `node ${nameOfNode(view.get("node", id) ?? { id })}`;
  const task = view.get("task", id);
  if (task === undefined) return `${kind} ${id}`;
  return task.serviceId === "" ? "a container" : `task ${taskName(task)}`;
}

function refusal(label: string, reason: string) {
  return invalid(`label ${label}: ${reason}`);
}
