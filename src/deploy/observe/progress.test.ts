import assert from "node:assert/strict";
import { test } from "node:test";
import type { ServiceSpec } from "../stack/model.ts";
import type { Service, Task } from "./docker-api.ts";
import { progressOf } from "./progress.ts";

const template = (Image: string, Condition = "any") => ({ ContainerSpec: { Image }, RestartPolicy: { Condition } });

function service(spec: Partial<ServiceSpec> = {}, more: Partial<Service> = {}): Service {
  const Spec = {
    Name: "web",
    Labels: {},
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: template("new"),
    ...spec,
  };
  return { ID: "s", Version: { Index: 1 }, Spec, ...more };
}

function task(State: string, more: Partial<Task> = {}): Task {
  const DesiredState = ["failed", "complete"].includes(State) ? "shutdown" : "running";
  const Status = { State, ...(State === "failed" && { Err: "exit 3" }) };
  return {
    ID: crypto.randomUUID(),
    ServiceID: "s",
    CreatedAt: "2026-01-01",
    Slot: 1,
    Spec: template("new"),
    DesiredState,
    Status,
    ...more,
  };
}

const kindOf = (one: Service, tasks: readonly Task[], ignored: readonly Task[] = []) =>
  progressOf(one, {
    tasks: [...ignored, ...tasks],
    nodes: [{ ID: "lost", Status: { State: "down" } }],
    isUpdated: true,
    ignored: new Set(ignored.map(({ ID }) => ID)),
  }).kind;

test("a service is ready when its current tasks run and no earlier one does", () => {
  const old = task("running", { Spec: template("old") });
  assert.equal(kindOf(service(), [old]), "starting");
  assert.equal(kindOf(service(), [old, task("running")]), "starting");
  assert.equal(kindOf(service(), [{ ...old, NodeID: "lost" }, task("running")]), "ready");
  assert.equal(kindOf(service(), [task("failed"), task("running")]), "ready");
  assert.equal(kindOf(service({ Mode: { Global: {} } }), []), "starting");
  assert.equal(kindOf(service({ Mode: { Replicated: { Replicas: 0 } } }), []), "ready");
});

test("only failures of this deployment count, and exit status 0 is one for a service that must run", () => {
  const three = (state: string) => [task(state), task(state), task(state)];
  assert.equal(kindOf(service(), three("failed")), "crashing");
  assert.equal(kindOf(service(), three("complete")), "crashing");
  assert.equal(kindOf(service(), [task("starting")], three("failed")), "starting");
  assert.equal(kindOf(service({}, { UpdateStatus: { State: "paused" } }), [task("failed")]), "failed");
});

test("a job is judged by its latest run", () => {
  const Mode = { ReplicatedJob: { TotalCompletions: 1 } };
  const job = service({ Mode, TaskTemplate: template("new", "none") }, { JobStatus: { JobIteration: { Index: 2 } } });
  const run = (state: string, Index: number) => task(state, { JobIteration: { Index } });
  assert.equal(kindOf(job, [run("complete", 1), run("running", 2)]), "starting");
  assert.equal(kindOf(job, [run("complete", 1), run("failed", 2)]), "failed");
  assert.equal(kindOf(job, [run("failed", 1), run("complete", 2)]), "ready");
});

test("a task from before a new constraint does not count while the manager replaces tasks", () => {
  const TaskTemplate = { ...template("new"), Placement: { Constraints: ["node.role==worker"] } };
  const during = (State: string) => service({ TaskTemplate }, { UpdateStatus: { State } });
  assert.equal(kindOf(during("updating"), [task("running")]), "starting");
  assert.equal(kindOf(during("updating"), [task("running", { Spec: TaskTemplate })]), "ready");
  assert.equal(kindOf(during("completed"), [task("running")]), "ready");
});

test("after a rollback, a command that is not restarted is judged by its new run", () => {
  const Spec = template("first", "none");
  const once = service({ TaskTemplate: Spec });
  const history = [task("complete", { Spec }), task("complete", { Spec: template("second", "none") })];
  assert.equal(kindOf(once, [], history), "starting");
  assert.equal(kindOf(once, [task("preparing", { Spec })], history), "starting");
  assert.equal(kindOf(once, [task("failed", { Spec })], history), "failed");
  assert.equal(kindOf(once, [task("complete", { Spec })], history), "ready");
});
