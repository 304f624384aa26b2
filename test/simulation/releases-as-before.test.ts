// A deployment that fails is given to release 0.6.0 too. If it succeeds there, docs/upgrades.md must list the reason.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../src/lib/base/random.ts";
import { imageOf } from "../../src/swarm/manager/orchestrator/testing.ts";
import { unpackRelease } from "../support/earlier-release.ts";
import { changes } from "./release-cases.ts";
import { currentCode, importCodeOf060, type ReleaseCode } from "./release-code.ts";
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
  readonly year?: number;
}

const shapes: readonly Shape[] = [
  { service: "web" },
  { service: "web", year: 2027 },
  { service: "web", labels: { "weft.ready-port": "off" } },
  { service: "web", settings: { deploy: { update_config: { order: "stop-first" } } } },
  { service: "web", settings: { volumes: [{ type: "bind", source: "/srv/data", target: "/data" }] } },
  { service: "api" },
  { service: "api", settings: { ports: [{ target: 80, published: "81", mode: "host" }] } },
];

/** Any `programs.length * shapes.length` seeds in a row have each program in each shape. */
function caseOf(seed: number) {
  const random = seededRandom(seed);
  const pick = <T>(...all: readonly T[]) => all[random.below(all.length)] ?? assert.fail();
  return {
    seed,
    program: { ...sound, ...programs[seed % programs.length] },
    shape: shapes[Math.floor(seed / programs.length) % shapes.length] ?? assert.fail(),
    predecessor: pick("sound", "sound", "alike", "none"),
    hasCheck: pick(false, true),
    replicas: pick(1, 1, 3),
    timeoutMs: pick(20_000, 180_000),
    visitors: pick(0, 1 / 60, 5, 5, 100),
    commonErrors: pick(0, 0, 0.01, 0.3),
    event: pick("none", "none", "scanner", "outage"),
  };
}
type Case = ReturnType<typeof caseOf>;

function projectOf({ shape, hasCheck, replicas }: Case, image: string, moreLabels: object) {
  const check = hasCheck && { healthcheck: { test: ["CMD", "listens"] } };
  const services = { web: { image: "sound", labels: { ...route, ...shape.labels, ...moreLabels } }, api: {} };
  const changed = { ...services[shape.service], ...shape.settings, ...check, image, scale: replicas };
  return {
    "x-weft-defaults": shape.year,
    services: { ...services, api: { image: "sound" }, [shape.service]: changed },
  };
}

/** A deployment has succeeded if the command has, and the leader has not gone back when the standby ends. */
async function deploy(given: Case, code: ReleaseCode, moreLabels = {}) {
  const { seed, program, predecessor, event } = given;
  const images = { sound, old: predecessor === "alike" ? { ...program } : { ...sound }, new: program };
  const world = await ReleaseWorld.open(seed, new Map(Object.entries(images)), code);
  const release = (image: string) => world.deploy(code.client.stackOf(projectOf(given, image, moreLabels)));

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

  const hasStandby = exit === 0 && world.swarm.service("shop_web").weftBlueGreen !== undefined;
  if (hasStandby) for (let seconds = 0; seconds < 330; seconds += 10) await world.pass(10);
  const isUndone = hasStandby && world.swarm.running("shop_web").some((task) => imageOf(task) === "old");
  return { hasSucceeded: exit === 0 && !isUndone, output: world.lines.join("\n") };
}

/** Whether the manual says that this deployment may fail now: more of its visitors' requests fail than before it. */
function isListed({ program, predecessor, event, shape }: Case): boolean {
  const failsRequests = program.faults !== undefined || program.otherPages >= 500;
  const hasStandby = shape.year !== undefined;
  return (failsRequests && predecessor === "sound") || (event === "outage" && !hasStandby);
}

/** The same, and the advised label makes it succeed again. */
async function isCorrected(given: Case): Promise<boolean> {
  if (!isListed(given)) return false;

  const { hasSucceeded } = await deploy(given, currentCode, { "weft.compare-requests": "false" });
  return hasSucceeded;
}

const first = Number(process.env["SEED"] ?? 0);
const count = Number(process.env["RELEASES"] ?? programs.length * shapes.length);

test(`of ${count} deployments, only those with failed requests fail now and succeeded in 0.6.0`, async (t) => {
  using tree = await unpackRelease("2b330f6b");
  const earlierCode = await importCodeOf060(tree.path);
  const counts = { succeed: 0, failInBoth: 0, corrected: 0 };
  const unlisted: string[] = [];

  for (let seed = first; seed < first + count; seed++) {
    const given = caseOf(seed);
    const now = await deploy(given, currentCode);
    if (now.hasSucceeded) {
      counts.succeed++;
    } else if (!(await deploy(given, earlierCode)).hasSucceeded) {
      counts.failInBoth++;
    } else if (await isCorrected(given)) {
      counts.corrected++;
    } else {
      unlisted.push(`SEED=${seed} ${JSON.stringify(given)}\n${now.output}`);
    }
  }

  t.diagnostic(
    `${counts.succeed} succeed, ${counts.failInBoth} fail in both, ${counts.corrected} are corrected results`,
  );
  assert.equal(unlisted.length, 0, unlisted.join("\n\n"));
  // This also shows that the earlier code runs, and is not the current one.
  if (count >= programs.length * shapes.length) assert.ok(counts.corrected > 0);
});
