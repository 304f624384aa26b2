// The docker context by which this computer reaches the swarm after `weft setup`.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { hasCode, messageOf } from "../base/errors.ts";
import type { Target } from "../setup/mod.ts";
import { contextIn } from "./context.ts";
import { callDaemon } from "./daemon.ts";
import { endpointOf } from "./endpoint.ts";

export interface SwarmContext {
  readonly name: string;
  readonly url: string;
  readonly state: "exists" | "missing" | "without-docker";
}

function docker(...args: readonly string[]): Promise<unknown> {
  return promisify(execFile)("docker", args);
}

function succeeds(...args: readonly string[]): Promise<boolean> {
  return docker(...args).then(
    () => true,
    () => false,
  );
}

/** @throws if a context of that name leads to none of the hosts. */
export async function observeContext(
  [first, ...others]: readonly [Target, ...Target[]],
  name = `weft-${first.name.replace(/[^\w.-]+/g, "-")}`,
): Promise<SwarmContext> {
  try {
    const url = contextIn({ ...process.env, DOCKER_CONTEXT: name })?.address ?? "this computer";
    if ([first, ...others].some((target) => target.url === url)) return { name, url, state: "exists" };
    throw new Error(`the docker context ${name} exists, and leads to ${url}: choose another name with --context`);
  } catch (error) {
    if (!hasCode(error, "not-found")) throw error;
    return { name, url: first.url, state: (await succeeds("--version")) ? "missing" : "without-docker" };
  }
}

/** After its host was reinstalled, a new swarm behind an old context would get deployments without their data. */
export function checkUnused({ name, state }: SwarmContext): void {
  if (state !== "exists") return;
  throw new Error(
    `the docker context ${name} exists, but the first host is in no swarm. If its swarm still has a manager, name that one first. For a new, empty swarm, first run: docker context rm --force ${name}`,
  );
}

export async function createContext({ name, url }: SwarmContext): Promise<void> {
  await docker("context", "create", name, "--description", "A Weft swarm", "--docker", `host=${url}`);
  await docker("context", "use", name);
}

/** The assignment that a command needs in front of it to reach the swarm; empty if it goes there anyway. */
export function variableFor({ name, url, state }: SwarmContext): string {
  if (endpointOf(process.env).name === url) return "";
  return state === "without-docker" || process.env["DOCKER_HOST"] ? `DOCKER_HOST=${url} ` : `DOCKER_CONTEXT=${name} `;
}

/** Lists what keeps `weft deploy` on this computer from deploying to the swarm. */
export async function findClientProblems({ url }: SwarmContext, signal: AbortSignal): Promise<readonly string[]> {
  const problems: string[] = [];
  await callDaemon("/version", { DOCKER_HOST: url }, signal).catch((error: unknown) => problems.push(messageOf(error)));
  if (!(await succeeds("compose", "version"))) {
    problems.push(
      "weft deploy needs the docker command with Compose on this computer: https://docs.docker.com/compose/install/",
    );
  }
  return problems;
}
