import { isLocalName } from "../../../core/network/mod.ts";
import { ageOf } from "../../../lib/base/human-duration.ts";
import {
  describeFailedLookup,
  describeMissingNodes,
  type FailedLookup,
  failsOften,
  isMistake,
} from "../../../lib/problems/mod.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { nameOfService } from "../../../swarm/shared/mod.ts";
import { type FailureReport, readFailedLookups } from "../../lookups/mod.ts";
import { type Cause, cause } from "../host/check.ts";
import { advise, run } from "../remedy.ts";
import { isScaledToZero, withoutTask } from "./call-causes.ts";
import { about, type SwarmCause, type SwarmCheck, type SwarmResult } from "./check.ts";

/** Reports the names that services do not get. Many programs ask for names that do not exist, so most are notes. */
export const failedLookupsCheck: SwarmCheck = {
  name: "failed-lookups",
  isCostly: true,
  async examine(sources, signal) {
    const report = await readFailedLookups(sources, "", signal);
    const services = report.failures.length === 0 ? [] : await sources.swarm.control().services();
    return findFailedLookups(report, { services, nowMs: sources.clock.wall().getTime() });
  },
};

/** A person who tries a name in a task's shell stays below this. */
const minCount = 10;
const minDurationMs = 30_000;
/** A program may give a misspelt name up for minutes. */
const maxSilenceMs = { ofMistake: 5 * 60_000, ofOthers: 60_000 };
const maxFindings = 20;

interface Facts {
  readonly services: readonly Service[];
  readonly nowMs: number;
}

/** Pure. */
export function findFailedLookups(report: FailureReport, facts: Facts): SwarmResult {
  const { failures, missingNodes, isComplete } = report;
  const recent = failures.filter((failure) => {
    return facts.nowMs - failure.lastSeenMs <= maxSilenceMs[isMistake(failure) ? "ofMistake" : "ofOthers"];
  });
  const problems = recent
    .filter(({ isCurrent, count }) => isCurrent && count >= minCount)
    .flatMap((failure) => {
      return about(`${failure.service}/${failure.name}`, causeOf(failure, facts)).map((found) => ({ failure, found }));
    })
    .slice(0, maxFindings);
  const others = recent.filter((failure) => !problems.some((problem) => problem.failure === failure));

  const seen = [
    `${failures.length} names did not resolve, which weft lookups lists`,
    ...describeMissingNodes(missingNodes),
  ];
  return {
    seen: seen.join("; "),
    causes: problems.map(({ found }) => found),
    notes: [...Map.groupBy(others, ({ service }) => service).values()].flatMap((all) => noteOn(all, facts)),
    undecidedPrefixes: isComplete ? [] : [""],
  };
}

/** One note for all names of a service. */
function noteOn([first, ...more]: readonly FailedLookup[], { nowMs }: Facts): readonly SwarmCause[] {
  if (first === undefined) return [];
  const { evidence, ...rest } = textsOf(first, nowMs);
  const others = more.length === 0 ? [] : [`${more.length} more of its names did not resolve`];
  const remedy = advise`see all of its lookups with: ${run`weft lookups ${first.service} --follow`}`;
  return about(first.service, cause("WEFT674", "warning", { ...rest, evidence: [...evidence, ...others], remedy }));
}

function textsOf(failure: FailedLookup, nowMs: number) {
  const { service, status, firstSeenMs, lastSeenMs, nodes } = failure;
  const evidence = [
    `first ${ageOf(firstSeenMs, nowMs)} and last ${ageOf(lastSeenMs, nowMs)}, on ${nodes.join(", ")}`,
    `the last answer was ${status}`,
  ];
  return { what: describeFailedLookup(failure), evidence, service };
}

function causeOf(failure: FailedLookup, { services, nowMs }: Facts): Cause | undefined {
  const { service, name, firstSeenMs, lastSeenMs, lastMinute, hint } = failure;
  const texts = textsOf(failure, nowMs);

  if (hint?.kind === "similar" && isMistake(failure)) {
    const remedy = `if it means ${hint.name}, correct the name in the settings of ${service}, and deploy it again`;
    return cause("WEFT108", "warning", { ...texts, remedy });
  }
  if (hint?.kind === "other-network") {
    const addNetwork = run`docker service update --network-add ${hint.network} ${service}`;
    const remedy = advise`if it should reach ${hint.name}, give both a common network in the Compose file, or run: ${addNetwork}`;
    return cause("WEFT109", "warning", { ...texts, remedy });
  }
  if (lastSeenMs - firstSeenMs < minDurationMs) return undefined;

  // The check of services reports those that should have tasks.
  const wanted = services.find((one) => hint?.kind === "no-task" && nameOfService(one) === hint.name);
  if (wanted !== undefined && isScaledToZero(wanted)) {
    const { what, remedy } = withoutTask(wanted, [], nowMs);
    return cause("WEFT674", "error", { ...texts, evidence: [what, ...texts.evidence], remedy });
  }

  const isUnsteady =
    !isLocalName(name) && lastMinute.answered > 0 && failsOften({ ...lastMinute, good: lastMinute.answered });
  if (!isUnsteady) return undefined;
  const remedy = advise`see each lookup and its answer with: ${run`weft lookups ${service} --follow`}`;
  return cause("WEFT674", "warning", { ...texts, remedy });
}
