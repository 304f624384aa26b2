import { KeyedMutex } from "../../lib/base/async.ts";
import type { Clock } from "../../lib/base/clock.ts";
import { crashPoint } from "../../lib/base/crash-point.ts";
import { messageOf } from "../../lib/base/errors.ts";
import type { Log } from "../../lib/base/log.ts";
import type { Random } from "../../lib/base/random.ts";
import { backoffMs } from "../../lib/base/retry.ts";
import { Wakeup } from "../../lib/base/wakeup.ts";
import type { CertificateStore } from "../shared/ca/certificate-store.ts";
import { parseBundle, verifyChain, verifyRoots } from "../shared/ca/chain.ts";
import { expiryOf } from "../shared/ca/expiry.ts";
import type { NodeCredentials } from "../shared/ca/model.ts";
import { type FreshPeriod, freshPeriodOf } from "../shared/ca/renewal.ts";
import type { ManagerConnection } from "../shared/connection.ts";
import { renewCertificate } from "./agent/enrolment.ts";
import { fetchReadmission } from "./readmission.ts";

const forcedRenewalPauseMs = 500;
const renewalRetryMs = 5000;
const maxRenewalRetryMs = 3_600_000;
/** A manager's failure may come from its clock, and no event says when that has been set. */
const maxManagerRetryMs = 30_000;
/** The pause after a renewal that has not helped. It is a small part of the shortest life of a certificate. */
const renewalGapMs = 300_000;
/** The longest time between two checks, because timers stop while a host sleeps and ignore changes of the clock. */
const recheckMs = 3_600_000;
/** The same for a manager, which nobody accepts while its certificate is not valid. */
const managerRecheckMs = 5000;

export interface RenewalOptions {
  readonly credentials: NodeCredentials;
  readonly certificates: CertificateStore;
  /** A connection to a manager with this node's credentials; undefined if none is known. */
  readonly connect: () => ManagerConnection | undefined;
  /** Signs a certificate without another node's help. Only managers can. */
  readonly signOwn?: ((current: NodeCredentials, signal: AbortSignal) => Promise<NodeCredentials>) | undefined;
  /** Called when a new certificate or trust bundle has been stored. */
  readonly onChange: (credentials: NodeCredentials) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/**
 * Renews this node's certificate, in time or on a manager's request, and updates the root it trusts (reference:
 * swarm-control-plane 3.4).
 */
export class Renewal {
  readonly #options: RenewalOptions;
  readonly #wakeup = new Wakeup();
  /** Allows only one change of the stored files at a time. */
  readonly #saving = new KeyedMutex();
  #credentials: NodeCredentials;
  #isForced = false;
  /** Chosen once for each certificate. */
  #fresh: (FreshPeriod & { readonly chainPem: Uint8Array }) | undefined;
  /** The root that was refused last, so that it is logged once. */
  #refused = "";

  constructor(options: RenewalOptions) {
    this.#options = options;
    this.#credentials = options.credentials;
  }

  get credentials(): NodeCredentials {
    return this.#credentials;
  }

  /** Called when a manager wants this node to renew now. */
  force(): void {
    this.#isForced = true;
    this.#wakeup.notify();
  }

  /** Called when a manager is back, so that earlier failures may succeed now. */
  refresh(): void {
    this.#wakeup.notify();
  }

