// Bad versions of published services with default settings, through the docker command. The oracle is what a visitor gets.
// A version that does not listen fails after two minutes, so all services are updated side by side.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Random, seededRandom } from "../../../../../src/lib/base/random.ts";
import { seedsOf } from "../../../../../src/lib/base/testing-search.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { weft } from "../../../../support/doctor.ts";
import { labels, requestFrom, untilProxiesRun, weft as weftOn } from "../../../../support/http-routing.ts";
import { command, eventually, restart, type TestLab, withLab } from "../../../../support/lab.ts";

const seeds = seedsOf({ sample: 1, round: 4 });

const program =
  'sleep "$DELAY"; [ "$ADDRESS" != crash ] || exit 1; echo "$VERSION" >/tmp/index.html; exec httpd -f -p "$ADDRESS" -h /tmp';
const addresses = { good: "80", crash: "crash", local: "127.0.0.1:80", elsewhere: "3000" } as const;
type Kind = keyof typeof addresses;

function openSite(lab: TestLab, name: string, port: number) {
  const docker = (...words: readonly string[]) =>
    command(["docker", "-H", `unix://${lab.host(1).socket}`, "service", ...words], { timeoutMs: 420_000 });
  const page = async () =>
    (await lab.inHost(1, "curl", "-s", "-m", "5", `http://${lab.host(1).address}:${port}/`)).stdout.trim();

  return {
    docker,
    page,
    create(...flags: readonly string[]) {
      const common = ["-q", "--no-resolve-image", "--stop-signal=KILL", `--name=${name}`, `-p=${port}:80`];
      return docker(
        "create",
        ...common,
        "-eVERSION=1",
        "-eADDRESS=80",
        "-eDELAY=0",
        ...flags,
        "toolbox",
        "sh",
        "-c",
        program,
      );
    },
    update: (kind: Kind, version: number) =>
      docker("update", "-q", `--env-add=ADDRESS=${addresses[kind]}`, `--env-add=VERSION=${version}`, name),
    running: async () => (await lab.ok(1, "service", "ps", "-q", "-fdesired-state=running", name)).split("\n").sort(),
    untilServes: (version: number) =>
      eventually(`${name} serves version ${version}`, async () => (await page()) === String(version)),
    untilReplicas: (count: number) =>
      eventually(`${name} has ${count} replicas`, async () => {
        return (await lab.ok(1, "service", "ls", `-fname=${name}`, "--format={{.Replicas}}")) === `${count}/${count}`;
      }),
  };
}
type Site = ReturnType<typeof openSite>;

async function exits(status: number, running: ReturnType<typeof command>, text = /^/): Promise<void> {
  const { code, output } = await running;
  assert.equal(code, status, output);
  assert.match(output, text);
}

/** The pages that visitors get until the command has ended. */
async function visitDuring(site: Site, running: Promise<unknown>): Promise<ReadonlySet<string>> {
  const pages = new Set<string>();
  let hasEnded = false;
  const visit = async () => pages.add(await site.page()) && hasEnded;
  const ended = running.finally(() => (hasEnded = true));
  await Promise.all([ended, eventually("the command has ended", visit, { timeoutMs: 420_000 })]);
  return pages;
}

