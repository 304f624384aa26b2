// The steps that the commands for Compose projects share before they plan.
import { hostname } from "node:os";
import { visible } from "../base/foreign-text.ts";
import type { ComposeOptions, DockerApi } from "../deploy/mod.ts";
import type { Command, ParsedArguments } from "./command.ts";
import { dockerEnvironment } from "./daemon.ts";
import { dockerApi } from "./docker-api.ts";
import { endpointOf } from "./endpoint.ts";
import { partsOf } from "./option-values.ts";

const unlockTimeoutMs = 10_000;

export const projectOptions = {
  file: {
    short: "f",
    value: "FILE",
    about: "a Compose file (default: the same as docker compose)",
    isRepeated: true,
  },
  "project-name": { short: "p", value: "NAME", about: "the stack's name (default: the project's)" },
  "env-file": { value: "FILE", about: "an environment file (default .env)", isRepeated: true },
} satisfies Command["options"];

/** Other commands do not need this module and its libraries. */
export function loadDeploy() {
  return import("../deploy/mod.ts");
}

/** With `--project-name` no files are needed. */
export async function stackNameOf(given: ParsedArguments, signal: AbortSignal): Promise<string> {
  return given.value("project-name") ?? (await (await loadDeploy()).readProject(composeOptionsOf(given), signal)).name;
}

/** As in Compose, a service that is named activates its profiles. */
export async function openProject(given: ParsedArguments, named: readonly string[], signal: AbortSignal) {
  const deploy = await loadDeploy();
  const options = composeOptionsOf(given);
  const active = await deploy.readProject(options, signal);
  const missing = named.filter((name) => !active.services.has(name));
  const profiles = missing.length === 0 ? [] : await deploy.readProfiles(missing, options, signal);
  const compose = { ...options, profiles: [...options.profiles, ...profiles] };
  const project = profiles.length === 0 ? active : await deploy.readProject(compose, signal);
  if (project.services.size + project.refusals.length === 0)
    throw new Error("the project has no services to deploy: check --profile");
  return {
    name: project.name,
    compose,
    /** A build changes what the images' names mean, so it must not overlap with somebody else's deployment. */
    async build(services: readonly string[], { isLocked }: { readonly isLocked: boolean }) {
      if (services.length === 0) return;
      await using _lock = isLocked ? undefined : await lockStack(project.name, reportToStderr, signal);
      const environment = await dockerEnvironment(compose.environment, signal);
      await deploy.buildImages(services, { ...compose, environment }, signal);
    },
    async translate(api: DockerApi, { isOneOff = false } = {}) {
      const swarm = await deploy.observeSwarm(api, project.name);
      const hasOthers = swarm.services.some(
        ({ Spec }) => !project.services.has(Spec.Name.slice(project.name.length + 1)),
      );
      const stack = await deploy.translateForSwarm(api, {
        project,
        swarm,
        overwrite: given.values("overwrite"),
        isOneOff,
        allServices: hasOthers ? await deploy.listAllServices(compose, signal) : [],
      });
      return { swarm, stack };
    },
  };
}

/** For commands whose standard output is data. */
export function reportToStderr(line: string): void {
  process.stderr.write(`${visible(line)}\n`);
}

export function operatorName(): string {
  return `${process.env["SUDO_USER"] ?? process.env["USER"] ?? process.env["USERNAME"] ?? "somebody"} on ${hostname()}`;
}

/** A client that still works after Ctrl-C. */
export function cleanUpApi(): DockerApi {
  return dockerApi(AbortSignal.timeout(unlockTimeoutMs));
}

export async function lockStack(stack: string, report: (line: string) => void, signal: AbortSignal) {
  return await (await loadDeploy()).lockStack(
    dockerApi(signal),
    { stack, holder: operatorName(), report, cleanUpApi },
    signal,
  );
}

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
