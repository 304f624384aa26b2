import { hostname } from "node:os";
import { systemClock } from "../base/clock.ts";
import { visible } from "../base/foreign-text.ts";
import { parseGoDuration } from "../base/go-values.ts";
import type { Change, ComposeOptions, Finding, SwarmState, Unmount } from "../deploy/mod.ts";
import { size } from "./backup-contents.ts";
import type { Command, ParsedArguments } from "./command.ts";
import { dockerApi } from "./docker-api.ts";
import { endpointOf } from "./endpoint.ts";
import { partsOf } from "./option-values.ts";
import { print, printLine, table } from "./output.ts";
import { callWeft } from "./weft-api.ts";

const defaultTimeoutMs = 600_000;
const unlockTimeoutMs = 10_000;

export const deployCommand: Command = {
  name: "deploy",
  summary: "Build a Compose project, deploy it to the swarm, and wait until it is healthy",
  details: `Run it in the project directory, on a manager or with DOCKER_HOST pointing at one. It requires docker compose.
If a service fails, its last log lines are printed, the deployment is rolled back, and the exit status is 1.
Services with data are rolled back only if they have failed.`,
  options: {
    file: {
      short: "f",
      value: "FILE",
      about: "a Compose file (default: the same as docker compose)",
      isRepeated: true,
    },
    "project-name": { short: "p", value: "NAME", about: "the stack's name (default: the project's)" },
    profile: { value: "NAME", about: "also deploy the services of this profile", isRepeated: true },
    "env-file": { value: "FILE", about: "an environment file (default .env)", isRepeated: true },
    "dry-run": { about: "build, and list the changes without making them" },
    json: { about: "print JSON", requires: ["dry-run"] },
    "no-build": { about: "do not build; use the manager's images" },
    pull: { about: "update services whose tags point to newer images in the registry" },
    prune: { about: "remove services that are not in the project" },
    unmount: { value: "SERVICE:PATH", about: "confirm that this path loses its current data", isRepeated: true },
    timeout: {
      value: "TIME",
      about: "how long to wait for services to become healthy (default 10m)",
      takes: { expected: "a time such as 90s or 5m", fits: (text) => (parseGoDuration(text) ?? 0) > 0 },
    },
  },
  example: "weft deploy --dry-run",
  run: async (given, signal) => {
    // Other commands do not need this module and its libraries.
    const deploy = await import("../deploy/mod.ts");
    const compose = composeOptionsOf(given);
    const project = await deploy.readProject(compose, signal);
    if (project.services.size + project.refusals.length === 0)
      throw new Error("the project has no services to deploy: check --profile");
    // This fails on dockerd, which has neither the events nor the labels that a deployment needs.
    const httpStatus = () => callWeft("GET /weft/http", {}, signal);
    const before = await httpStatus();
    const report = (line: string) => printLine(visible(line));
    const lock = {
      stack: project.name,
      holder: `${process.env["USER"] ?? process.env["USERNAME"] ?? "somebody"} on ${hostname()}`,
      report,
      cleanUpApi: () => dockerApi(AbortSignal.timeout(unlockTimeoutMs)),
    };
    await using locked = given.has("dry-run") ? undefined : await deploy.lockStack(dockerApi(signal), lock, signal);
    const api = locked ?? dockerApi(signal);
    const swarm = await deploy.observeSwarm(api, project.name);
    const hasOthers = swarm.services.some(
      ({ Spec }) => !project.services.has(Spec.Name.slice(project.name.length + 1)),
    );
    const stack = deploy.translateProject(project, {
      readPath: deploy.readLocalPath,
      knownVolumes: deploy.knownVolumesOf(swarm),
      allServices: hasOthers ? await deploy.listAllServices(compose, signal) : [],
    });
    refuse(stack.name, [...stack.refusals, ...deploy.checkStack(stack, swarm)]);
    const built = stack.services.filter(({ image }) => image.source === "build").map(({ name }) => name);
    if (built.length > 0 && !given.has("no-build")) await deploy.buildImages(built, compose, signal);

    const shouldPrune = given.has("prune");
    const deployment = await deploy.prepareDeployment(api, { stack, shouldPull: given.has("pull"), shouldPrune });
    const { changes, unmounts } = deployment;
    const confirmed = partsOf(given.value("unmount") ?? "");
    const unasked = unmounts.filter(
      ({ service, path, objection }) => objection && !confirmed.includes(`${service}:${path}`),
    );
    refuse(stack.name, [
      ...deployment.stack.refusals,
      ...deploy.checkHandovers(deployment.stack, { services: deployment.swarm.services, shouldPrune }),
      ...unasked.map((one) => ({
        owner: `service ${one.service}`,
        key: "volumes",
        text: `${one.path} would lose ${formatData(one, swarm)}: ${one.objection}; or confirm with --unmount ${one.service}:${one.path}`,
      })),
    ]);
    refuse(stack.name, await deploy.checkAtManager(api, deployment));
    const { notes } = deployment.stack;
    const remarks = [
      ...notes.map((note) => `Note: ${formatFinding(note)}\n`),
      ...unmounts.map(
        (one) => `${visible(`Warning: service ${one.service}: ${one.path} loses ${formatData(one, swarm)}`)}\n`,
      ),
    ];
    const openings = await deploy.checkRouteOpenings(api, deployment);
    print(
      `${remarks.join("")}${deploy.formatRouteOpenings(openings)}${formatChanges(changes)}`,
      { stack: stack.name, notes, changes, unmounts, openings },
      given.has("json"),
    );
    if (given.has("dry-run")) return 0;

    const timeoutMs = parseGoDuration(given.value("timeout") ?? "") ?? defaultTimeoutMs;
    await deploy.rollOut({ ...deployment, api, timeoutMs, report }, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
      throw new Error("interrupted; changes that have begun go on. Run weft deploy again to finish");
    });
    const services = stack.services.map(({ spec }) => spec.Name);
    const http = await deploy.awaitRoutes(
      { services, before, httpStatus, timeoutMs, clock: systemClock, report },
      signal,
    );
    const addresses = deploy.listAddresses(await deploy.observeSwarm(api, stack.name), http);
    process.stdout.write(`The stack ${stack.name} is running.\n${table(addresses.map((row) => row.map(visible)))}`);
    return 0;
  },
};

