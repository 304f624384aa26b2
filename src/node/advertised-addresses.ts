import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../base/clock.ts";
import { type IpAddress, isUnspecified } from "../base/ip.ts";
import type { Member, SwarmAddresses } from "../swarm/membership.ts";
import { managersOf } from "../swarm/other-managers.ts";
import type { ObjectStore } from "../swarm/state/objects.ts";
import { followLinks, hasAddress, onHost, resolveNewAddresses } from "./addresses.ts";
import { localAddressTowards } from "./local-address.ts";
import type { SwarmOptions } from "./swarm-options.ts";

/**
 * How long to wait after a change of addresses. A host that changes its address has none for a moment, and gets the
 * routes last.
 */
const settleMs = 1000;

/** The addresses that a node advertises to other nodes. */
export interface AdvertisedAddresses {
  readonly advertiseAddress: IpAddress;
  readonly dataPathAddress: IpAddress;
}

/**
 * The addresses that a user gave, or else the one on the route to a manager.
 * @param known replaces the search for that one.
 */
export async function advertisedAddresses(
  { addresses, managers }: Pick<Member, "addresses" | "managers">,
  known?: IpAddress,
): Promise<AdvertisedAddresses> {
  const given = addresses.advertise?.address ?? known;
  const advertiseAddress = given ?? (await localAddressTowards(managers[0]?.address ?? ""));
  return { advertiseAddress, dataPathAddress: addresses.dataPath ?? advertiseAddress };
}

/** Calls `look` some time after this host's addresses may have changed, once for changes that come together. */
export function watchHost(
  { kernel, clock }: { readonly kernel: Pick<SwarmOptions["kernel"], "watchAddresses">; readonly clock: Clock },
  onChange: () => void,
): Disposable {
  let settling: Disposable | undefined;
  const watching = kernel.watchAddresses("host", () => {
    settling ??= clock.after(settleMs, () => {
      settling = undefined;
      onChange();
    });
  });
  return {
    [Symbol.dispose]() {
      watching[Symbol.dispose]();
      settling?.[Symbol.dispose]();
    },
  };
}

/**
 * The addresses with which a running node goes on; undefined if what it advertises is still right, or if there are no
 * better ones.
 */
export async function newAddresses(
  member: Member,
  { advertiseAddress, dataPathAddress }: AdvertisedAddresses,
  objects: ObjectStore | undefined,
  options: Pick<SwarmOptions, "kernel" | "log">,
): Promise<SwarmAddresses | undefined> {
  const known = hasAddress(options.kernel.links("host"), advertiseAddress) ? advertiseAddress : undefined;
  const addresses = await currentAddresses(member, objects, options);
  const now = await advertisedAddresses({ ...member, addresses }, known);
  const isSame = isDeepStrictEqual(now, { advertiseAddress, dataPathAddress });
  return isSame || isUnspecified(now.advertiseAddress) ? undefined : addresses;
}

/**
 * A member's addresses, as its host has them now. An address that came from an interface follows the interface. If a
 * manager's host has got another address, for example by DHCP, the manager moves there and notifies the other managers.
 */
export async function currentAddresses(
  member: Member,
  objects: ObjectStore | undefined,
  { kernel, log }: Pick<SwarmOptions, "kernel" | "log">,
): Promise<SwarmAddresses> {
  const links = kernel.links("host");
  const followed = followLinks(member.addresses, links);
  const { advertise } = member.addresses;
  if (advertise === undefined) return followed;
  // A former manager looks for its address anew, like every worker.
  if (objects === undefined && advertise.isFound === true) return { ...followed, advertise: undefined };
  const before = { ...followed, advertise: onHost(advertise, links) };
  // The address may lead here from outside. This host then never had it.
  if (hasAddress(links, advertise.address) || advertise.isOnHost !== true) return before;
  const now = await nextAddress(member, followed, objects);
  if (now === undefined || !hasAddress(links, now)) {
    log.warn("this host has lost the address by which the swarm knows it", { address: advertise.address });
    return before;
  }
  log.warn("this host has a new address, and announces it to the swarm", { from: advertise.address, to: now });
  const next = resolveNewAddresses({ listenAddress: "", advertiseAddress: now, dataPathAddress: "" }, followed, links);
  const isDataGiven = objects === undefined || followed.dataPathLink !== undefined;
  const dataPath = isDataGiven ? followed.dataPath : next.dataPath;
  return { ...followed, ...next, advertise: { ...advertise, ...next.advertise }, dataPath };
}

/**
 * The address that replaces one that this host has lost. The only manager of a swarm gets none, because its workers
 * look for it at the old one.
 */
async function nextAddress(
  member: Member,
  { advertise }: SwarmAddresses,
  objects: ObjectStore | undefined,
): Promise<IpAddress | undefined> {
  if (objects === undefined) return advertise?.address;
  const [other] = managersOf(objects.list("node"), member).filter(({ address }) => address !== "");
  if (other === undefined) return undefined;
  return advertise?.link === undefined ? await localAddressTowards(other.address) : advertise.address;
}
