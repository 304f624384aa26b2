import assert from "node:assert/strict";
import { test } from "node:test";
import type { LeaderVerdict } from "../../../lib/problems/mod.ts";
import { evidenceFrom } from "../../../lib/problems/testing.ts";
import type { Comparison } from "../../../lib/release-rules/mod.ts";
import type { Route, ServiceBaseline } from "../releases/baseline.ts";
import type { ServiceSpec } from "../stack/model.ts";
import { advance, awaitedStep, startRollout } from "./machine.ts";
import type { RolloutPlan, Step } from "./model.ts";
import { outcomeOf } from "./outcome.ts";

/** A service that worked and is updated, unless this says otherwise. Until its rollback, it is as described. */
interface Given extends Partial<Omit<Step, "spec">> {
  readonly spec?: Partial<ServiceSpec>;
  readonly was?: Partial<ServiceBaseline & Route> | "absent";
  /** The keys are the seconds from which each history applies. */
  readonly tasks?: string | Readonly<Record<number, string>>;
  readonly restored?: string;
  readonly route?: Partial<Route>;
  /** The second from which the route is as usual. */
  readonly routeUntil?: number;
  readonly replicas?: number;
  readonly update?: string;
  /** The leader's verdict. The keys are the seconds from which each applies. */
  readonly leader?: Readonly<Record<number, LeaderVerdict | undefined>>;
  /** The command doubts its requests until this second, and then finds them worse. */
  readonly worseAt?: number;
  readonly closedPort?: number;
  readonly hasNoPort?: boolean;
  readonly failedCheck?: string;
  readonly refusal?: string;
  readonly data?: "same image" | "new image";
}

function specOf(Name: string, { data, spec }: Given, version: string): ServiceSpec {
  const Mounts = data ? [{ Type: "volume", Source: "data", Target: "/data" }] : [];
  const ContainerSpec = { Image: data === "same image" ? "" : version, Env: [version], Mounts };
  return { Name, Labels: {}, Mode: {}, TaskTemplate: { ContainerSpec }, ...spec };
}

function comparisonAt(nowMs: number, worseAt: number): Comparison {
  const first = { fromMs: 0, untilMs: 0 };
  const previous = { requests: 100, failed: 0, slow: 0, unanswered: 0, durationMs: 10_000, badSeconds: 0 };
  const doubt = { kind: "control", previous, first, hasStandby: false } as const;
  return nowMs < worseAt * 1000 ? doubt : { kind: "worse", hasStandby: false, now: previous, previous, served: first };
}

