// Clients and peers leave every stream at random moments. Both weftds must keep their pids, and hold no more afterwards.
// `CASES=n` sets the number of cuts, at least one of each stream. `SEED=n` chooses others,
// and `WEFT_CUT_ONLY=text` the streams with that in their name.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { type Random, seededRandom, shuffled } from "../../../../src/lib/base/random.ts";
import { searchOf } from "../../../../src/lib/base/testing-search.ts";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import { operations } from "../../../../src/server/api/contract/operations.ts";
import { allRoutes } from "../../../../src/server/api/routes/all.ts";
import { allFeatures } from "../../../../src/server/daemon/features.ts";
import { apiTargets, tarOf, type World } from "../../../cut-streams/api.ts";
import { buildkitTargets } from "../../../cut-streams/buildkit.ts";
import { connectionsTarget } from "../../../cut-streams/connections.ts";
import { type Cut, chooseCut, type Target } from "../../../cut-streams/cut.ts";
import { openNodes } from "../../../cut-streams/nodes.ts";
import { countResources, growthOf, listSockets } from "../../../cut-streams/resources.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { enableBackups, openLabStorage } from "../../../support/backup-storage.ts";
import { eventually, restart, type TestLab, withLab } from "../../../support/lab.ts";
import { withLabRegistry } from "../../../support/lab-registry.ts";

const { seed, count } = searchOf({ sample: 100, round: 400 });
const only = process.env["WEFT_CUT_ONLY"] ?? "";

/** Leaves when the response has begun, which shows that the stream is real. */
const late: Cut = { way: "close", phase: "after the response has begun", delayMs: 50, sentShare: 1, variant: 1 };

test(`weftd outlasts cut streams and leaks nothing, with seed ${seed}`, { timeout: 3_600_000 }, async (t) => {
  await withLab("wcuts", 2, (lab) =>
    withLabRegistry(lab, { port: 5000 }, async (registry) => {
      await formSwarm(lab);
      await using nodes = await openNodes(lab);
      await restart(lab, 2);
      await using storage = await openLabStorage("rest", lab);
      const world = await makeWorld(lab, { image: `${registry.host}/small`, repository: storage.location });
      await enableBackups(lab, storage);
      const api = [...(await apiTargets(world)), connectionsTarget(world)];
      const buildkit = await buildkitTargets(world.socket);
      assert.deepEqual(missingRoutes([...api, ...buildkit]), [], "each streaming route needs a target");

      const pidsNow = () => lab.hosts.map(({ pidFile }) => weftdIn(pidFile));
      const pids = pidsNow();
      const recent: string[] = [];
      const run = async (target: Target, cut: Cut) => {
        recent.push(`${target.name}: ${JSON.stringify(cut)}`);
        const [outcome] = await Promise.allSettled([target.run(cut)]);
        assert.deepEqual(pidsNow(), pids, `weftd has ended. The last cuts:\n${recent.slice(-8).join("\n")}`);
        if (outcome.status === "rejected")
          throw new Error(`${target.name}: ${outcome.reason}`, { cause: outcome.reason });
        return outcome.value;
      };
      const chosen = (targets: readonly Target[]) => targets.filter(({ name }) => name.includes(only));

      // weftd opens some things at their first use, and keeps them.
      const unexpected: string[] = [];
      for (const target of chosen([...api, ...buildkit, ...nodes.calls])) {
        const status = await run(target, late);
        if (status !== (target.status ?? status)) unexpected.push(`${target.name}: ${status}`);
      }
      assert.deepEqual(unexpected, []);
      const before = await resourcesAtRest(lab, world);
      const socketsBefore = await listSockets(lab);

      const random = seededRandom(seed);
      const cutAll = async (targets: readonly Target[], share: number, atOnce: number) => {
        const length = Math.max(targets.length, Math.ceil(count * share));
        const plan = planCuts(chosen(targets), length, random).values();
        const work = async () => {
          for (const { target, cut } of plan) await run(target, cut);
        };
        await Promise.all(Array.from({ length: atOnce }, work));
      };
      recent.length = 0;
      await t.test("clients leave the API's streams", () => cutAll(api, 0.45, 3));
      await t.test("clients of BuildKit leave", () => cutAll(buildkit, 0.15, 3));
      await t.test("callers leave the manager, and the node behind it", () => cutAll(nodes.calls, 0.38, 3));
      // The worker is out of reach for a moment after each of these, so they come last.
      await t.test("the worker and the manager leave each other", () => cutAll(nodes.links, 0.02, 1));

      await untilWorkerAnswers(lab, world);
      const growth = async () => growthOf(before, await countResources(lab));
      await eventually("nothing is left over", async () => (await growth()).length === 0).catch(async () => {
        const sockets = await listSockets(lab);
        const opened = sockets.filter((line) => !socketsBefore.includes(line));
        const closed = socketsBefore.filter((line) => !sockets.includes(line));
        assert.deepEqual(
          await growth(),
          [],
          [...(await growth()), "New sockets:", ...opened, "Closed:", ...closed].join("\n"),
        );
      });
      assert.deepEqual(pidsNow(), pids);
      t.diagnostic(`${recent.length} cuts of ${new Set(recent.map((line) => line.split(": ")[0])).size} sorts`);
    }),
  );
});