const cases: Readonly<Record<string, (site: Site, name: string, lab: TestLab) => Promise<void>>> = {
  async "after a crash, scaling and labels end no task, and a rollback returns to the version that works"(site, name) {
    await exits(0, site.create("--replicas=2"));
    await exits(1, site.update("crash", 2), /update paused/);
    await site.untilReplicas(2);
    const before = await site.running();

    await exits(1, site.docker("scale", `${name}=3`), /stays paused/);
    await exits(1, site.docker("update", "-q", "--label-add=a=b", name), /stays paused/);
    await site.untilReplicas(3);
    assert.ok(new Set(before).isSubsetOf(new Set(await site.running())));

    assert.deepEqual(await visitDuring(site, exits(0, site.docker("rollback", "-q", name))), new Set(["1"]));
  },

  async "one replica comes back after a crash, and after a version that listens on 127.0.0.1"(site) {
    await exits(0, site.create());
    await exits(1, site.update("crash", 2));
    await site.untilServes(1);
    await exits(1, site.update("local", 3), /not listening on port 80 yet, only on 127\.0\.0\.1/);
    await site.untilServes(1);
  },

  async "with start-first and a health check, a version on another port gets no visitor"(site, name, lab) {
    await exits(
      0,
      site.create("--replicas=2", "--update-order=start-first", "--health-cmd=true", "--health-interval=5s"),
    );
    const failing = exits(1, site.update("elsewhere", 2), /not listening on port 80 yet, only on 3000/);
    assert.deepEqual(await visitDuring(site, failing), new Set(["1"]));

    const doctor = await command(["env", `DOCKER_HOST=unix://${lab.host(1).socket}`, ...weft, "doctor", name]);
    assert.match(doctor.output, /only on 3000/);
  },

  async "with a volume, a version that listens on 127.0.0.1 fails, and is left running"(site, name, lab) {
    await exits(0, site.create("--mount=type=volume,source=data,target=/data"));
    await exits(1, site.update("local", 2), /leaves it running, because it may be migrating/);
    const states = await lab.ok(1, "service", "ps", "-fdesired-state=running", "--format={{.CurrentState}}", name);
    assert.match(states, /^Starting [^\n]*$/);

    await exits(0, site.docker("rollback", "-q", name));
    await site.untilServes(1);
  },

  async "a port stays with its service until the taker listens"(site, name) {
    await exits(0, site.create());
    const taker = (version: number, ...flags: readonly string[]) =>
      site.create(`--name=taker${version}`, `-lweft.takes-ports-from=${name}`, `-eVERSION=${version}`, ...flags);

    assert.deepEqual(await visitDuring(site, exits(1, taker(2, "-eADDRESS=3000"))), new Set(["1"]));
    await exits(0, site.docker("rm", "taker2"));
    assert.deepEqual(await visitDuring(site, exits(0, taker(3, "-eDELAY=8"))), new Set(["1", "3"]));
  },

  async "a route stays with its port until a version listens on the new one"(site, name, lab) {
    await weftOn(lab, 1, "http", "enable");
    await untilProxiesRun(lab);
    await lab.ok(1, "network", "create", "-d", "overlay", "routed");
    await exits(0, site.create("--network=routed", ...labels("hosts=a.example", "port=80")));
    const untilRouted = (version: number) =>
      eventually(`the route has version ${version}`, async () => {
        return (await requestFrom(lab, `http://${lab.host(1).address}/`, "a.example")) === `${version} 200`;
      });
    await untilRouted(1);

    const moved = ["--label-add=com.docker.lb.port=3000", "--publish-rm=80", name];
    await exits(1, site.docker("update", "-q", "--env-add=ADDRESS=crash", ...moved));
    await untilRouted(1);
    await exits(0, site.update("elsewhere", 2));
    await untilRouted(2);
  },

  async "a renumbering is no version"(site, name, lab) {
    await lab.ok(1, "network", "create", "-d", "overlay", "--subnet=10.71.0.0/24", "moving");
    await exits(0, site.create("--network=moving"));
    await exits(0, site.update("good", 2));
    await weftOn(lab, 1, "network", "update", "moving", "--subnet-add=10.72.0.0/24", "--subnet-rm=10.71.0.0/24");

    await exits(0, site.docker("rollback", "-q", name));
    await site.untilServes(1);
  },
};

/** Each write of a history that exits with 0 has a good version, and afterwards the last such version serves. */
async function runHistory(site: Site, name: string, random: Random): Promise<void> {
  const pick = <T>(choices: readonly T[]) => choices[random.below(choices.length)] as T;
  const good = new Set(["1"]);
  const present = async () => /VERSION=(\d+)/.exec((await site.docker("inspect", name)).stdout)?.[1] ?? "";

  for (let version = 2; version <= 5; version++) {
    const step = pick(["good", "crash", "crash", "local", "elsewhere", "scale", "label", "rollback"] as const);
    if (step === "good") good.add(String(version));
    const others = {
      scale: () => site.docker("scale", `${name}=${pick([1, 2])}`),
      label: () => site.docker("update", "-q", `--label-add=step=${version}`, name),
      rollback: () => site.docker("rollback", "-q", name),
    };
    const isOther = step === "scale" || step === "label" || step === "rollback";
    const { code, output } = await (isOther ? others[step]() : site.update(step, version));

    await eventually(`${name} serves after ${step}`, async () => good.has(await site.page()), { timeoutMs: 300_000 });
    await eventually("the manager answers", async () => (await present()) !== "");
    if (code === 0) assert.ok(good.has(await present()), `${step}: ${output}`);
  }
}

test("no update ends the last task that works", { timeout: 1_800_000, concurrency: true }, async (t) => {
  await withLab("wfailup", 2, async (lab) => {
    await formSwarm(lab);
    await Promise.all(
      Object.entries(cases).map(([title, run], index) =>
        t.test(title, () => run(openSite(lab, `site${index}`, 8100 + index), `site${index}`, lab)),
      ),
    );

    await t.test("nor does a generated history, while the manager restarts and a worker is lost", async () => {
      const sites = await Promise.all(
        seeds.map(async (seed, index) => {
          const [name, random] = [`seed${seed}x`, seededRandom(seed)];
          const site = openSite(lab, name, 8200 + index);
          const order = random.below(2) === 0 ? "start-first" : "stop-first";
          await exits(0, site.create(`--replicas=${1 + random.below(2)}`, `--update-order=${order}`));
          return () => runHistory(site, name, random);
        }),
      );
      const accidents = async () => {
        await lab.powerOff(2);
        await eventually("the worker is down", async () => /Down/.test(await lab.ok(1, "node", "ls")));
        await restart(lab, 1);
      };
      await Promise.all([...sites.map((run) => run()), accidents()]);
    });
  });
});
