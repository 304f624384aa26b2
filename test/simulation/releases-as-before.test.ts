// Each deployment is given to the last release too, and must end in the same way: a good one passes, and a bad one does not.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { seededRandom } from "../../src/lib/base/random.ts";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { TaskSchema } from "../../src/lib/wire/gen/swarm_objects_pb.ts";
import { imageOf } from "../../src/swarm/manager/orchestrator/testing.ts";
import { unpackRelease } from "../support/earlier-release.ts";
import { changes } from "./release-cases.ts";
import { currentCode, importCode, type ReleaseCode, withClientOf } from "./release-code.ts";
import { type Program, ReleaseWorld } from "./release-world.ts";

const never = Number.POSITIVE_INFINITY;
const sound: Program = { listensAt: 2, crashesAt: never, frontPage: 200, otherPages: 200 };

const programs: readonly Partial<Program>[] = [
  ...changes.filter(({ host }) => host === undefined).map(({ program }) => program),
  { listensAt: 25 },
  { listensAt: 100 },
  { opensOtherPortAt: 0, listensAt: 45 },
  { opensOtherPortAt: 0, listensAt: 100 },
  { opensOtherPortAt: 2, listensAt: never },
  { needsLock: true },
  { opensOtherPortAt: 0, needsLock: true },
  { needsWebAt: 8 },
  { exitsAt: 1 },
  { listensAt: 1, exitsAt: 4 },
  { listensAt: 1, exitsAt: 4, hasOwnCheck: true },
  { listensAt: 1, exitsAt: 8 },
  { exitsAt: 30 },
  { listensAt: never, exitsAt: 4 },
  { frontPage: 404 },
  { frontPage: 501 },
  { frontPage: 502, otherPages: 502 },
  { faults: { errors: 0.02 } },
  { faults: { errors: 0.24 } },
  { faults: { errors: 0, hangs: 0.17 } },
];

const route = { "com.docker.lb.hosts": "shop.example", "com.docker.lb.port": "80" };

interface Shape {
  /** The service that gets the program. Visitors reach `web`, and get the errors of `api` too. */
  readonly service: "web" | "api";
  readonly settings?: object;
  readonly labels?: object;
}

const shapes: readonly Shape[] = [
  { service: "web" },
  { service: "web", labels: { "weft.blue-green": "off" } },
  { service: "web", labels: { "weft.ready-port": "off" } },
  { service: "web", settings: { deploy: { update_config: { order: "stop-first" } } } },
  { service: "web", settings: { volumes: [{ type: "bind", source: "/srv/data", target: "/data" }] } },
  { service: "api" },
  { service: "api", settings: { ports: [{ target: 80, published: "81", mode: "host" }] } },
];

/** The stack's other service gets one of these, if the release changes it too. */
const neighbours: readonly Partial<Program>[] = [
  {},
  { listensAt: 25 },
  { listensAt: 100 },
  { listensAt: never },
  { crashesAt: 1 },
  { crashesAt: 20, listensAt: never },
  { exitsAt: 1 },
  { needsWebAt: 1 },
  { needsWebAt: 8 },
];

/** Any `programs.length * shapes.length` seeds in a row have each program in each shape. */
function caseOf(seed: number) {
  const random = seededRandom(seed);
  const pick = <T>(...all: readonly T[]) => all[random.below(all.length)] ?? assert.fail();
  return {
    seed,
    program: { ...sound, ...programs[seed % programs.length] },
    shape: shapes[((seed % programs.length) + Math.floor(seed / programs.length)) % shapes.length] ?? assert.fail(),
    predecessor: pick("sound", "sound", "alike", "none"),
    hasCheck: pick(false, true),
    replicas: pick(1, 1, 3),
    timeoutMs: pick(20_000, 180_000),
    visitors: pick(0, 1 / 60, 5, 5, 100),
    commonErrors: pick(0, 0, 0.01, 0.3),
    event: pick("none", "none", "scanner", "outage"),
    neighbour:
      random.below(2) === 0
        ? undefined
        : { program: { ...sound, ...pick(...neighbours) }, hasCheck: pick(false, true) },
  };
}
type Case = ReturnType<typeof caseOf>;

function projectOf({ shape, hasCheck, replicas, neighbour }: Case, image: "old" | "new") {
  const check = { healthcheck: { test: ["CMD", "listens"] } };
  const other = { ...(neighbour?.hasCheck && check), image: neighbour && image === "new" ? "neighbour" : "sound" };
  const changed = { ...shape.settings, ...(hasCheck && check), image, scale: replicas };
  const [web, api] = shape.service === "web" ? [changed, other] : [other, changed];
  return { services: { web: { ...web, labels: { ...route, ...shape.labels } }, api } };
}

