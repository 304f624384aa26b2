import type { Clock } from "../../lib/base/clock.ts";
import { crashPoint } from "../../lib/base/crash-point.ts";
import { messageOf } from "../../lib/base/errors.ts";
import type { Cidr } from "../../lib/base/ip.ts";
import type { Log } from "../../lib/base/log.ts";
import type { CertificateStore } from "../shared/ca/certificate-store.ts";
import { verifyChain } from "../shared/ca/chain.ts";
import { etcdOf, gatewaySubnetsOf } from "../shared/host-options.ts";
import type { Joiner, Member } from "../shared/membership.ts";
import type { ManagerSupport } from "../shared/state/manager-support.ts";
import { atTunnel } from "./addresses.ts";
import { advertisedAddresses } from "./advertised-addresses.ts";
import { type Enrolled, enrol, isFinalRefusal } from "./agent/enrolment.ts";
import { refuseToManage } from "./agent/foreign-managers.ts";
import type { LocalMembership } from "./local-membership.ts";
import { loadEncryptionModules } from "./node-runtime.ts";
import { asManager, becomeManager, isForeignSwarm, managerSupport } from "./roles.ts";
import type { SwarmOptions } from "./swarm-options.ts";

const rejoinMs = 5000;

export type JoinAttempts = "once" | "until it works";

/** Makes this node a member. Settles when its first session is registered. A refused join leaves nothing behind. */
export async function runJoin(
  membership: LocalMembership,
  joiner: Joiner,
  tries: JoinAttempts,
  signal: AbortSignal,
): Promise<void> {
  const { options, runtime, underlay, own } = membership;
  const { remoteAddresses } = joiner;
  const { certificates } = runtime;
  const ability = managerSupport(etcdOf(options).programs);
  const managers = remoteAddresses.map((address) => ({ nodeId: "", address }));
  let preparing: Promise<void> | undefined;
  const prepare = () => (preparing ??= prepareKernel(options, { addresses: joiner.addresses, managers }));
  try {
    const gatewaySubnets = gatewaySubnetsOf(options);
    const enrolling = { ...options, certificates, tries, ability, gatewaySubnets, onWaiting: prepare };
    const enrolled = await enrolAgain(joiner, enrolling, signal);
    const { identity, credentials } = enrolled;
    // This comes first, because a node that finds its certificate after a kill does not request anything again.
    await underlay.join(joiner, enrolled, signal);
    const { hiddenAddress } = underlay;
    const addresses = hiddenAddress === undefined ? joiner.addresses : atTunnel(joiner.addresses, hiddenAddress);
    await certificates.save(credentials);
    crashPoint("swarm.enrolled");
    await prepare();
    let member: Member = { kind: "member", addresses, nodeId: identity.nodeId, role: identity.role, managers };
    if (identity.role === "manager") {
      member = await asManager(member);
      await becomeManager(options, { own, member, credentials }, signal).catch(async (error) => {
        throw isForeignSwarm(error) ? await refuseToManage(enrolled, remoteAddresses, options) : error;
      });
    }
    await membership.save(member, "swarm.member");
    // The certificate is encrypted with a manager's own keys, which only a member finds again after a kill.
    if (member.role === "manager") await runtime.certificates.save(credentials);
    await membership.begin(member, credentials, signal);
  } catch (error) {
    // An abort is a restart of the daemon, or a leave, which cleans up by itself.
    if (!signal.aborted) await membership.forget();
    throw error;
  }
  await runtime.registered(signal);
}

/**
 * Does ahead what the first session needs to report this kernel's abilities. Never rejects, because the node's start
 * repeats what has failed here.
 */
async function prepareKernel(options: SwarmOptions, member: Pick<Member, "addresses" | "managers">): Promise<void> {
  await Promise.allSettled([
    options.networks().tryPolicy(),
    advertisedAddresses(member).then((advertised) => loadEncryptionModules(options, advertised)),
  ]);
}

/**
 * Gets the certificate of a joining node. After a restart this runs in the background and keeps asking managers that
 * are away.
 */
async function enrolAgain(
  membership: Joiner,
  options: {
    readonly certificates: CertificateStore;
    readonly tries: JoinAttempts;
    readonly ability: Promise<ManagerSupport>;
    readonly gatewaySubnets: readonly Cidr[];
    readonly onWaiting: () => void;
    readonly clock: Clock;
    readonly log: Log;
  },
  signal: AbortSignal,
): Promise<Enrolled> {
  const { certificates, tries, clock, log } = options;
  // After a crash before the membership was stored, the certificate already exists.
  const credentials = await certificates.load();
  if (credentials !== undefined) {
    const identity = verifyChain(credentials.chainPem, credentials.rootPem, clock.wall());
    return { identity, credentials };
  }
  for (;;) {
    try {
      return await enrol(membership, options, signal);
    } catch (error) {
      if (tries === "once" || signal.aborted || isFinalRefusal(error)) throw error;
      log.warn("cannot join the swarm yet", { error });
      await clock.sleep(rejoinMs, signal);
    }
  }
}

/** Joins a swarm in the background, one attempt at a time. */
export class Joining {
  readonly #log: Log;
  readonly #closed: AbortSignal;
  #current: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;

  constructor(log: Log, closed: AbortSignal) {
    this.#log = log;
    this.#closed = closed;
  }

  /** Begins a join. The result settles like `join`. Nobody has to await it, because failures are logged here. */
  start(join: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const stop = new AbortController();
    const done = join(AbortSignal.any([stop.signal, this.#closed])).finally(() => {
      this.#current = undefined;
    });
    done.catch((error: unknown) => this.#log.error("cannot join the swarm", { error: messageOf(error) }));
    this.#current = { stop, done };
    return done;
  }

  async stop(reason: string): Promise<void> {
    this.#current?.stop.abort(new Error(reason));
    await this.#current?.done.catch(() => {});
  }
}
