// Tests five managers that are killed, frozen and powered off under a steady flow of changes: nothing acknowledged is
// lost, and no task starts twice. The sample has each harm once, and a search has further rounds.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { type Random, seededRandom, shuffled } from "../../../../../src/lib/base/random.ts";
import { searchOf } from "../../../../../src/lib/base/testing-search.ts";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import "../../../../support/etcd.ts";
import { callDocker } from "../../../../support/call-docker.ts";
import { eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { votersOf } from "../../../../support/managers.ts";

const all = [1, 2, 3, 4, 5] as const;
const { seed, count: rounds } = searchOf({ sample: 5, round: 15 });

const namesIn = (body: unknown) =>
  (body as readonly { readonly Spec: { readonly Name: string } }[]).map((one) => one.Spec.Name);
const idle = { TaskTemplate: { ContainerSpec: { Image: "none" } }, Mode: { Replicated: { Replicas: 0 } } };

/** Users at each manager who make one change after another, and note what was acknowledged. */
class Users implements AsyncDisposable {
  readonly configs: string[] = [];
  readonly services: string[] = [];
  /** How often the counter in the service `counter` was increased. */
  counted = 0;
  #lastMs = performance.now();
  #isOver = false;
  readonly #lab: TestLab;
  readonly #running: Promise<unknown>;

  constructor(lab: TestLab) {
    this.#lab = lab;
    this.#running = Promise.all(all.map((host) => this.#run(host)));
  }

  /** The time when the last change was acknowledged. */
  get lastMs(): number {
    return this.#lastMs;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }

  async #run(host: number): Promise<void> {
    for (let turn = 0; !this.#isOver; turn++) {
      const change = [this.#addConfig, this.#addService, this.#countUp][turn % 3];
      if ((await change?.call(this, host, `${host}-${turn}`)) === true) this.#lastMs = performance.now();
      await sleep(1000);
    }
  }

  async #addConfig(host: number, name: string): Promise<boolean> {
    const { status } = await callDocker(this.#lab.host(host), "POST", "/configs/create", { Name: name, Data: "eA==" });
    if (status === 201) this.configs.push(name);
    return status === 201;
  }

  async #addService(host: number, name: string): Promise<boolean> {
    const { status } = await callDocker(this.#lab.host(host), "POST", "/services/create", { Name: name, ...idle });
    if (status === 201) this.services.push(name);
    return status === 201;
  }

  /** If two users have the same version, one of them is refused. */
  async #countUp(host: number): Promise<boolean> {
    const { status, body } = await callDocker(this.#lab.host(host), "GET", "/services/counter");
    if (status !== 200) return false;
    const { Index } = (body as { readonly Version: { readonly Index: number } }).Version;
    const spec = { Name: "counter", Labels: { count: String(countIn(body) + 1) }, ...idle };
    const updated = await callDocker(this.#lab.host(host), "POST", `/services/counter/update?version=${Index}`, spec);
    if (updated.status === 200) this.counted++;
    return updated.status === 200;
  }
}

function countIn(service: unknown): number {
  const { Labels } = (service as { readonly Spec: { readonly Labels?: { readonly count?: string } } }).Spec;
  return Number(Labels?.count ?? 0);
}

type Managers = ReadonlyMap<number, string>;

/** `Leader`, `Reachable` or `Unreachable` by host, as host `number` sees them. */
async function managers(lab: TestLab, number: number): Promise<Managers> {
  const { stdout } = await lab.docker(number, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
  const lines = stdout.trim().split("\n");
  return new Map(lines.map((line) => [Number(/\d+/.exec(line)?.[0]), line.split(" ")[1] ?? ""]));
}

const leaderIn = (seen: Managers) => [...seen].find(([, status]) => status === "Leader")?.[0];

async function whole(lab: TestLab): Promise<number> {
  return await eventually(
    "all five are there, and vote",
    async () => {
      const seen = await managers(lab, 1);
      const isWhole = [...seen.values()].filter((status) => status === "Reachable").length === 4;
      return isWhole && (await votersOf(lab.host(1))) === all.length && leaderIn(seen);
    },
    { timeoutMs: 180_000 },
  );
}

/** The running containers of `web` by host. */
async function containers(lab: TestLab): Promise<readonly string[]> {
  const filter = ["ps", "-q", "--no-trunc", "--filter", "label=com.docker.swarm.service.name=web"];
  return await Promise.all(all.map((number) => lab.ok(number, ...filter)));
}

function weftdOf(lab: TestLab, number: number): number {
  return weftdIn(lab.host(number).pidFile) ?? assert.fail(`no weftd on host ${number}`);
}

function etcdOf(lab: TestLab, number: number): number {
  const weftd = weftdOf(lab, number);
  const isIt = (pid: string) => {
    try {
      const parent = / (\d+) /.exec(readFileSync(`/proc/${pid}/stat`, "utf8").replace(/^.*\) \S/, ""))?.[1];
      return Number(parent) === weftd && readFileSync(`/proc/${pid}/comm`, "utf8") === "etcd\n";
    } catch {
      return false;
    }
  };
  return Number(readdirSync("/proc").find((name) => /^\d+$/.test(name) && isIt(name)) ?? assert.fail("no etcd"));
}

interface Round {
  readonly lab: TestLab;
  readonly leader: number;
  readonly random: Random;
  /** Resolves when users' changes are accepted again. */
  readonly goesOn: () => Promise<void>;
}

/**
 * Each of these does harm, waits until the other managers go on, and repairs it. @returns the hosts that lost their
 * power.
 */
const harms: Readonly<Record<string, (round: Round) => Promise<readonly number[]>>> = {
  async "the leader's host loses its power"({ lab, leader, goesOn }) {
    await lab.powerOff(leader);
    await goesOn();
    await lab.powerOn(leader);
    return [leader];
  },
  async "the leader's weftd is killed"({ lab, leader, goesOn }) {
    process.kill(weftdOf(lab, leader), "SIGKILL");
    await goesOn();
    await startHost(lab.host(leader), () => {});
    return [];
  },
  async "the leader is frozen until another one leads"({ lab, leader, goesOn }) {
    const pid = weftdOf(lab, leader);
    process.kill(pid, "SIGSTOP");
    try {
      const other = (leader % all.length) + 1;
      await eventually("another one leads", async () => {
        const now = leaderIn(await managers(lab, other));
        return now !== undefined && now !== leader;
      });
      await goesOn();
    } finally {
      process.kill(pid, "SIGCONT");
    }
    return [];
  },
  async "an etcd is killed"({ lab, random, goesOn }) {
    process.kill(etcdOf(lab, random.below(all.length) + 1), "SIGKILL");
    await goesOn();
    return [];
  },
  async "the leader's and another host lose their power"({ lab, leader, random, goesOn }) {
    const other = shuffled(all, random).find((number) => number !== leader) as number;
    await Promise.all([lab.powerOff(leader), lab.powerOff(other)]);
    await goesOn();
    await Promise.all([lab.powerOn(other), lab.powerOn(leader)]);
    return [leader, other];
  },
};

test("five managers go on whatever happens to one or two of them", async (t) => {
  await withLab("wmfive", all.length, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "manager");
    for (const number of all.slice(1))
      await lab.ok(number, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    await whole(lab);
    await lab.ok(
      1,
      "service",
      "create",
      "-d",
      "--no-resolve-image",
      "--mode",
      "global",
      "--name",
      "web",
      "toolbox",
      "sleep",
      "9999",
    );
    const isEverywhere = async () => {
      const found = await containers(lab);
      return found.every((ids) => /^\w{64}$/.test(ids)) && found;
    };
    await eventually("web runs once on each host", isEverywhere);
    assert.equal((await callDocker(lab.host(1), "POST", "/services/create", { Name: "counter", ...idle })).status, 201);

    const random = seededRandom(seed);
    const users = new Users(lab);
    try {
      for (let round = 0; round < rounds; round++) {
        const names = Object.keys(harms);
        // The first rounds take the harms in order, so that none is left out.
        const name = names[round < names.length ? round : random.below(names.length)] as string;
        await t.test(`round ${round + 1}: ${name}`, async (part) => {
          const leader = await whole(lab);
          const before = await eventually("web runs once on each host", isEverywhere);
          const start = performance.now();
          const goesOn = async () => {
            const since = performance.now();
            await eventually("changes are taken", () => users.lastMs > since);
            part.diagnostic(`changes again after ${((users.lastMs - start) / 1000).toFixed(1)} s`);
          };
          const lost = await harms[name]?.({ lab, leader, random, goesOn });
          await whole(lab);
          const after = await eventually("web runs once on each host", isEverywhere);
          const isKept = (_: string, at: number) => lost?.includes(at + 1) === false;
          assert.deepEqual(after.filter(isKept), before.filter(isKept));
        });
      }
    } finally {
      await users[Symbol.asyncDispose]();
    }

    await t.test("every manager has all that was acknowledged", async (part) => {
      part.diagnostic(`${users.configs.length} configs, ${users.services.length} services, seed ${seed}`);
      assert.ok(users.configs.length > 0 && users.services.length > 0 && users.counted > 0);
      for (const number of all) {
        const configs = new Set(namesIn((await callDocker(lab.host(number), "GET", "/configs")).body));
        const services = new Set(namesIn((await callDocker(lab.host(number), "GET", "/services")).body));
        assert.deepEqual(
          users.configs.filter((name) => !configs.has(name)),
          [],
        );
        assert.deepEqual(
          users.services.filter((name) => !services.has(name)),
          [],
        );
        const count = countIn((await callDocker(lab.host(number), "GET", "/services/counter")).body);
        assert.ok(count >= users.counted, `the counter is at ${count}, and was counted up ${users.counted} times`);
      }
    });
  });
});
