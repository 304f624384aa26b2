// A Weft manager with dockerd workers of three releases.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { type Dockerd, plugIn, withDockerd } from "./dockerd.ts";
import { command, eventually, type TestLab, withLab } from "./lab.ts";

const tools = fileURLToPath(new URL("../../.weft/tools", import.meta.url));
const versions = ["20", "26.1", "28"] as const;
const lacks = versions.filter((version) => !existsSync(`${tools}/docker-${version}/usr/sbin/dockerd`));
const skip = lacks.length === 0 ? false : `no dockerd ${lacks.join(" and ")} in .weft/tools`;

/** An image from a registry that refuses at once: dockerd asks each time, and waits long for a silent one. */
export const image = "localhost:1/toolbox:latest";

export type Docker = (...args: readonly string[]) => Promise<string>;

export interface World {
  readonly lab: TestLab;
  readonly manager: Docker;
  readonly workers: readonly Dockerd[];
  /** The manager and all workers. */
  readonly all: readonly Docker[];
}

/** Runs `body` in a swarm whose manager is ours, and whose workers are dockerd 20.10, 26 and 28. */
export function testWithWorkers(
  title: string,
  lab: string,
  body: (t: TestContext, world: World) => Promise<void>,
): void {
  test(title, { skip, timeout: 1_200_000 }, async (t) => {
    const begin = async (host: TestLab, workers: readonly Dockerd[]): Promise<void> => {
      const version = versions[workers.length];
      if (version === undefined) return body(t, await swarmOf(host, workers));
      const name = `${lab}${version.slice(0, 2)}`;
      await withDockerd({ name, version }, (next) => begin(host, [...workers, next]));
    };
    await withLab(lab, 1, (host) => begin(host, []));
  });
}

async function swarmOf(lab: TestLab, workers: readonly Dockerd[]): Promise<World> {
  const manager: Docker = (...args) => lab.ok(1, ...args);
  const all = [manager, ...workers.map(({ ok }) => ok)];
  await Promise.all(all.map((docker) => docker("tag", "toolbox:latest", image)));
  await manager("swarm", "init", "--advertise-addr", lab.host(1).address);
  const token = await manager("swarm", "join-token", "-q", "worker");
  for (const [at, worker] of workers.entries()) {
    await plugIn(lab, worker, 1 + at);
    await worker.ok("swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
  }
  await manager("network", "create", "-d", "overlay", "--attachable", "cloth");
  return { lab, manager, workers, all };
}

/** Starts a service with a task on each node, whose page reports its host name. */
export async function createEverywhere({ manager, all }: World, name: string, ...words: readonly string[]) {
  const how = ["-d", "-q", "--no-resolve-image", "--mode", "global", "--stop-signal", "KILL", "--name", name];
  const page = "echo told; mkdir -p /www; hostname >/www/index.html; exec httpd -f -p 80 -h /www";
  await manager("service", "create", ...how, ...words, image, "sh", "-c", page);
  await runs(manager, name, all.length);
}

export const runs = (manager: Docker, name: string, count: number) =>
  eventually(`${name} runs ${count} times`, async () => {
    const shown = await manager("service", "ls", "--filter", `name=${name}`, "--format", "{{.Replicas}}");
    return shown.startsWith(`${count}/${count}`);
  });

/** The container of a service's task on that engine; empty if there is none. */
export const taskOn = (docker: Docker, service: string) =>
  docker("ps", "-q", "--filter", `label=com.docker.swarm.service.name=${service}`);

/** Starts a container `client` on each node. */
export async function startClients({ all }: World): Promise<void> {
  // One after the other, because dockerd gives up on an attachment after twenty seconds.
  for (const docker of all) await docker("run", "-d", "--name", "client", "--network", "cloth", image, "sleep", "9999");
}

/** The addresses of a name, as the container `client` learns them. */
export async function addressesOf(docker: Docker, name: string): Promise<readonly string[]> {
  const output = await docker("exec", "client", "nslookup", `${name}.`).catch(() => "");
  return [...output.matchAll(/^Address(?: \d+)?: (10\.\d+\.\d+\.\d+)/gm)].map(([, address]) => address ?? "");
}

/** Waits until each container `client` has a response from each task of a service, at the task's own address. */
export async function allReachAll({ all }: World, service: string): Promise<void> {
  const reach = async (docker: Docker) => {
    const tasks = await eventually(`all tasks of ${service} are known`, async () => {
      const found = await addressesOf(docker, `tasks.${service}`);
      return found.length === all.length && found;
    });
    const script = `for ip in ${tasks.join(" ")}; do curl -sS -m 20 http://$ip/ || exit 1; done`;
    await docker("exec", "client", "sh", "-c", script);
  };
  await Promise.all(all.map(reach));
}

/** Waits until a page has been answered by every task. @param from the words that run a command near the client. */
export async function answeredByAll({ all }: World, from: readonly string[], url: string): Promise<void> {
  const seen = new Set<string>();
  const script = `for i in 1 2 3 4 5 6 7 8; do curl -s -m 5 ${url}; done`;
  await eventually(`${all.length} tasks answer ${url}`, async () => {
    for (const answer of (await command([...from, "sh", "-c", script])).stdout.split("\n")) {
      if (answer !== "") seen.add(answer);
    }
    return seen.size === all.length;
  });
  assert.equal(seen.size, all.length);
}

/** The words that run a command in the container `client` of our manager. */
export const inClient = ({ lab }: World) => ["docker", "-H", `unix://${lab.host(1).socket}`, "exec", "client"];

export async function give({ lab }: World, kind: "secret" | "config", name: string, text: string): Promise<void> {
  const words = ["docker", "-H", `unix://${lab.host(1).socket}`, kind, "create", name, "-"];
  assert.equal((await command(words, { input: text })).code, 0);
}