function composeOptionsOf({ value }: ParsedArguments): ComposeOptions {
  const all = (option: string) => partsOf(value(option) ?? "");
  // On a host with weftd, the docker command's current context may be another daemon.
  const { socketPath } = endpointOf(process.env);
  const host = socketPath?.startsWith("//") === false && {
    DOCKER_HOST: `unix://${socketPath}`,
    DOCKER_CONTEXT: undefined,
  };
  return {
    files: all("file"),
    envFiles: all("env-file"),
    profiles: all("profile"),
    projectName: value("project-name"),
    environment: { ...process.env, ...host },
  };
}

function refuse(stack: string, refusals: readonly Finding[]): void {
  if (refusals.length === 0) return;
  throw new Error(
    `cannot deploy ${stack}; nothing was changed:${refusals.map((one) => `\n  ${formatFinding(one)}`).join("")}`,
  );
}

function formatFinding({ owner, key, text }: Finding): string {
  return visible(`${owner}, ${key}: ${text}`);
}

function formatData({ data }: Unmount, { nodes }: SwarmState): string {
  const parts = data.map(({ kind, name, nodeId, sizeBytes }) => {
    const node = nodes.find(({ ID }) => ID === nodeId)?.Description?.Hostname ?? nodeId;
    return `the ${kind} ${name} (${sizeBytes === undefined ? "size unknown" : size(sizeBytes)}${node === undefined ? "" : ` on ${node}`})`;
  });
  return [...new Set(parts)].join(", ");
}

function formatChanges(changes: readonly Change[]): string {
  const detailOf = ({ action, fields = [] }: Change) =>
    action === "keep" ? "it is not in the project; --prune removes it" : fields.join(", ");
  const rows = changes.map((change) => [change.action, change.kind, visible(change.name), detailOf(change)]);
  return `${table(rows)}${changes.every(({ action }) => action === "keep") ? "Nothing changes.\n" : ""}`;
}