/** @returns the actions with their seconds, and the verdict. The service `orphan` hands something over to `heir`. */
function run(services: Readonly<Record<string, Given>>, more: Partial<RolloutPlan> = {}, continued: string[] = []) {
  const all = Object.entries(services);
  const routeOf = (service: string) => ({ service, route: `${service}/`, fault: "", status: 200 });
  const usual = {
    isWorking: true,
    isOneShot: false,
    hasCrashed: false,
    hasExited: false,
    ports: [],
    isCheckSuspect: false,
  };
  const before = all.flatMap(([name, one]) =>
    one.was === "absent" ? [] : { ...usual, ...routeOf(name), name, spec: specOf(name, one, "old"), ...one.was },
  );
  const steps = all.map(([name, one]) => {
    const spec = specOf(name, one, "new");
    return { ...awaitedStep(spec), isWritten: true, isChanged: true, ...one, spec };
  });
  const handovers = [
    { from: "orphan", to: "heir", resource: "port" },
    { from: "a", to: "b", resource: "port" },
  ];
  const baseline = { services: before, routes: [...before, routeOf("foreign")], handovers };
  const limits = { timeoutMs: 200_000, maxWatchMs: 60_000, shouldRollBack: true, lastRelease: 7 };
  let rollout = startRollout({ stack: "shop", steps, orphans: [], baseline, ...limits, ...more }, continued, 0);
  const log: string[] = [];
  for (let nowMs = 0, turns = 0; ++turns < 600;) {
    const undos = rollout.phase.kind === "undoing" ? rollout.phase.undos : undefined;
    const now = all.flatMap(([name, given]) => {
      const undo = undos?.find((one) => one.name === name)?.kind;
      const one: Given = undo === "restore" ? { tasks: given.restored ?? "running" } : given;
      const { tasks = "running", update = "", replicas = 1, routeUntil = Number.POSITIVE_INFINITY } = one;
      const route = nowMs < routeUntil * 1000 ? one.route : {};
      const history =
        typeof tasks === "string" ? tasks : Object.entries(tasks).findLast(([at]) => +at * 1000 <= nowMs)?.[1];
      const leaderVerdict = Object.entries(one.leader ?? {}).findLast(([at]) => +at * 1000 <= nowMs)?.[1];
      const specs = {
        Spec: specOf(name, given, one === given ? "new" : "old"),
        PreviousSpec: specOf(name, given, "old"),
      };
      if (undo === "remove" || history === undefined) return [];
      return {
        ...one,
        ...specs,
        ...evidenceFrom(history, { update, replicas, leaderVerdict }),
        route,
        name,
        ID: name,
        Version: { Index: 1 },
      };
    });
    const seen = {
      nowMs,
      state: { services: now, tasks: [], nodes: [] },
      services: new Map(now.map((one) => [one.name, one])),
      routes: rollout.phase.kind === "applying" ? [] : now.map(({ name, route }) => ({ ...routeOf(name), ...route })),
      comparisons: new Map(now.flatMap(({ name, worseAt }) => (worseAt ? [[name, comparisonAt(nowMs, worseAt)]] : []))),
      refusals: new Map(now.flatMap(({ name, refusal }) => (refusal && !undos ? [[name, refusal] as const] : []))),
    };
    const [next, action] = advance(rollout, seen);
    rollout = next;
    const note = (text: string) => log.push(`${nowMs / 1000} ${text}`);
    if (action.kind === "end") {
      const { isDeployed, error = "ok", remarks } = outcomeOf(rollout, seen);
      note([isDeployed ? "deployed" : "failed", error, ...remarks].join(" | ").replaceAll("\n ", ""));
      return log.join(", ");
    }
    if (action.kind === "wait") nowMs += action.delayMs;
    else if (action.kind === "undo")
      note(`(${action.failure.text}) ${action.undos.map(({ kind, name }) => `${kind} ${name}`)}`);
    else for (const { name } of action.changes) note(name);
  }
  return assert.fail(`no end: ${log}`);
}

const same = { isWritten: false, isChanged: false };
const broken = { ...same, was: { isWorking: false } };
const crashes = (count: number, last = "ready") => `${"failed, ".repeat(count)}${last}`;
const lateExits = (count: number) => `${"complete life=15, ".repeat(count)}ready`;
const slow = { tasks: { 0: "starting", 20: "running" } };
const fault = (faultCode: string) => ({ fault: faultCode, faultCode });
const dead = { route: fault("unreachable") };
const errors = { route: { status: 500 } };
const provenWorse = { worseAt: 28 };
const noNode = { tasks: "pending error=no_suitable_node" };
const needsDb = { dependencies: ["db"], strictDependencies: ["db"] };
const published = {
  EndpointSpec: { Ports: [80, 81].map((TargetPort) => ({ TargetPort, Protocol: "", PublishMode: "" })) },
};
const checked = { TaskTemplate: { ContainerSpec: { Healthcheck: { Test: ["CMD", "true"] } } } };
const wrongCheck = { tasks: "starting", failedCheck: "404", was: { isCheckSuspect: true } };
const churn = Object.fromEntries(Array.from({ length: 50 }, (_, at) => [at * 10, `running id=${at}`]));
const twoThenThree = { tasks: { 0: crashes(2), 40: crashes(3) } };
const afterLongDelay = crashes(2, "failed at=60 life=45, ready at=60");
const loading = { route: fault("not-ready"), routeUntil: 40 };
/** The first replica's loop is over at second 35, and the second one's last attempt ends after second 20. */
const firstLoop = crashes(3, "running at=20");
const secondLoop = "failed slot=2 at=15, failed slot=2 at=18, failed slot=2 at=23 life=5, running slot=2 at=25";
const twoLoops = { replicas: 2, tasks: { 0: "starting", 5: firstLoop, 25: `${firstLoop}, ${secondLoop}` } };

