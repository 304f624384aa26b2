// Does to /var/lib/docker what people do, on a host with Docker's package and on one with Weft. After each step Weft has
// all that Docker has. The cases of this search are the steps of a host.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { seededRandom, shuffled } from "../../src/lib/base/random.ts";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { addDisk } from "../directory-histories/disks.ts";
import { Engine } from "../directory-histories/engine.ts";
import {
  deleteAll,
  finishTakeOver,
  gatherOnOneDisk,
  generateBackups,
  generateSteps,
  removeAsGuideSays,
  type Step,
} from "../directory-histories/steps.ts";
import { type BootedHost, BootedHosts, dockerPackages, enginePackages } from "../support/booted-host.ts";
import { currentPackage, formerRootCommit, installWithDpkg, releasedPackage } from "./weft-package.ts";

const current = await currentPackage();
const packages = `${enginePackages} docker-cli restic`;
// In the sample, the three kinds of hosts together take each kind of step.
const { seed, count } = searchOf({ sample: 7, round: 18 });
const random = seededRandom(seed);

const installDocker = (host: BootedHost) => host.apt("install --no-install-recommends docker.io");

async function deploy(engine: Engine): Promise<void> {
  await engine.deploy();
  await engine.write("first");
}

async function addLaterData(engine: Engine): Promise<void> {
  await engine.host.ok("docker run --rm -v since:/new toolbox sh -c 'echo since >/new/rows'");
  await engine.write("since");
}

/** @returns the facts that the engine and the step's backups have afterwards. */
async function take(engine: Engine, step: Step, row: string): Promise<readonly string[]> {
  const copied: string[] = [];
  await step.run(engine, copied);
  await engine.write(row);
  await engine.checkOnePlace(row);
  return [...copied, ...(await engine.read())];
}

/** Steps, each with the row that is written after it and with the facts that Docker has then. */
type History = readonly { readonly step: Step; readonly row: string; readonly facts: readonly string[] }[];

async function askDocker(prepare: (engine: Engine) => Promise<void>, steps: readonly Step[]): Promise<History> {
  await using hosts = await BootedHosts.open("directories-docker");
  const engine = new Engine(await hosts.boot("docker", "trixie", dockerPackages), { isWeft: false });
  await prepare(engine);

  const history: History[number][] = [];
  for (const [at, step] of steps.entries()) {
    const row = `row-${at + 1}`;
    const facts = await take(engine, step, row).catch((cause: unknown) => {
      throw new Error(`"${step.name}" fails with Docker: ${cause}`, { cause });
    });
    history.push({ step, row, facts });
  }
  return history;
}

async function repeatWithWeft(t: TestContext, engine: Engine, history: History): Promise<void> {
  for (const { step, row, facts } of history) {
    let hasPassed = false;
    await t.test(step.name, async () => {
      const ofWeft = await take(engine, step, row);
      const missing = facts.filter((fact) => !ofWeft.includes(fact));
      assert.deepEqual(missing, [], "only Docker has these");
      hasPassed = true;
    });
    assert.ok(hasPassed, "the later steps would begin on a host that differs from Docker's");
  }
}

