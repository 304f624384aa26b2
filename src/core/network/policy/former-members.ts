import { enterGroup, leaveGroup } from "../../../lib/base/groups.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import type { Identity } from "../model/owner.ts";
import { type FlowWorkload, formerMemberMs } from "./flows/model.ts";

export interface FormerMember {
  readonly networkId: string;
  readonly addresses: readonly IpAddress[];
  readonly workload: (FlowWorkload & Identity) | undefined;
  readonly leftAtMs: number;
}

const maxFormerMembers = 4096;

/** Who had an address a moment ago. A short job has ended before the kernel reports its connections. */
export class FormerMembers {
  readonly #all = new Set<FormerMember>();
  readonly #byAddress = new Map<IpAddress, Set<FormerMember>>();

  add(member: FormerMember): void {
    this.#all.add(member);
    for (const address of member.addresses) enterGroup(this.#byAddress, address, member);
    for (const oldest of this.#all) {
      if (this.#all.size <= maxFormerMembers && member.leftAtMs - oldest.leftAtMs <= formerMemberMs) break;
      this.#all.delete(oldest);
      for (const address of oldest.addresses) leaveGroup(this.#byAddress, address, oldest);
    }
  }

  /** In the order in which they left. */
  at(address: IpAddress): readonly FormerMember[] {
    return [...(this.#byAddress.get(address) ?? [])];
  }
}