/** A worker whose tasks end after so many seconds. */
function exitsEvery(seconds: number, state = "complete"): Given {
  const ends = Array.from({ length: 9 }, (_, index) => `${state} at=${(index + 1) * seconds}`);
  const histories = ends.map((_, count) => [
    count * seconds,
    [...ends.slice(0, count), `running at=${count * seconds}`].join(),
  ]);
  return { route: { service: "other" }, tasks: Object.fromEntries(histories) };
}

const cases: Readonly<Record<string, readonly (readonly [RegExp, ...Parameters<typeof run>])[]>> = {
  "new tasks are watched, and only those": [
    [/^0 web, 15 deployed \| ok$/, { web: {} }],
    [/^0 web, 15 deployed/, { web: { spec: { UpdateConfig: { Monitor: 2e9 } } } }],
    [/^0 web, 2 deployed/, { web: { spec: { UpdateConfig: { Monitor: 2e9 }, ...checked }, was: "absent" } }],
    [/^0 web, 60 deployed/, { web: { spec: { UpdateConfig: { Monitor: 600e9 } } } }],
    [/^0 web, 15 deployed \| ok$/, { web: {} }, { timeoutMs: 1000 }],
    [/^0 web, 0 deployed/, { web: { spec: { TaskTemplate: { ContainerSpec: {} } } } }],
    [/^0 job, 0 deployed \| ok$/, { job: { tasks: "complete" }, db: same }],
    [/^35 deployed/, { web: { ...same, ...slow } }],
    [/^15 deployed/, { web: { ...same, was: { hasCrashed: true } } }],
    [/^15 deployed/, { web: { ...same, tasks: crashes(1, "running") } }],
    [/ 465 \(not ready within.* restore web/, { web: { tasks: churn } }],
  ],
  "changes follow their dependencies, and orphans go last": [
    [/^0 db, 0 api, 20 web, 35 deployed/, { web: { dependencies: ["db"] }, db: slow, api: {} }],
    [/^0 db, 30 web, 45 deployed/, { web: needsDb, db: { closedPort: 80 } }],
    [/^0 web, 0 orphan, 0 heir, 15 other, 15 deployed/, { web: {}, heir: {} }, { orphans: ["other", "orphan"] }],
  ],
  "a change that fails is rolled back": [
    [/ 0 \(failed\) restore web, 0 failed \| .* at web; it was rolled back$/, { web: { tasks: crashes(2) } }],
    [/ 40 \(failed\) remove web, .*it was rolled back$/, { web: { ...twoThenThree, was: "absent" } }],
    [
      / 40 \(failed\) restore web/,
      { db: slow, web: { tasks: { 0: "starting", 5: crashes(2), 40: crashes(2, "failed at=40, ready at=40") } } },
    ],
    [
      / 40 \(failed\)/,
      {
        db: { closedPort: 80 },
        web: { tasks: { 0: "starting", 5: crashes(2), 40: crashes(2, "failed at=40, ready at=40") } },
      },
    ],
    [/ 60 \(failed\)/, { db: slow, web: { tasks: { 0: "starting", 5: crashes(2), 60: afterLongDelay } } }],
    [/ 5 \(failed\)/, { db: { tasks: crashes(1) }, web: { tasks: { 0: "starting", 5: crashes(2) } } }],
    [/ 5 \(failed\)/, { db: { ...same, ...noNode }, web: { tasks: { 0: "starting", 5: crashes(2) } } }],
    [/ 200 \(not ready within/, { db: noNode, web: { tasks: { 0: "starting", 5: crashes(2) } } }],
    [/ 0 \(halted\) restore web/, { web: { update: "rollback_completed" } }],
    [/^0 \(halted\) restore web,/, { web: { update: "paused", isWritten: false } }, {}, ["web"]],
    [/\) restore db,restore web, /, { web: { tasks: "failed" }, db: {} }, {}, ["web"]],
    [/\(taken\) , .*no service was changed$/, { web: { refusal: "taken" } }],
    [/\(it was removed\) restore web/, { web: { tasks: {} } }],
    [/ 15 \(the new health check fails/, { web: { ...wrongCheck, tasks: { 0: "starting id=a", 5: "starting" } } }],
    [/ 10 \(the new health check fails/, { web: wrongCheck }],
    [/ 200 \(not ready/, { web: { ...wrongCheck, closedPort: 80 } }],
    [/ 200 \(not ready/, { web: { ...wrongCheck, was: {} } }],
    [/ 200 \(not ready/, { web: { tasks: "starting", was: wrongCheck.was } }],
    [
      / 200 failed .*failed too: web: not ready.* \| web is down .* See why/,
      { web: { tasks: "failed", restored: "new" } },
    ],
  ],
  "an unchanged service fails the release only if that has broken it, or needs it": [
    [/^0 web, 15 deployed .* have failed: db$/, { db: { ...broken, tasks: "failed" }, web: { dependencies: ["db"] } }],
    [/^0 web, 15 deployed .* have failed: db$/, { db: { ...same, ...noNode }, web: {} }],
    [/^40 deployed .* have failed: db$/, { db: { ...same, ...twoThenThree } }],
    [/^0 deployed \| ok \| db: halted$/, { db: { ...same, update: "paused" } }],
    [/^200 .* at db; no service/, { db: { ...broken, ...noNode }, web: needsDb, api: { dependencies: ["db"] } }],
    [
      /restore db, .* \| web is down \(it has failed repeatedly/,
      { db: { data: "same image" }, web: { ...same, ...twoThenThree } },
    ],
  ],
  "a service may fail while one that it needs is starting": [
    [/^0 db, \d+ deployed \| ok$/, { db: slow, worker: { ...same, ...twoLoops } }],
    [/^0 db, \d+ deployed \| ok$/, { db: slow, worker: { ...same, ...twoLoops } }, { timeoutMs: 30_000 }],
    [
      / deployed \| ok$/,
      { api: loading, worker: { ...same, tasks: { 0: "running", 5: crashes(3), 42: crashes(3, "running") } } },
    ],
    [/ deployed \| ok$/, { api: loading, web: { ...errors, routeUntil: 42 } }],
    [/ 5 \(failed\)/, { api: { ...loading, was: "absent" }, db: { tasks: { 0: "running", 5: crashes(2) } } }],
    [/ 230 \(.* restore web/, { api: { route: loading.route }, web: { route: loading.route } }],
  ],
  "a worker may exit with 0 after its work, unless an update makes it do so": [
    [/ 15 deployed \| ok/, { worker: { ...exitsEvery(8), was: "absent" } }],
    [/ 35 deployed \| ok/, { web: slow, worker: { ...exitsEvery(5), was: { hasExited: true } } }],
    [/ 35 deployed \| ok/, { web: slow, worker: { ...exitsEvery(8), ...same, was: { hasExited: true } } }],
    [/restore worker/, { worker: exitsEvery(8) }],
    [/ 40 \(its tasks keep exiting.* restore web/, { web: { tasks: { 0: lateExits(2), 40: lateExits(3) } } }],
    [/remove worker/, { web: slow, worker: { ...exitsEvery(4), was: "absent" } }],
    [/remove worker/, { worker: { ...exitsEvery(8, "failed"), was: "absent" } }],
    [/remove web/, { web: { ...exitsEvery(8), route: {}, was: "absent" } }],
  ],
  "a route fails the release if it has become worse": [
    [/ 10 .* routes; it was rolled back: web\/ \(web\): its front page has status 500$/, { web: errors }],
    [/ 10 .* restore web/, { web: { route: { status: 500, requests: { good: 9, failed: 1 } } } }],
    [/ 10 .* restore web/, { web: { route: { status: 500, requests: { good: 4, failed: 0 } } } }],
    [/ 10 .* restore web/, { web: { ...errors, was: { faultCode: "failing" } } }],
    [/ 120 .* restore api/, { api: {}, web: { ...same, route: { status: 502 } } }],
    [/ 40 .* restore web/, { db: { closedPort: 80 }, web: errors }],
    [/ 129 .* restore web/, { db: { closedPort: 80, hasNoPort: true }, web: errors }],
    [/ 120 .* restore web/, { web: { route: { status: 504, requests: { good: 9, failed: 0 } } } }],
    [/ 60 .* restore web/, { web: dead }],
    [/ 230 .* restore web/, { web: { route: fault("not-ready") } }],
    [/ 0 .* restore web/, { web: { route: { ...fault("invalid-labels"), route: "label" } } }],
    [/ 230 .* failed at web; it was/, { web: { closedPort: 80, spec: published } }],
    [/ 60 deployed .* not served: web\/ \(web\): unreachable$/, { web: { ...dead, was: dead.route } }],
    [/ 230 deployed .* not served/, { web: { route: fault("not-ready"), was: "absent" } }],
  ],
  "the command waits for a comparison of requests, and rolls nothing back for its own": [
    [/ 28 .* nothing was rolled back \| .* If it is the release, go back with: weft rollback/, { web: provenWorse }],
    [/ 28 .* failed at web, /, { db: {}, web: { ...same, ...provenWorse } }],
    [/ 40 deployed \| ok$/, { web: { leader: { 0: "comparing", 40: undefined } } }, { timeoutMs: 1000 }],
    [/ 480 deployed \| ok$/, { web: { leader: { 0: "comparing" } } }],
    [/ 28 .* nothing was rolled back/, { web: { ...errors, ...provenWorse } }],
    [/upgraded its files, .* weft rollback -p shop --no-jobs 7$/, { web: { ...provenWorse, data: "new image" } }],
  ],
  "other faults are named, but fail nothing": [
    [/ 15 deployed \| ok \| web: .* 502$/, { web: { route: { status: 502 }, was: { status: 502 } } }],
    [/ 15 deployed \| ok \| web: [^|]* 503$/, { web: { route: { status: 503 } }, db: {} }],
    [/ 15 deployed \| ok \| web: .* 501$/, { web: { route: { status: 501, requests: { good: 5, failed: 0 } } } }],
    [/ 15 deployed \| ok \| web: .* 500$/, { web: { ...errors, was: { status: undefined } } }],
    [/ 15 deployed \| ok \| web: .* over 10 %/, { web: { route: { requests: { good: 44, failed: 5 } } } }],
    [/ 15 deployed \| ok$/, { web: { route: { requests: { good: 45, failed: 5 } } } }],
    [/ 15 deployed \| ok$/, { web: { route: { requests: { good: 0, failed: 4 } } } }],
    [/ 30 deployed \| ok \| web: .*no proxy has confirmed/, { web: { route: { checkedBy: 0 } } }],
    [/ 30 deployed \| ok \| web: it does not listen on port 9$/, { web: { closedPort: 9, spec: published } }],
    [/ok \| web: web\/ is not served any more$/, { web: { route: { route: "other/" } }, db: {} }],
    [/ok \| web: web\/: its front page has status 404, and had 200$/, { web: { route: { status: 404 } } }],
    [/ok \| web: .* 400, and had 302$/, { web: { route: { status: 400 }, was: { status: 302 } } }],
    [/ok$/, { web: { route: { status: 404 }, was: { status: 400 } } }],
    [/ok$/, { web: { route: { status: 404 }, was: { status: undefined } } }],
    [/ok$/, { web: { route: { route: "other/" }, was: dead.route } }],
  ],
  "a service that is left impaired is named with a command that leads to a spec that has worked": [
    [
      /nothing was rolled back \| db is down .* Unless .* rollback db$/,
      { db: { tasks: "starting", data: "new image" } },
    ],
    [/except for db: .* db is failing .* Unless .* rollback db$/, { web: {}, db: { ...errors, data: "new image" } }],
    [/restore db/, { db: { tasks: "starting", data: "same image" } }],
    [/restore db/, { db: { ...noNode, data: "new image" } }],
    [/leave db.* \| db: db\/: .* 503$/, { db: { data: "same image", route: { status: 503 } }, web: errors }],
    [/nothing was rolled back$/, { job: { tasks: "failed", spec: { Mode: { GlobalJob: {} } } } }],
    [/nothing was rolled back$/, { job: { tasks: "failed", was: { isOneShot: true } } }],
    [
      /the manager has rolled back only web;/,
      { web: { update: "rollback_completed" }, worker: {} },
      { shouldRollBack: false },
    ],
    [/last release .* Bring it back with: docker/, { web: { tasks: "failed" } }, { shouldRollBack: false }],
    [
      /Unless .* --no-jobs 7$/,
      { db: { data: "new image" }, web: { tasks: "failed", was: broken.was } },
      { shouldRollBack: false },
    ],
  ],
};

for (const [title, rows] of Object.entries(cases)) {
  for (const [index, [expected, ...given]] of rows.entries())
    test(`${title} (${index + 1})`, () => assert.match(run(...given), expected));
}
