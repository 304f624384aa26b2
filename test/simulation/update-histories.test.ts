// Generated histories of a service's updates. The oracle is what visitors get, and what the docker command says:
//
// 1. A service that had a working task has one again, without a person.
// 2. No command that waits exits with 0 for a version that does not work.
// 3. While an update has failed, only a new version ends a working task.
// 4. A rollback goes to a version that works.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seedsOf } from "../../src/lib/base/testing-search.ts";
import { NodeSpec_Availability } from "../../src/lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State } from "../../src/lib/wire/gen/swarm_types_pb.ts";
import { orderFiles } from "./ordered-files.ts";
import { type Program, programOf, UpdateWorld, type Wanted } from "./update-world.ts";

orderFiles();

const stepsPerHistory = 10;
/** Three slow replicas, one after the other, and a failure. */
const settleS = 600;

const kinds: readonly Program[] = [
  "good",
  "good",
  "slow",
  "crash",
  "late-crash",
  "brief",
  "local",
  "worker",
  "missing",
];
const impossible = "node.hostname==nowhere";

function works({ image, targetPort = 80, constraints = [] }: Wanted): boolean {
  const { name, port } = programOf(image);
  return (name === "good" || name === "slow") && port === targetPort && !constraints.includes(impossible);
}

class History {
  readonly lines: string[] = [];
  readonly #world: UpdateWorld;
  #count = 0;

  constructor(world: UpdateWorld) {
    this.#world = world;
  }

  async run(): Promise<void> {
    await this.#world.write({
      image: "good:0",
      replicas: this.#pick([1, 1, 2, 3, undefined]),
      order: this.#pick(["stop-first", "stop-first", "start-first"] as const),
      failureAction: this.#pick(["pause", "pause", "pause", "rollback"] as const),
      parallelism: this.#pick([1, 1, 2, 0]),
      hasHealthCheck: this.#pick([false, false, true]),
      restart: this.#pick(["any", "on-failure"] as const),
    });
    this.lines.push(JSON.stringify(this.#world.wanted()));
    await this.#world.pass(this.#pick([6, 100]));

    for (let step = 0; step < stepsPerHistory; step++) {
      const isCommand = await this.#pick([this.#newVersion, this.#newVersion, this.#otherWrite, this.#accident])();
      const waitS = this.#pick([0, 1, 4, 30, settleS, settleS]);
      this.lines.push(`  wait for ${waitS} s, from: ${this.#world.outcome()}`);
      if (waitS < settleS) await this.#world.pass(waitS);
      else await this.#settle(isCommand);
    }
    await this.#settle(false);
  }

  async #settle(isCommand: boolean): Promise<void> {
    const world = this.#world;
    if (isCommand && world.wanted().replicas !== 0 && (await world.exitStatus("web", settleS)) === 0) {
      assert.ok(works(world.wanted()), "exit status 0");
    }
    await world.pass(settleS);
    if (world.wanted().replicas === 0) return;

    const serving = world.serving();
    assert.ok(serving.length > 0, "the service is down");
    assert.equal(world.nodes.receivers("web").length, serving.length, "a task gets connections, and does not answer");
  }

  readonly #newVersion = async (): Promise<boolean> => {
    const now = this.#world.wanted();
    const { targetPort = 80, force = 0 } = now;
    const otherPort = targetPort === 80 ? 3000 : 80;
    const imageOn = (port: number, kind = this.#pick(kinds)) => `${kind}:${++this.#count}-on-${port}`;
    const changes = [
      () => ({ image: imageOn(targetPort), constraints: [] }),
      () => ({ image: imageOn(targetPort), constraints: [] }),
      () => ({ image: imageOn(targetPort), replicas: now.replicas && now.replicas + 1 }),
      () => ({ image: imageOn(otherPort, "good") }),
      () => ({ image: imageOn(otherPort), targetPort: otherPort }),
      () => ({ targetPort: otherPort }),
      () => ({ force: force + 1 }),
      // A global service leaves all nodes for this, as its user has asked.
      () => (now.replicas === undefined ? {} : { constraints: [impossible] }),
    ];
    const change = this.#pick(changes)();
    this.lines.push(`update ${JSON.stringify(change)}`);
    await this.#world.write({ ...now, ...change });
    return true;
  };

  readonly #otherWrite = async (): Promise<boolean> => {
    const world = this.#world;
    const now = world.wanted();
    const change = this.#pick<Partial<Wanted> | "rollback">([
      "rollback",
      {},
      { labels: { note: String(++this.#count) } },
      { replicas: now.replicas === undefined ? undefined : this.#pick([0, 1, 2, 3]) },
      { replicas: now.replicas === undefined ? undefined : Math.min(now.replicas + 1, 3) },
    ]);
    this.lines.push(`write ${JSON.stringify(change)}`);
    if (change === "rollback") return await this.#rollBack();

    const hasFailed = world.update().state.endsWith("paused");
    const before = world.serving().filter(({ id }) => world.swarm.running("web").some((task) => task.id === id));
    const alone = before.filter((task) => !before.some((other) => other !== task && other.slot === task.slot));
    await world.write({ ...now, ...change });
    if (hasFailed && (change.replicas ?? Number.POSITIVE_INFINITY) >= (now.replicas ?? 0)) {
      const after = new Set(world.serving().map(({ id }) => id));
      assert.ok(
        alone.every(({ id }) => after.has(id)),
        "a working task was ended for a version that has failed",
      );
      assert.match(world.update().state, /paused$/);
    }
    return true;
  };

  async #rollBack(): Promise<boolean> {
    const isAccepted = await this.#world.rollBack();
    if (isAccepted) assert.ok(works(this.#world.wanted()), "the rollback has gone to a version that does not work");
    return isAccepted;
  }

  /** The first node is always there. */
  readonly #accident = async (): Promise<boolean> => {
    const { swarm } = this.#world;
    const id = this.#pick(["n2", "n3"]);
    const accidents = {
      "new leader": () => swarm.restartManager(),
      [`${id} is lost`]: () => swarm.setState(id, NodeStatus_State.DOWN),
      [`${id} is up`]: () => swarm.setState(id, NodeStatus_State.READY),
      [`${id} is drained`]: () => swarm.setAvailability(id, NodeSpec_Availability.DRAIN),
      [`${id} is active`]: () => swarm.setAvailability(id, NodeSpec_Availability.ACTIVE),
      rebalance: async () => void swarm.orchestrator.rebalance(["web"], false),
    };
    const [name, happen] = this.#pick(Object.entries(accidents));
    this.lines.push(name);
    await happen();
    await swarm.settle();
    return false;
  };

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#world.swarm.random.below(choices.length)] as T;
  }
}

test("no history of updates leaves a service down, or calls a broken version a success", async () => {
  for (const seed of seedsOf({ sample: 15, round: 200 })) {
    const world = await UpdateWorld.open({ seed });
    const history = new History(world);
    await history.run().catch((cause: unknown) => {
      const end = `${world.outcome()}: ${world.update().message}\n${world.swarm.show("web")}`;
      throw new Error(`SEED=${seed}: ${cause}\n${history.lines.join("\n")}\n${end}`, { cause });
    });
  }
});