  /** Whether managers no longer accept this node. */
  get isExpired(): boolean {
    const end = expiryOf(this.#credentials.chainPem);
    return end !== undefined && end < this.#options.clock.wall();
  }

  /** Accepts a new trust bundle if our own certificate is valid under it (reference: swarm-control-plane 8.2). */
  async setRoot(rootPem: Uint8Array): Promise<void> {
    if (rootPem.length === 0) return;
    await this.#saving.run("", async () => {
      if (Buffer.from(rootPem).equals(this.#credentials.rootPem)) return;
      const { certificates, clock, log } = this.#options;
      try {
        verifyRoots(rootPem, clock.wall());
        verifyChain(this.#credentials.chainPem, rootPem, clock.wall());
      } catch (error) {
        const reason = messageOf(error);
        if (this.#refused !== reason) log.warn("a new root certificate was refused", { error });
        this.#refused = reason;
        return;
      }
      try {
        await certificates.saveRoot(rootPem);
      } catch (error) {
        // The next session brings the root again.
        log.error("cannot store the root certificate", { error });
        return;
      }
      crashPoint("certificate.root");
      this.#refused = "";
      this.#change({ ...this.#credentials, rootPem });
      log.info("the swarm has a new root certificate");
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { signOwn, clock, log } = this.#options;
    const maxWaitMs = signOwn === undefined ? recheckMs : managerRecheckMs;

    const maxRetryMs = signOwn === undefined ? maxRenewalRetryMs : maxManagerRetryMs;
    let retries = 0;
    for (;;) {
      const waitMs = this.#untilDueMs();
      if (!this.#isForced && waitMs > 0) {
        await this.#wakeup.waitAtMost(Math.min(waitMs, maxWaitMs), clock, signal);
        continue;
      }
      if (this.#isForced) await clock.sleep(forcedRenewalPauseMs, signal);
      try {
        await this.#renew(signal);
        // With a changed certificate the node opens a new session, which repeats requests from the meantime.
        this.#isForced = false;
        retries = 0;
        if (this.#untilDueMs() <= 0) await this.#pauseRenewals(signal);
      } catch (error) {
        if (signal.aborted) return;
        log.warn("cannot renew the certificate, trying again", { error });
        await this.#replaceUntimely(signal);
        const pauseMs = backoffMs({ firstMs: renewalRetryMs, maxMs: maxRetryMs }, retries++);
        await this.#wakeup.waitAtMost(pauseMs, clock, signal);
      }
    }
  }

  /** With a clock that is weeks ahead, each new certificate is due at once, and each renewal ends the session. */
  async #pauseRenewals(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    log.warn("the new certificate is due for renewal already: check this host's clock", { clock: clock.wall() });
    const end = clock.now() + renewalGapMs;
    while (!this.#isForced && clock.now() < end) await this.#wakeup.waitAtMost(end - clock.now(), clock, signal);
  }

  /**
   * Replaces a certificate that is not valid at this time, which managers refuse to renew. A manager signs its own, and
   * a worker must have been readmitted. Never rejects.
   */
  async #replaceUntimely(signal: AbortSignal): Promise<void> {
    const { signOwn, clock, log } = this.#options;
    const [leaf] = parseBundle(this.#credentials.chainPem);
    if (leaf === undefined || (leaf.validFromDate <= clock.wall() && !this.isExpired)) return;
    try {
      const expired = this.#credentials;
      await this.#adopt(
        await (signOwn?.(expired, signal) ?? fetchReadmission(this.#connect(), { expired, clock }, signal)),
      );
      log.info("this node has replaced its certificate, which was not valid at this time");
      // The leader's renewal puts the node's key into the swarm's records.
      this.#isForced = true;
    } catch (error) {
      log.debug("cannot replace a certificate that is not valid at this time", { error });
    }
  }

  /** A certificate that is not valid yet is due too: a manager signed it for itself while its clock was ahead. */
  #untilDueMs(): number {
    const { clock, random } = this.#options;
    const { chainPem } = this.#credentials;
    if (this.#fresh?.chainPem !== chainPem) this.#fresh = { chainPem, ...freshPeriodOf(chainPem, random) };
    const nowMs = clock.wall().getTime();
    return nowMs < this.#fresh.fromMs ? 0 : this.#fresh.untilMs - nowMs;
  }

  #connect(): ManagerConnection {
    const connection = this.#options.connect();
    if (connection === undefined) throw new Error("no manager is known");
    return connection;
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const { log } = this.#options;
    const connection = this.#connect();
    try {
      const { rootPem } = this.#credentials;
      const renewed = await renewCertificate({ transport: connection.transport, rootPem }, this.#options, signal);
      await this.#adopt(renewed.credentials);
      log.info("the node's certificate was renewed", { node: renewed.identity.nodeId });
    } finally {
      connection.close();
    }
  }

  async #adopt(renewed: NodeCredentials): Promise<void> {
    const { certificates, clock } = this.#options;
    await this.#saving.run("", async () => {
      // The root may have changed in the meantime.
      const credentials = { ...renewed, rootPem: this.#credentials.rootPem };
      verifyChain(credentials.chainPem, credentials.rootPem, clock.wall());
      await certificates.save(credentials);
      crashPoint("certificate.renewed");
      this.#change(credentials);
    });
  }

  #change(credentials: NodeCredentials): void {
    this.#credentials = credentials;
    this.#options.onChange(credentials);
  }
}