/** The outcome is the command's exit status, and the images that the services have when the standby has ended. */
async function deploy(given: Case, code: ReleaseCode) {
  const { seed, program, predecessor, event, neighbour } = given;
  const old = predecessor === "alike" ? { ...program } : { ...sound };
  const images = { sound, old, new: program, neighbour: neighbour?.program ?? sound };
  const world = await ReleaseWorld.open(seed, new Map(Object.entries(images)), code);
  const release = (image: "old" | "new") => world.deploy(code.client.stackOf(projectOf(given, image)));

  world.visitors = given.visitors;
  world.commonErrors = given.commonErrors;
  if (predecessor !== "none") {
    await release("old");
    await world.pass(60);
  }

  world.timeoutMs = given.timeoutMs;
  world.swarm.clock.after(8000, () => {
    if (event === "scanner") world.scans = 10;
    if (event === "outage") world.commonErrors = 0.6;
  });
  const { exit } = await release("new");

  const services = () => world.swarm.objects.list("service");
  const hasStandby = services().some(({ weftBlueGreen }) => weftBlueGreen !== undefined);
  if (hasStandby) for (let seconds = 0; seconds < 330; seconds += 10) await world.pass(10);

  const kept = services().map(({ id, spec }) => `${id} has ${imageOf(create(TaskSchema, { spec: spec?.task }))}`);
  return { exit, outcome: [`exit ${exit}`, ...kept.sort()].join(", "), output: world.lines.join("\n") };
}

type Result = Awaited<ReturnType<typeof deploy>>;

/** The changelog has each of these differences. */
function isIntended({ program, neighbour }: Case, before: Result, now: Result): boolean {
  if (before.exit === 1 && now.exit === 0) {
    const hasWaitedForPort =
      /not listening on.*not ready within the timeout|not ready within the timeout: .*not listening on/s.test(
        before.output,
      );
    const needsOther = [program, neighbour?.program].some((one) => one?.needsWebAt !== undefined);
    return hasWaitedForPort || needsOther;
  }
  const isWithoutPort = [program, neighbour?.program].some((one) => one?.needsLock || one?.listensAt === never);
  return now.exit === 1 && isWithoutPort && / failed: .*not listening on/.test(now.output);
}

const { seed: first, count } = searchOf({ sample: 2 * programs.length, round: programs.length * shapes.length });

const tree = await unpackRelease("3c597170b");
after(() => tree[Symbol.dispose]());
const earlierCode = await importCode(tree.path);

test("a client and a leader of different releases agree on a rollback for requests", async () => {
  const usual = { predecessor: "sound", timeoutMs: 180_000, visitors: 5, commonErrors: 0, event: "none" } as const;
  const cases = [
    [withClientOf(earlierCode, currentCode), { faults: { errors: 0.24 } }, "requests failed"],
    [withClientOf(currentCode, earlierCode), { faults: { errors: 0.24 } }, "requests failed"],
    [withClientOf(earlierCode, currentCode), { requestMs: 1000 }, "too slow for its traffic"],
    [withClientOf(currentCode, earlierCode), { requestMs: 1000 }, "too slow for its traffic"],
  ] as const;

  for (const [code, change, reason] of cases) {
    const given: Case = {
      ...caseOf(0),
      ...usual,
      neighbour: undefined,
      program: { ...sound, ...change },
      shape: { service: "web" },
    };
    const { exit, output } = await deploy(given, code);
    assert.equal(exit, 1, output);
    assert.match(output, new RegExp(`comparing its requests.*${reason}.*it was rolled back`, "s"));
  }
});

test(`${count} deployments end as with the last release`, async (t) => {
  let passed = 0;
  const differences: string[] = [];

  for (let seed = first; seed < first + count; seed++) {
    const given = caseOf(seed);
    const [before, now] = [await deploy(given, earlierCode), await deploy(given, currentCode)];
    if (now.exit === 0) passed++;
    if (now.outcome === before.outcome || isIntended(given, before, now)) continue;

    const sides = [`before: ${before.outcome}`, before.output, `now: ${now.outcome}`, now.output];
    differences.push([`SEED=${seed} ${JSON.stringify(given)}`, ...sides].join("\n"));
  }

  t.diagnostic(`${passed} pass, ${count - passed} fail`);
  assert.equal(differences.length, 0, differences.join("\n\n"));
});
