import { stackOf } from "../../../lib/base/labels/stack.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { networksOfService } from "../../../swarm/shared/mod.ts";
import { isProxyService } from "../../http-routing/mod.ts";
import { cause } from "../host/check.ts";
import { about, type SwarmCheck, type SwarmResult } from "./check.ts";

/** Reports names that lead a service to several stacks. */
export const namesCheck: SwarmCheck = {
  name: "service-names",
  isCostly: true,
  examine: async ({ swarm }) => findAmbiguousNames(await swarm.control().services()),
};

interface Member {
  readonly name: string;
  readonly stack: string | undefined;
  readonly attachments: readonly { readonly target: string; readonly aliases: readonly string[] }[];
}

/** A service that has a name on a network. */
interface Holder {
  readonly alias: string;
  readonly networkId: string;
  readonly service: Member;
}

const maxListed = 5;

/** Pure. HTTP proxies are left out, because they find tasks without names. */
export function findAmbiguousNames(services: readonly Service[]): SwarmResult {
  const members = services.filter((service) => !isProxyService(service)).map(memberOf);
  const causes = [...Map.groupBy(members.flatMap(namesOf), ({ alias }) => alias)].flatMap(([alias, holders]) => {
    if (!spansStacks(holders)) return [];
    const byNetwork = Map.groupBy(holders, ({ networkId }) => networkId);
    const foundBy = (caller: Member) =>
      preferOwn(
        caller,
        caller.attachments.flatMap(({ target }) => byNetwork.get(target) ?? []),
      );
    const caller = members.find((one) => spansStacks(foundBy(one)));
    if (caller === undefined) return [];
    const found = [...new Set(foundBy(caller).map(({ service }) => service.name))].slice(0, maxListed);
    return about(
      alias,
      cause("WEFT107", "warning", {
        what: `The name ${alias} leads ${caller.name} to services of several stacks`,
        evidence: [`on its networks, each of these has the name: ${found.join(", ")}`],
        remedy: `call the service by its full name, such as ${found[0]}. To end this warning, rename the others or take them off the shared network`,
      }),
    );
  });
  return { seen: `the names of ${members.length} services; not those of plain containers`, causes };
}

function memberOf(service: Service): Member {
  const { name = "", labels = {} } = service.spec?.annotations ?? {};
  return { name, stack: stackOf(labels), attachments: networksOfService(service) };
}

function namesOf(service: Member): readonly Holder[] {
  return service.attachments.flatMap(({ target, aliases }) =>
    [service.name, ...aliases].map((alias) => ({ alias: alias.toLowerCase(), networkId: target, service })),
  );
}

/** The holders that the resolver chooses from (network/dns/network-names.ts). */
function preferOwn({ stack }: Member, visible: readonly Holder[]): readonly Holder[] {
  const own = visible.filter(({ service }) => stack !== undefined && service.stack === stack);
  if (own.length === 0) return visible;
  if (own.some(({ alias, service }) => service.name.toLowerCase() === `${stack?.toLowerCase()}_${alias}`)) return own;
  return visible.filter(({ networkId }) => own.some((one) => one.networkId === networkId));
}

function spansStacks(holders: readonly Holder[]): boolean {
  return holders.some(({ service }) => service.stack !== holders[0]?.service.stack);
}
