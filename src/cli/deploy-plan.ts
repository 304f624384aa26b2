// Every command that changes a stack passes these checks.

import type { HttpStatus } from "../api/contract/mod.ts";
import { systemClock } from "../base/clock.ts";
import { visible } from "../base/foreign-text.ts";
import { parseGoDuration } from "../base/go-values.ts";
import { humanSize } from "../base/human-size.ts";
import type {
  Change,
  ChangedValue,
  DockerApi,
  Finding,
  Origin,
  PreparedDeployment,
  Stack,
  SwarmState,
  Unmount,
} from "../deploy/mod.ts";
import { backUpStack } from "./backups.ts";
import type { Command, ParsedArguments } from "./command.ts";
import { loadDeploy, operatorName } from "./deploy-project.ts";
import { partsOf } from "./option-values.ts";
import { print, printLine, table } from "./output.ts";
import { callWeft } from "./weft-api.ts";

const defaultTimeoutMs = 600_000;

export const planOptions = {
  unmount: { value: "SERVICE:PATH", about: "confirm that this path loses its current data", isRepeated: true },
  timeout: {
    value: "TIME",
    about: "how long to wait for services to become healthy (default 10m)",
    takes: { expected: "a time such as 90s or 5m", fits: (text) => (parseGoDuration(text) ?? 0) > 0 },
  },
} satisfies Command["options"];

export function timeoutMsOf({ value }: ParsedArguments): number {
  return parseGoDuration(value("timeout") ?? "") ?? defaultTimeoutMs;
}

export function report(line: string): void {
  printLine(visible(line));
}

/** This fails on dockerd, which has neither the events nor the labels that a deployment needs. */
export function httpStatus(signal: AbortSignal, awaited: readonly string[] = []): Promise<HttpStatus> {
  return callWeft("GET /weft/http", { query: { wait: awaited.join() } }, signal);
}

/** @returns the routes that the plan opens. @throws {Error} with all that keeps it from being deployed. */
export async function checkPlan(api: DockerApi, deployment: PreparedDeployment, given: ParsedArguments) {
  const deploy = await loadDeploy();
  const { stack, swarm, unmounts, shouldPrune } = deployment;
  const unasked = deploy.unconfirmedUnmounts(unmounts, partsOf(given.value("unmount") ?? ""));
  refuse(stack.name, [
    ...stack.refusals,
    ...deploy.checkHandovers(stack, { services: swarm.services, shouldPrune }),
    ...unasked.map((one) => ({
      owner: `service ${one.service}`,
      key: "volumes",
      text: `${one.path} would lose ${formatData(one, swarm)}: ${one.objection}; or confirm with --unmount ${one.service}:${one.path}`,
    })),
  ]);
  refuse(stack.name, await deploy.checkAtManager(api, deployment));
  return await deploy.checkRouteOpenings(api, deployment);
}

interface ReleaseOptions {
  readonly api: DockerApi;
  readonly given: ParsedArguments;
  /** The translated project, of which the deployment may have a part. */
  readonly whole: Stack;
  readonly deployment: PreparedDeployment;
  readonly origin: Omit<Origin, "by">;
  readonly before: HttpStatus;
  readonly isRollback?: boolean;
}

/** Checks and prints a plan. Unless this is a dry run, it then records a release and rolls it out. */
export async function deployRelease(options: ReleaseOptions, signal: AbortSignal): Promise<void> {
  const deploy = await loadDeploy();
  const { api, given, whole, deployment, before, isRollback = false } = options;
  const { stack, swarm, unmounts } = deployment;
  const openings = await checkPlan(api, deployment, given);
  const changes = deploy.withChangedValues(deployment);
  const { notes } = stack;
  const remarks = [
    ...notes.map((note) => `Note: ${formatFinding(note)}\n`),
    ...unmounts.map((one) => `${formatUnmount(one, swarm)}\n`),
  ];
  print(
    `${remarks.join("")}${deploy.formatRouteOpenings(openings)}${formatChanges(changes)}`,
    { stack: stack.name, notes, changes, unmounts, openings },
    given.has("json"),
  );
  if (given.has("dry-run")) return;

  if (given.has("backup")) await backUpStack(stack.name, signal);
  const origin = { ...options.origin, by: operatorName() };
  const markDeployed = await deploy.beginRelease(api, {
    content: deploy.releaseContentOf(whole, deployment),
    origin,
    changes,
  });
  const onDeployed = async () => {
    await deploy.checkFoldersArrived(api, { stack, swarm, isRollback, overwrite: given.values("overwrite") });
    await markDeployed();
  };
  const timeoutMs = timeoutMsOf(given);
  const shouldRollBack = !given.has("no-rollback");
  const routes = {
    before,
    httpStatus: (awaited: readonly string[]) => httpStatus(signal, awaited),
    clock: systemClock,
  };
  await deploy
    .rollOut({ ...deployment, api, timeoutMs, report, shouldRollBack, routes, onDeployed }, signal)
    .catch((error: unknown) => {
      if (!signal.aborted) throw error;
      throw new Error("interrupted; changes that have begun will continue. Run the command again to finish");
    });
  const services = stack.services.map(({ spec }) => spec.Name);
  const addresses = deploy.listAddresses(await deploy.observeSwarm(api, stack.name), await httpStatus(signal));
  const isWhole = services.length === whole.services.length;
  const outcome = isWhole ? `The stack ${stack.name} is running` : `Deployed: ${services.join(", ")}`;
  process.stdout.write(`${outcome}.\n${table(addresses.map((row) => row.map(visible)))}`);
}

export function refuse(stack: string, refusals: readonly Finding[]): void {
  if (refusals.length === 0) return;
  throw new Error(
    `cannot deploy ${stack}; nothing was changed:${refusals.map((one) => `\n  ${formatFinding(one)}`).join("")}`,
  );
}

export function formatFinding({ owner, key, text }: Finding): string {
  return visible(`${owner}, ${key}: ${text}`);
}

export function formatUnmount(unmount: Unmount, swarm: SwarmState): string {
  return visible(`Warning: service ${unmount.service}: ${unmount.path} loses ${formatData(unmount, swarm)}`);
}

function formatData({ data }: Unmount, { nodes }: SwarmState): string {
  const parts = data.map(({ kind, name, nodeId, sizeBytes }) => {
    const node = nodes.find(({ ID }) => ID === nodeId)?.Description?.Hostname ?? nodeId;
    return `the ${kind} ${name} (${sizeBytes === undefined ? "size unknown" : humanSize(sizeBytes)}${node === undefined ? "" : ` on ${node}`})`;
  });
  return [...new Set(parts)].join(", ");
}

function formatChanges(changes: readonly (Change & { readonly values?: readonly ChangedValue[] })[]): string {
  const detailOf = ({ action, fields = [] }: Change) =>
    action === "keep" ? "it is not in the project; --prune removes it" : fields.join(", ");
  const rows = table(
    changes.map((change) => [change.action, change.kind, visible(change.name), detailOf(change)]),
  ).split("\n");
  const lines = changes.flatMap(({ values = [] }, index) => [
    rows[index],
    ...values.map(({ path, before = "(none)", after = "(none)" }) => visible(`    ${path}: ${before} -> ${after}`)),
  ]);
  if (changes.every(({ action }) => action === "keep")) lines.push("Nothing changes.");
  return lines.map((line) => `${line}\n`).join("");
}
