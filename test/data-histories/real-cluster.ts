// Three real hosts with SQLite, changed by `docker` and `weft` alone. With WEFTD_PROGRAM they can run another release.

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { DatabaseSync } from "node:sqlite";
import * as z from "zod";
import { assertNever } from "../../src/lib/base/errors.ts";
import { formSwarm } from "../support/app-image.ts";
import { callDocker } from "../support/call-docker.ts";
import { openProject } from "../support/deploy.ts";
import { weft } from "../support/doctor.ts";
import { weftOn } from "../support/edge.ts";
import { command, eventually, type Result, succeeds, type TestLab } from "../support/lab.ts";
import type { Cluster, Copy } from "./history.ts";
import { type BackupStep, hosts, type Step, volumeName } from "./steps.ts";

const overlapFile = "two-writers";
/** Holds a lock on the volume until two seconds after the signal to stop. */
const locking = (lock: string) => `exec 9>/data/lock; ${lock}; trap 'sleep 2; exit' TERM; sleep 100000 & wait`;
const program = locking(`/usr/bin/flock -n 9 || touch /data/${overlapFile}`);
const sharing = {
  command: ["sh", "-c", locking("/usr/bin/flock -s 9")],
  deploy: {
    replicas: 2,
    labels: { "weft.volumes": "share" },
    restart_policy: { delay: "1s" },
    update_config: { order: "start-first" },
  },
};

const insertion = (row: number) => `create table if not exists rows(n); insert into rows values(${row})`;
/** A task may wait for its volume for ever. */
const limit = ["--timeout", "30s"];

/** A swarm that has not changed for so long has noticed the last step. */
const restMs = 1200;

const nodeList = z.array(
  z.object({ Description: z.object({ Hostname: z.string() }).partial(), Status: z.object({ State: z.string() }) }),
);
const serviceList = z.array(
  z.object({
    Spec: z.object({ Name: z.string(), Mode: z.object({ Replicated: z.object({ Replicas: z.number() }).optional() }) }),
  }),
);
const taskList = z.array(
  z.object({ ID: z.string(), Status: z.object({ State: z.string(), Err: z.string().default("") }) }),
);
const containerList = z.array(z.object({ Names: z.tuple([z.string()]) }));

export class RealCluster implements Cluster {
  readonly cutOff = new Set<number>();
  readonly outside = new Set<number>();
  readonly #lab: TestLab;
  #deploys = 0;

  private constructor(lab: TestLab) {
    this.#lab = lab;
  }

  static async open(lab: TestLab): Promise<RealCluster> {
    const archive = `${lab.lab.dataDirectory}/sqlite.tar`;
    await succeeds("rootfs", () => command([`${import.meta.dirname}/../../tools/rootfs`, archive, "sqlite3", "flock"]));
    await Promise.all(hosts.map((host) => lab.ok(host, "import", archive, "sqlite")));
    await formSwarm(lab);
    return new RealCluster(lab);
  }

