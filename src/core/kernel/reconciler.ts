import { KeyedMutex } from "../../lib/base/async.ts";
import { crashPoint } from "../../lib/base/crash-point.ts";
import { InvariantError } from "../../lib/base/errors.ts";
import { type Claim, Claims, tags } from "./claims.ts";
import { type Group, withFormerElements } from "./element-groups.ts";
import { serveUrgentSockets } from "./ffi/urgent-sockets.ts";
import { type KernelObject, type Netns, type NftElement, nsKey, objectKey } from "./model.ts";
import { type Applied, type Appliers, ensuredBy, type KernelStep, removedBy, type StepContext } from "./ops.ts";
import { linkKey, linkKeys, plan } from "./plan.ts";

/** The most steps between two turns of the event loop. They take a few milliseconds. */
const stepsPerTurn = 200;
/**
 * The most plans for one reconcile. Creating an object anew removes what was on it, which a second plan repairs.
 * Needing more than this is a bug.
 */
const maxRounds = 6;

/** The result of a repair. */
export interface Repaired {
  readonly steps: readonly KernelStep[];
  /** Links and namespaces that had to be created again. */
  readonly fresh: readonly KernelObject[];
}

/**
 * Knows which objects every unit has, plans the steps to the wanted ones, and runs the appliers. The real kernel and
 * the fake use this class with different appliers.
 */
export class Reconciler {
  readonly claims = new Claims();
  /** Called with objects of other units that were on something that was created anew. They may be gone. */
  onDoubt: (doubted: readonly Claim[]) => void = () => {};
  readonly #appliers: Appliers;
  /** Units whose last reconcile succeeded. */
  readonly #settled = new Set<string>();
  readonly #mutex = new KeyedMutex();

  constructor(appliers: Appliers) {
    this.#appliers = appliers;
  }

