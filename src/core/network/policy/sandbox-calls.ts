import type { IpAddress } from "../../../lib/base/ip.ts";
import type { FlowReporter } from "./flows/reporter.ts";
import type { LearntNames } from "./learnt-names.ts";
import { idOf, isLimited, type Members } from "./members.ts";
import { matchesName, mayLookUp } from "./verdict.ts";

interface SandboxCallsDeps {
  readonly members: Members;
  readonly names: LearntNames;
  readonly reporter: FlowReporter;
  /** Resolves when the kernel has the owner's learnt addresses. Undefined if it has them already. */
  readonly learnt: (ownerId: string, change: { readonly isNew: boolean }) => Promise<void> | undefined;
}

/** Tells a sandbox's resolver what policy says about its calls and lookups. */
export class SandboxCalls {
  readonly #deps: SandboxCallsDeps;

  constructor(deps: SandboxCallsDeps) {
    this.#deps = deps;
  }

  /** Whether the sandbox's calls are filtered. */
  isFiltered(sandboxId: string): boolean {
    return this.#subjectOf(sandboxId) !== undefined;
  }

  /** Whether rules refuse some of the sandbox's calls. */
  limitsCalls(sandboxId: string): boolean {
    return isLimited(this.#subjectOf(sandboxId)?.policy, "to");
  }

  /** Whether the sandbox's calls are audited, or have rules. */
  watchesCalls(sandboxId: string): boolean {
    const policy = this.#subjectOf(sandboxId)?.policy;
    return policy !== undefined && (policy.mode === "audit" || policy.to.length > 0);
  }

  /** Whether a sandbox's query may go to other name servers. */
  mayForward(sandboxId: string, name: string): boolean {
    const subject = this.#subjectOf(sandboxId);
    if (subject === undefined || mayLookUp(subject.policy, name)) return true;
    // An audit records the names that have an answer. Search domains make many that have none.
    if (subject.policy.mode === "audit") return true;
    this.#deps.reporter.lookup(subject.identity, name, "refused");
    return false;
  }

  /**
   * Resolves when the sandbox may call the addresses that it is about to get for a name, if its rules allow that.
   * Undefined if there is nothing to wait for.
   */
  learn(sandboxId: string, name: string, addresses: readonly IpAddress[]): Promise<void> | undefined {
    const subject = this.#subjectOf(sandboxId);
    if (subject === undefined) {
      // A container can get a policy while it runs, and its programs keep the addresses that they have.
      const ownerId = idOf(this.#deps.members.ofSandbox(sandboxId)[0]?.endpoint.owner);
      if (ownerId !== undefined) this.#deps.names.add(ownerId, name, addresses);
      return undefined;
    }
    const { identity, policy } = subject;
    this.#deps.reporter.lookup(identity, name, mayLookUp(policy, name) ? "allowed" : "audited");
    const isNew = this.#deps.names.add(identity.id, name, addresses, policy.to);
    if (!policy.to.some(({ rules }) => rules.some(({ peer }) => matchesName(peer, name)))) return undefined;
    return this.#deps.learnt(identity.id, { isNew });
  }

  /** If the modes of a sandbox's networks differ, that of the network which leads outside counts. */
  #subjectOf(sandboxId: string) {
    const members = this.#deps.members.ofSandbox(sandboxId);
    const member = members.find(({ endpoint }) => endpoint.gateway !== undefined) ?? members[0];
    const policy = member && this.#deps.members.policyOf(member);
    const workload = member && this.#deps.members.workloadOf(member.endpoint.owner);
    return policy && workload && { policy, identity: workload.identity };
  }
}