  async apply(step: Exclude<Step, BackupStep>): Promise<boolean> {
    return (await this.#run(step)).code === 0;
  }

  async settle(): Promise<void> {
    let before: string | undefined;
    let sinceMs = 0;
    const isStable = async () => {
      const now = await this.#stateAtRest();
      if (now !== before) [before, sinceMs] = [now, performance.now()];
      return now !== undefined && performance.now() - sinceMs >= restMs;
    };
    await eventually("the swarm is at rest", isStable, { timeoutMs: 300_000 });
  }

  async copies(): Promise<readonly Copy[]> {
    return this.#directories().map(({ host, name, path }) => {
      if (!existsSync(`${path}/db`)) return { host, name, rows: [] };
      using database = new DatabaseSync(`${path}/db`, { readOnly: true });
      return {
        host,
        name,
        rows: database
          .prepare("select n from rows")
          .all()
          .map(({ n }) => Number(n)),
      };
    });
  }

  async writers(): Promise<readonly number[]> {
    const lists = await Promise.all(hosts.map((host) => this.#containers(host)));
    return hosts.flatMap((host) => lists[host - 1]?.map(() => host) ?? []);
  }

  async write(host: number, row: number): Promise<boolean> {
    const [container = ""] = await this.#containers(host);
    return (await this.#lab.docker(host, "exec", container, "sqlite3", "/data/db", insertion(row))).code === 0;
  }

  async runOneOff(row: number): Promise<boolean> {
    const name = (await this.#listed())[0].replace("shop_", "") || "db";
    return (await this.#inProject(name, "run", ...limit, name, "sqlite3", "/data/db", insertion(row))).code === 0;
  }

  async hadTwoWriters(): Promise<boolean> {
    return this.#directories().some(({ path }) => existsSync(`${path}/${overlapFile}`));
  }

  async service(): ReturnType<Cluster["service"]> {
    const [name, replicas] = await this.#listed();
    if (name === "") return undefined;
    // A task with a mistyped image is replaced every second, and the new one has no error at first.
    const reason = await eventually("a task with the mistyped image is rejected", async () => {
      const error = await this.#wantedTasks(name, "{{.Error}}");
      return (error !== "" || !(await this.#wantedTasks(name, "{{.Image}}")).includes("mistyped")) && error;
    });
    return { replicas, reason };
  }

  async #run(step: Exclude<Step, BackupStep>): Promise<Result> {
    const lab = this.#lab;
    const [service] = await this.#listed();
    const host = "host" in step ? step.host : 1;
    const { hostname, dataRoot } = lab.host(host);
    const backup = `${lab.lab.dataDirectory}/${host}.weft`;
    switch (step.kind) {
      case "deploy":
        return this.#deploy(step.service);
      case "share":
        return this.#deploy(service.replace("shop_", "") || "db", sharing);
      case "weft deploy":
        return this.#inProject(step.service, "deploy", ...limit, "--prune", step.service);
      case "weft deploy web":
        return this.#inProject(step.service, "deploy", ...limit, "--prune", "--no-deps", "web");
      case "weft rollback":
        return this.#inProject("db", "rollback", ...limit, "--prune");
      case "weft run":
        throw new TypeError("use runOneOff");
      case "mistype":
        return lab.docker(
          1,
          "service",
          "update",
          "-d",
          "--no-resolve-image",
          "--image",
          "127.0.0.1:1/mistyped",
          // With the label, docker stack deploy would take the mistyped image for the resolved form of its own.
          "--label-rm=com.docker.stack.image",
          service,
        );
      case "rollback":
        return lab.docker(1, "service", "rollback", "-d", service);
      case "scale to 0":
      case "scale to 1":
      case "scale to 3":
        return lab.docker(1, "service", "scale", "-d", `${service}=${step.kind.at(-1)}`);
      case "remove":
        return lab.docker(1, "service", "rm", service);
      case "start empty":
        return weftOn(lab, 1, "volume", "start-empty", volumeName);
      case "prune":
        await lab.ok(host, "container", "prune", "-f");
        return lab.docker(host, "volume", "prune", "-af");
      case "mount":
        return lab.docker(host, "run", "--rm", "-v", `${volumeName}:/data`, "sqlite", "true");
      case "drain":
      case "activate":
        return lab.docker(1, "node", "update", "--availability", step.kind === "drain" ? "drain" : "active", hostname);
      case "move":
      case "use":
        return weftOn(lab, 1, "volume", step.kind, volumeName, hostname);
      case "back up":
        return weftOn(lab, host, "host", "backup", "--volumes=false", backup);
      case "back up volumes":
        return weftOn(lab, host, "host", "backup", "--volumes", backup);
      case "reboot":
        await lab.powerOff(host);
        await lab.powerOn(host);
        return lab.docker(host, "version");
      case "restore":
        await lab.powerOff(host);
        await rm(dataRoot, { recursive: true });
        await lab.powerOn(host);
        return weftOn(lab, host, "host", "restore", backup);
      case "cut off":
        this.cutOff.add(host);
        return this.#filter();
      case "reconnect":
        this.cutOff.delete(host);
        return this.#filter();
      case "leave":
        this.outside.add(host);
        return lab.docker(host, "swarm", "leave", "--force");
      case "rejoin": {
        const id = await lab.ok(1, "node", "inspect", "-f", "{{.ID}}", hostname);
        const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
        await lab.ok(host, "swarm", "join", "--token", token, lab.host(1).address);
        this.outside.delete(host);
        return lab.docker(1, "node", "rm", "--force", id);
      }
      default:
        return assertNever(step);
    }
  }

  /** `docker stack deploy` does not wait for the tasks of the service that it removes. */
  #deploy(name: string, settings = {}): Promise<Result> {
    const input = this.#file(name, "sqlite", settings);
    const words = "stack deploy --detach --prune --resolve-image never -c - shop".split(" ");
    return command(["docker", "-H", `unix://${this.#lab.host(1).socket}`, ...words], { input });
  }

  async #inProject(name: string, ...words: readonly string[]): Promise<Result> {
    await using project = await openProject(this.#lab, "shop");
    await project.write({ "compose.yaml": this.#file(name, "sqlite:latest") });
    return await project.run(...weft, ...words);
  }

  #file(name: string, image: string, settings = {}): string {
    const service = {
      image,
      command: ["sh", "-c", program],
      environment: { DEPLOY: ++this.#deploys },
      volumes: ["data:/data"],
      deploy: { replicas: 1, labels: { "weft.volumes": "keep" }, restart_policy: { delay: "1s" } },
      ...settings,
    };
    // It has no task, so that every container is a writer.
    const web = { image, environment: service.environment, depends_on: [name], deploy: { replicas: 0 } };
    return JSON.stringify({ services: { [name]: service, web }, volumes: { data: {} } });
  }

  /** The rules are in the switch, so they outlast a host's reboot. */
  #filter(): Promise<Result> {
    const rules = [...this.cutOff].map((host) => `iifname p${host} drop; oifname p${host} drop;`).join(" ");
    const table = `table bridge cut { chain cut { type filter hook forward priority 0; ${rules} }; }`;
    return command([
      "ip",
      "netns",
      "exec",
      this.#lab.lab.switchNamespace,
      "nft",
      `table bridge cut; delete table bridge cut; ${table}`,
    ]);
  }

  /** Undefined while nodes, tasks or volumes are about to change. */
  async #stateAtRest(): Promise<string | undefined> {
    const members = hosts.filter((host) => !this.cutOff.has(host) && !this.outside.has(host));
    if (!(await this.#areOnlyReady(members))) return undefined;

    const [name, replicas] = await this.#listed();
    const filters = encodeURIComponent(JSON.stringify({ service: [name], "desired-state": ["running", "ready"] }));
    const tasks = replicas > 0 ? taskList.parse(await this.#get(1, `/tasks?filters=${filters}`)) : [];
    const running = (await Promise.all(members.map((host) => this.#containers(host)))).flat();

    const isBlocked = ({ Status: { State, Err } }: (typeof tasks)[number]) =>
      ["pending", "rejected"].includes(State) && Err !== "" && !/previous task|the move/.test(Err);
    const isWanted = (container: string) =>
      tasks.some(({ ID, Status }) => container.endsWith(`.${ID}`) && Status.State === "running");
    const isWaiting = replicas === 0 || tasks.some(isBlocked);
    const isComplete = running.length === replicas && tasks.length === replicas;
    if (!(isWaiting || isComplete) || !running.every(isWanted)) return undefined;

    const volumes = await this.#get(1, "/weft/volumes");
    if (/"phase":"(copying|stopped)"/.test(JSON.stringify(volumes))) return undefined;
    return JSON.stringify([running, this.#directories()]);
  }

  async #areOnlyReady(members: readonly number[]): Promise<boolean> {
    const { status, body } = await callDocker(this.#lab.host(1), "GET", "/nodes");
    // A manager that has just booted refuses the call.
    if (status !== 200) return false;

    const states = nodeList.parse(body).map(({ Description, Status }) => `${Description.Hostname} ${Status.State}`);
    return hosts.every((host) => states.includes(`host${host} ${members.includes(host) ? "ready" : "down"}`));
  }

  /** The database's service. Without one, the name is empty. */
  async #listed(): Promise<readonly [name: string, replicas: number]> {
    const specs = serviceList.parse(await this.#get(1, "/services")).map(({ Spec }) => Spec);
    const [first] = specs
      .filter(({ Name, Mode }) => Name !== "shop_web" && Mode.Replicated !== undefined)
      .sort((one, other) => one.Name.localeCompare(other.Name));
    return [first?.Name ?? "", first?.Mode.Replicated?.Replicas ?? 0];
  }

  /** The swarm is polled through the API, because a `docker` process for each question would keep a processor busy. */
  async #get(host: number, path: string): Promise<unknown> {
    const { status, body } = await callDocker(this.#lab.host(host), "GET", path);
    assert.equal(status, 200, `GET ${path} on host ${host}: ${JSON.stringify(body)}`);
    return body;
  }

  #wantedTasks(service: string, format: string): Promise<string> {
    const filters = ["running", "ready"].flatMap((state) => ["--filter", `desired-state=${state}`]);
    return this.#lab.ok(1, "service", "ps", "--no-trunc", ...filters, "--format", format, service);
  }

  async #containers(host: number): Promise<readonly string[]> {
    return containerList.parse(await this.#get(host, "/containers/json")).map(({ Names: [name] }) => name.slice(1));
  }

  #directories() {
    return this.#lab.hosts.flatMap(({ number: host, dataRoot }) =>
      readdirSync(`${dataRoot}/volumes`)
        .filter((name) => name.startsWith(volumeName))
        .map((name) => ({ host, name, path: `${dataRoot}/volumes/${name}/_data` })),
    );
  }
}