  reconcile(unit: string, desired: readonly KernelObject[], signal: AbortSignal): Promise<void> {
    return this.#mutex.run(unit, async () => {
      this.#settled.delete(unit);
      await this.#bring(unit, desired, signal);
      const wanted = new Set(desired.map(objectKey));
      // These objects are released without a step: sysctls, and objects that another unit has too.
      for (const [key, { object }] of [...this.claims.of(unit)]) if (!wanted.has(key)) this.claims.forget(unit, object);
      if (this.claims.of(unit).size > 0) this.#settled.add(unit);
    });
  }

  /** Ensures the doubtful objects of a unit. Does nothing if the unit is gone or being changed. */
  repair(unit: string, signal: AbortSignal): Promise<Repaired> {
    return this.#mutex.run(unit, async () => {
      if (!this.#settled.has(unit)) return { steps: [], fresh: [] };
      const desired = [...this.claims.of(unit).values()].map(({ object }) => object);
      return this.#bring(unit, desired, signal, { isRepair: true });
    });
  }

  /** Whether a unit has the object with this key. */
  isClaimed(key: string): boolean {
    return this.claims.countOf(key) > 0;
  }

  objects(): Iterable<KernelObject> {
    return this.claims.objects();
  }

  elementsOf(ns: Netns, table: { readonly family: string; readonly name: string }): readonly NftElement[] {
    return this.claims.elementsOf(ns, table);
  }

  async #bring(
    unit: string,
    desired: readonly KernelObject[],
    signal: AbortSignal,
    { isRepair }: { readonly isRepair: boolean } = { isRepair: false },
  ): Promise<Repaired> {
    const done: KernelStep[] = [];
    const fresh: KernelObject[] = [];
    for (let round = 1; ; round++) {
      serveUrgentSockets();
      const owned = this.claims.of(unit);
      const steps = plan(owned, desired, (key) => this.claims.countOf(key) > (owned.has(key) ? 1 : 0));
      if (steps.length === 0) return { steps: done, fresh };
      if (round > maxRounds) throw new InvariantError(`the plan of "${unit}" does not converge`);
      const context: StepContext = {
        unit,
        isRepair,
        isClaimed: (key) => this.isClaimed(key),
        elementsOf: (ns, table) => this.elementsOf(ns, table),
      };
      await this.#apply(steps, context, { done, fresh }, signal);
    }
  }

  async #apply(
    steps: readonly KernelStep[],
    context: StepContext,
    result: { readonly done: KernelStep[]; readonly fresh: KernelObject[] },
    signal: AbortSignal,
  ): Promise<void> {
    const { unit } = context;
    for (const [index, step] of steps.entries()) {
      signal.throwIfAborted();
      if (index > 0 && index % stepsPerTurn === 0) await new Promise(setImmediate);
      serveUrgentSockets();
      const ensured = ensuredBy(step);
      const removed = removedBy(step);
      const adopts = this.#adopts(unit, step);
      const formerGroups = this.#formerGroups(unit, ensured);
      // The object may be incomplete until the step is done.
      for (const object of ensured) {
        this.claims.record(unit, object, false);
        // A range of ports is one step with thousands of elements.
        serveUrgentSockets();
      }
      for (const object of removed) this.#leave(unit, object);
      let applied: Applied | undefined;
      try {
        const applying = applyStep(this.#appliers, step, adopts ? { ...context, isRepair: true } : context);
        applied = applying instanceof Promise ? await applying : applying;
      } catch (error) {
        // The next plan must still remove what these groups had before.
        for (const [former, next] of formerGroups) this.claims.record(unit, withFormerElements(next, former), false);
        throw error;
      }
      for (const object of removed) {
        this.claims.forget(unit, object);
        serveUrgentSockets();
      }
      if (applied?.fresh === true || step.kind.endsWith(".remove")) this.#loseDependents(unit, step);
      for (const object of ensured) this.claims.record(unit, object, true);
      result.done.push(step);
      if (applied?.fresh === true) result.fresh.push(...ensured);
      crashPoint(step.kind);
    }
  }

  /** The groups of elements that these objects replace, each with its successor. */
  #formerGroups(unit: string, ensured: readonly KernelObject[]): readonly (readonly [Group, Group])[] {
    return ensured.flatMap((next) => {
      if (next.kind !== "nft-elements") return [];
      const former = this.claims.of(unit).get(objectKey(next))?.object;
      return former?.kind === "nft-elements" ? [[former, next] as const] : [];
    });
  }

  /**
   * Whether the step takes over a route after a restart, in a sandbox whose processes may change routes. If they have
   * replaced ours, theirs stays.
   */
  #adopts(unit: string, step: KernelStep): boolean {
    if (step.kind !== "route.ensure" || step.object.ns === "host") return false;
    if (this.claims.of(unit).has(objectKey(step.object))) return false;
    const key = objectKey({ kind: "netns", path: step.object.ns.path });
    return [...this.claims.withKey(key)].some(({ object }) => object.kind === "netns" && object.yields === true);
  }

  #leave(unit: string, object: KernelObject): void {
    const claim = this.claims.of(unit).get(objectKey(object));
    if (claim !== undefined) claim.leaving = true;
  }

  /**
   * Notes that objects are gone which were on a removed or recreated object. For removals this unit's plan knew that;
   * everything else is marked as doubtful and checked by the next plan of its unit.
   */
  #loseDependents(unit: string, step: KernelStep): void {
    if (step.kind === "nft.apply") return;
    const { object } = step;
    const removed = step.kind.endsWith(".remove");
    switch (object.kind) {
      case "netns":
        if (removed) this.#forgetAll(unit, (one) => one.kind !== "netns" && nsKey(one.ns) === object.path);
        this.#doubt(unit, removed, [tags.inside(object.path)]);
        return;
      case "link": {
        const on = linkKeys(object.ns, object.link).map(tags.on);
        if (removed) {
          const mine = on.flatMap((tag) => [...this.claims.tagged(tag)]).filter((one) => one.unit === unit);
          for (const one of mine) if (one.object.kind !== "link") this.claims.forget(unit, one.object);
        }
        this.#doubt(unit, removed, on);
        return;
      }
      case "address":
        // When a link loses its primary address, it may also lose secondary ones of the subnet and routes that used
        // it.
        if (removed) {
          const on = [tags.on(linkKey(object.ns, object.link))];
          this.#doubt(unit, removed, on, ({ kind }) => kind === "address" || kind === "route");
        }
        return;
      default:
        return;
    }
  }

  #forgetAll(unit: string, matches: (object: KernelObject) => boolean): void {
    for (const { object } of [...this.claims.of(unit).values()]) if (matches(object)) this.claims.forget(unit, object);
  }

  #doubt(
    unit: string,
    removed: boolean,
    at: readonly string[],
    matches: (object: KernelObject) => boolean = () => true,
  ): void {
    const others: Claim[] = [];
    for (const tag of at) {
      for (const claim of this.claims.tagged(tag)) {
        if (!claim.sure || !matches(claim.object)) continue;
        claim.sure = false;
        if (claim.unit !== unit) others.push(claim);
      }
    }
    // A unit that removes something has planned for everything that was on it. A unit that had to recreate something
    // may not know of other units' objects there.
    if (!removed && others.length > 0) this.onDoubt(others);
  }
}

/** The table covers all steps, but the compiler cannot see that a step fits its applier. */
function applyStep(
  appliers: Appliers,
  step: KernelStep,
  context: StepContext,
): Applied | undefined | Promise<Applied | undefined> {
  const apply = appliers[step.kind] as (
    step: KernelStep,
    context: StepContext,
  ) => Applied | undefined | Promise<Applied | undefined>;
  return apply(step, context);
}