/** Hosts with several disks. */
const layouts: Readonly<Record<string, (engine: Engine) => Promise<void>>> = {
  async "a disk at /var/lib/docker, migrated by 0.8.0"(engine) {
    const { host } = engine;
    await addDisk(host, "docker", "/var/lib/docker");
    await installDocker(host);
    await deploy(engine);
    await installWithDpkg(host, await releasedPackage(formerRootCommit));
    await host.ok("weft take-over");
    await addLaterData(engine);
    await installWithDpkg(host, current);
  },
  async "a disk for Docker's volumes"(engine) {
    const { host } = engine;
    await addDisk(host, "volumes", "/var/lib/docker/volumes");
    await installDocker(host);
    await deploy(engine);
    await installWithDpkg(host, current);
    await host.ok("weft take-over");
    await addLaterData(engine);
    await host.ok("test -f /srv/disks/volumes/since/_data/rows");
  },
  async "a disk for the volumes of 0.8.0"(engine) {
    const { host } = engine;
    await addDisk(host, "volumes", "/var/lib/weft/volumes");
    await installWithDpkg(host, await releasedPackage(formerRootCommit));
    await deploy(engine);
    await installWithDpkg(host, current);
    await addLaterData(engine);
  },
  async "a disk at /var/lib/weft, and another for Docker's data-root"(engine) {
    const { host } = engine;
    await addDisk(host, "weft", "/var/lib/weft");
    await addDisk(host, "docker", "/srv/docker");
    host.write("/etc/docker/daemon.json", '{ "data-root": "/srv/docker" }');
    await installDocker(host);
    await deploy(engine);
    await installWithDpkg(host, current);
    await host.ok("weft take-over");
    await addLaterData(engine);
    engine.backedUp = "/srv/docker";
    engine.protectedPaths = ["/var/lib/docker", "/srv/docker"];
  },
  async "a volume that 0.8.0 left on another disk"(engine) {
    const { host } = engine;
    await installWithDpkg(host, await releasedPackage(formerRootCommit));
    await deploy(engine);
    await addDisk(host, "moved", "/srv/moved");
    await host.ok(`weft down --all; cp -a /var/lib/weft/. /srv/moved
      echo '{ "data-root": "/srv/moved" }' >/etc/docker/daemon.json; weft up`);
    await addLaterData(engine);
    await installWithDpkg(host, current);
    engine.backedUp = "/srv/moved";
    engine.protectedPaths = ["/var/lib/weft"];
  },
};

const stepsOfLayouts = [...shuffled([...generateBackups(random), removeAsGuideSays], random), gatherOnOneDisk];

test("histories of hosts with several disks", async (t) => {
  const history = await askDocker(async (engine) => {
    await deploy(engine);
    await addLaterData(engine);
  }, stepsOfLayouts);

  for (const [name, prepare] of Object.entries(layouts)) {
    await t.test(name, async (t) => {
      await using hosts = await BootedHosts.open("directories-disks");
      const engine = new Engine(await hosts.boot("weft", "trixie", packages));
      await prepare(engine);
      await repeatWithWeft(t, engine, history);

      await engine.host.ok("! test -e /var/lib/docker/taken-over || weft take-over --finish");
      await engine.host.ok("rm -rf /var/lib/docker/taken-over; docker save toolbox | docker load");
      await engine.write("last");
    });
  }
});

interface Beginning {
  readonly packages: string;
  prepare(engine: Engine): Promise<void>;
  readonly firstSteps?: readonly Step[];
}

/** While the way back to Docker is open, its directory must stay where it is. */
function generateStepsBeforeFinish(): readonly Step[] {
  const reading = shuffled(generateSteps(random), random).filter(({ isReading }) => isReading);
  return shuffled([...reading.slice(0, Math.floor(count / 2)), removeAsGuideSays], random);
}

const beginnings: Readonly<Record<string, Beginning>> = {
  new: {
    packages,
    async prepare(engine) {
      await installWithDpkg(engine.host, current);
      await deploy(engine);
    },
  },
  upgraded: {
    packages,
    async prepare(engine) {
      await installWithDpkg(engine.host, await releasedPackage(formerRootCommit));
      await deploy(engine);
      await installWithDpkg(engine.host, current);
    },
  },
  migrated: {
    packages: dockerPackages,
    async prepare(engine) {
      await deploy(engine);
      await installWithDpkg(engine.host, current);
      await engine.host.ok("weft take-over");
    },
    firstSteps: [...generateStepsBeforeFinish(), finishTakeOver],
  },
};

const remaining: Step[] = [];

/** No kind of step comes again before all others have come. */
function dealSteps(): readonly Step[] {
  while (remaining.length < count) remaining.push(...shuffled(generateSteps(random), random));
  const steps = remaining.splice(0, count);

  // The deletion comes last, because it leaves nothing that an earlier release or Docker has stored.
  return steps.toSorted((one, other) => Number(one === deleteAll) - Number(other === deleteAll));
}

for (const [name, { packages, prepare, firstSteps = [] }] of Object.entries(beginnings)) {
  const steps = [...firstSteps, ...dealSteps()];

  test(`the history of a host that is ${name}`, async (t) => {
    const history = await askDocker(deploy, steps);
    await using hosts = await BootedHosts.open(`directories-${name}`);
    const engine = new Engine(await hosts.boot("weft", "trixie", packages));
    await prepare(engine);
    await repeatWithWeft(t, engine, history);
  });
}
