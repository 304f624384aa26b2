import assert from "node:assert/strict";
import { test } from "node:test";
import { evidenceFrom } from "../../problems/testing.ts";
import { awaitedStep, startRollout } from "./machine.ts";
import { progressOf } from "./progress.ts";
import { progressReporter } from "./report.ts";

function reportClosedPort(Labels: Record<string, string>): string {
  const step = awaitedStep({ Name: "web", Labels, Mode: {}, TaskTemplate: { ContainerSpec: { Image: "web" } } });
  const baseline = { services: [], routes: [], handovers: [] };
  const limits = { timeoutMs: 200_000, maxWatchMs: 60_000, shouldRollBack: true, lastRelease: 7 };
  const rollout = startRollout({ stack: "shop", steps: [step], orphans: [], baseline, ...limits }, [], 0);
  const seen = {
    nowMs: 0,
    state: { services: [], tasks: [], nodes: [] },
    services: new Map([["web", { ...evidenceFrom("running", { replicas: 1 }), closedPort: 80 }]]),
    routes: [],
    refusals: new Map<string, string>(),
  };
  const lines: string[] = [];
  progressReporter((line) => lines.push(line))({ ...rollout, progress: [progressOf(step, rollout, seen)] }, seen);
  return lines.join("\n");
}

test("weft.ready-port is advised only to a service that lacks it", () => {
  assert.match(reportClosedPort({}), /the label weft.ready-port=80/);
  assert.match(reportClosedPort({ "weft.ready-port": "80" }), /does not listen on port 80[^\n]*$/);
});