/** Every target has its turn before one has another. */
function planCuts(targets: readonly Target[], length: number, random: Random) {
  const rounds = targets.length === 0 ? 0 : Math.ceil(length / targets.length);
  return Array.from({ length: rounds }, () => shuffled(targets, random))
    .flat()
    .slice(0, length)
    .map((target) => ({ target, cut: chooseCut(target, random) }));
}

/** Docker's other streaming routes have no mark by which they could be found. */
function missingRoutes(targets: readonly Target[]): readonly string[] {
  const hijacking = allRoutes(allFeatures)
    .filter(({ hijack }) => hijack !== undefined)
    .map((one) => `${one.method} ${one.path}`);
  const streaming = Object.entries(operations).flatMap(([name, one]) => ("stream" in one ? [name] : []));
  return [...hijacking, ...streaming].filter(
    (route) => !targets.some(({ name }) => `${name} `.startsWith(`${route} `)),
  );
}

async function makeWorld(lab: TestLab, { image, repository }: Pick<World, "image" | "repository">): Promise<World> {
  const script = "nc -ll -p 7 -e cat & cat <&0 >/dev/null & while sleep 0.2; do echo alive; done";
  const program = ["--init", "--mount", "src=data,dst=/data", "toolbox", "sh", "-c", script];
  await lab.ok(1, "run", "-di", "--name", "near", ...program);
  await lab.ok(
    1,
    ...["service", "create", "-q", "--no-resolve-image", "--name", "cut_far", "--constraint", "node.role==worker"],
    ...["--label", "weft.remote-commands=true", "--label", "com.docker.stack.namespace=cut", ...program],
  );
  const archive = `${lab.lab.dataDirectory}/small.tar`;
  await writeFile(archive, await tarOf({ file: Buffer.alloc(300_000, "small") }));
  await lab.ok(1, "import", archive, image);
  await lab.ok(1, "push", image);
  const id = await lab.ok(1, "service", "ps", "-q", "--no-trunc", "cut_far");
  const task = { id, name: `cut_far.1.${id}` };
  return { socket: lab.host(1).socket, container: "near", service: "cut_far", task, image, repository };
}

async function untilWorkerAnswers(lab: TestLab, { task }: World): Promise<void> {
  await eventually("the worker answers", async () => (await lab.docker(1, "exec", task.name, "true")).code === 0);
}

/** The counts when the work of the last clients has ended. */
async function resourcesAtRest(lab: TestLab, world: World): Promise<ReadonlyMap<string, number>> {
  await untilWorkerAnswers(lab, world);
  const readings: ReadonlyMap<string, number>[] = [];
  return await eventually("the hosts are at rest", async () => {
    const counts = await countResources(lab);
    readings.push(counts);
    const isBackingUp = [...counts.keys()].some((kind) => kind.endsWith("restic"));
    return !isBackingUp && readings.length > 10 && isDeepStrictEqual(counts, readings.at(-10)) && counts;
  });
}
