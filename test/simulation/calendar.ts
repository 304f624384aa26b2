import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { NodeStatus_State } from "../../src/lib/wire/gen/swarm_types_pb.ts";
import { gossipSubsystem, ipsecSubsystem } from "../../src/swarm/shared/key-subsystems.ts";
import type { ClusterWorld } from "./cluster-world.ts";
import type { SimulatedManager } from "./control-plane.ts";
import type { SimulatedHost } from "./simulated-host.ts";

const dayMs = 24 * 3_600_000;
/** From the manual: a certificate is renewed after half to four fifths of its 90 days. */
export const renewalDays = { min: 45, max: 72 } as const;
/** How long everything runs in each step. This is enough for a rotation, and for the start of a renewal. */
const momentMs = 15;

/** Moves a cluster with `hasRotations` through months, and checks the keys and certificates of all running hosts. */
export class Calendar {
  day = 0;
  renewals = 0;
  readonly stepDays: number;
  readonly manager: SimulatedManager;
  readonly #world: ClusterWorld;
  /** The certificate that each node had when it was checked last, by node id. */
  readonly #certificates = new Map<string, { readonly chainPem: Uint8Array; readonly leaf: X509Certificate }>();

  /** @param stepDays at least the 12 hours between two rotations. A manager makes one rotation for all that it missed. */
  constructor(world: ClusterWorld, stepDays: number) {
    this.stepDays = stepDays;
    this.#world = world;
    this.manager = world.manager.manager ?? assert.fail("the manager is down");
  }

  async runUntil(day: number): Promise<void> {
    while (this.day < day) await this.step();
  }

  /** In each step the manager must replace exactly the oldest key of each subsystem. */
  async step(): Promise<void> {
    const world = this.#world;
    const keys = () => [this.#keysOf(gossipSubsystem), this.#keysOf(ipsecSubsystem)];
    const before = keys();
    this.day += this.stepDays;
    world.skip(this.stepDays * dayMs);
    // The next jump would make a renewal's call time out. A node opens a new session after a renewal.
    const isSettled = ({ hasSession, isRenewing }: SimulatedHost) => hasSession && !isRenewing;
    for (let moments = 0; moments === 0 || !world.running().every(isSettled); moments++) {
      assert.ok(moments < 50, `a node has no session or is still renewing on day ${this.day}`);
      await world.runFor(momentMs);
    }
    assert.deepEqual(
      keys().map((ring) => ring.slice(0, 2)),
      before.map((ring) => ring.slice(1)),
      `the rotation on day ${this.day}`,
    );
    this.check();
  }

  check(): void {
    const [previous, sending, next] = this.#keysOf(gossipSubsystem);
    for (const host of this.#world.running()) {
      const where = `${host.name} on day ${this.day}`;
      const keyring = host.gossip?.keyring.map(({ key }) => hexOf(key.export()));
      assert.deepEqual(keyring, [sending, previous, next], `the gossip keys of ${where}`);
      this.#checkCertificate(host, where);
      assert.equal(this.stateOf(host), NodeStatus_State.READY, `the state of ${where}`);
    }
  }

  /** Checks in the kernels that `from` encrypts with the current key, and that `to` can decrypt that. */
  checkIpsec(from: SimulatedHost, to: SimulatedHost): void {
    const objectsOf = ({ kernel }: SimulatedHost) => kernel.securityObjects("host");
    const [spi] = objectsOf(from).flatMap((one) =>
      one.kind === "xfrm-policy" && one.policy.destination === to.address ? one.policy.spi : [],
    );
    const keys = [from, to]
      .flatMap(objectsOf)
      .flatMap((one) => (one.kind === "xfrm-state" && one.state.spi === spi ? one.state : []))
      .map(({ aeadKey }) => hexOf(aeadKey.reveal().subarray(0, 16)));
    const [, sending] = this.#keysOf(ipsecSubsystem);
    assert.deepEqual(keys, [sending, sending], `IPsec from ${from.name} to ${to.name} on day ${this.day}`);
  }

  stateOf({ nodeId }: SimulatedHost): NodeStatus_State | undefined {
    return this.manager.objects.get("node", nodeId)?.status?.state;
  }

  /** The age of the certificate that the host had when it was checked last. */
  certificateDaysOf({ nodeId }: SimulatedHost): number {
    const { leaf } = this.#certificates.get(nodeId) ?? assert.fail("no certificate was checked");
    return (this.#now.getTime() - leaf.validFromDate.getTime()) / dayMs;
  }

  get #now(): Date {
    return this.manager.process.clock.wall();
  }

  #checkCertificate(host: SimulatedHost, where: string): void {
    const { chainPem, rootPem } = host.credentials ?? assert.fail(`no certificate of ${where}`);
    const known = this.#certificates.get(host.nodeId);
    const leaf = known?.chainPem === chainPem ? known.leaf : new X509Certificate(chainPem);
    if (leaf !== known?.leaf) {
      assert.ok(leaf.verify(new X509Certificate(rootPem).publicKey), `the signature of ${where}`);
      if (known !== undefined && known.leaf.serialNumber !== leaf.serialNumber) {
        assert.ok(this.certificateDaysOf(host) >= renewalDays.min, `an early renewal of ${where}`);
        this.renewals += 1;
      }
      this.#certificates.set(host.nodeId, { chainPem, leaf });
    }
    assert.ok(this.certificateDaysOf(host) <= renewalDays.max + this.stepDays, `a late renewal of ${where}`);
    assert.ok(leaf.validFromDate <= this.#now && this.#now < leaf.validToDate, `the dates of ${where}`);
  }

  /** The manager's keys, oldest first. */
  #keysOf(subsystem: string): readonly string[] {
    const keys = this.manager.objects.cluster().networkBootstrapKeys.filter((key) => key.subsystem === subsystem);
    return keys.sort((a, b) => Number(a.lamportTime - b.lamportTime)).map(({ key }) => hexOf(key));
  }
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
