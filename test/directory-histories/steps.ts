// People do these things to /var/lib/docker, as the usual guides tell them. Each step is the same for Docker and Weft.
import assert from "node:assert/strict";
import type { Random } from "../../src/lib/base/random.ts";
import { type Engine, stop } from "./engine.ts";

export interface Step {
  readonly name: string;
  /** Whether it leaves the directory where it is, and changes it only through the engine. */
  readonly isReading?: boolean;
  /** Ends with the engine started. It adds to `copied` what its backup has. */
  run(engine: Engine, copied: string[]): Promise<void>;
}

const root = "/var/lib/docker";
const start = "systemctl daemon-reload; systemctl reset-failed; systemctl start docker";
const noSocketAnswers = `for socket in /run/docker.sock /run/weft/docker.sock; do
  if docker -H unix://$socket version; then exit 1; fi
done`;

/** Each makes the new directory `to` from `from`. Files that change meanwhile are no failure. */
const tools = {
  tar: (
    from: string,
    to: string,
  ) => `rm -f /srv/a.tar; tar -cf /srv/a.tar --xattrs --xattrs-include='*' ${from} || test $? = 1
    mkdir /srv/unpacked; tar -xpf /srv/a.tar --xattrs --xattrs-include='*' -C /srv/unpacked
    mv /srv/unpacked${from} ${to}; rm -r /srv/unpacked`,
  rsync: (from: string, to: string) => `mkdir /srv/unpacked; rsync -aHAX ${from} /srv/unpacked || test $? = 24
    mv /srv/unpacked/* ${to}; rmdir /srv/unpacked`,
  cp: (from: string, to: string) => `cp -a ${from} ${to}`,
  restic: (from: string, to: string) => `export RESTIC_REPOSITORY=/srv/restic RESTIC_PASSWORD=rows
    test -e /srv/restic || restic -q init; restic -q backup ${from} || test $? = 3
    restic -q restore latest --target /srv/unpacked; mv /srv/unpacked${from} ${to}; rm -r /srv/unpacked`,
};
type Tool = keyof typeof tools;
const toolNames = Object.keys(tools) as readonly Tool[];

const mountUnit = "/etc/systemd/system/var-lib-docker.mount";
const needsDisk = "/etc/systemd/system/docker.service.d/disk.conf";
const writeMountUnit = (type: string) =>
  `printf '[Mount]\\nWhat=/srv/disk\\nWhere=${root}\\nType=${type}\\nOptions=%s\\n' ${type === "none" ? "bind" : "rw"} >${mountUnit}`;

/** Each makes /srv/disk the data root, while /var/lib/docker does not exist. */
const layouts = {
  "data-root": `mkdir -p /etc/docker; echo '{ "data-root": "/srv/disk" }' >/etc/docker/daemon.json`,
  "a link": `ln -s /srv/disk ${root}`,
  "a line in fstab": `mkdir ${root}; echo '/srv/disk ${root} none bind' >/etc/fstab; mount ${root}`,
  "a mount unit": `${writeMountUnit("none")}
    mkdir -p $(dirname ${needsDisk}); printf '[Unit]\\nRequiresMountsFor=${root}\\n' >${needsDisk}`,
};

/** Stops the engine, and undoes any of the layouts by a rename. */
const stopInPlainDirectory = `${stop}
  if [ -e /srv/disk ]; then
    rm -f /etc/docker/daemon.json /etc/fstab ${mountUnit} ${needsDisk}; systemctl daemon-reload
    while mountpoint -q --nofollow ${root}; do umount -R ${root}; done
    if [ -L ${root} ]; then rm ${root}; elif [ -e ${root} ]; then rmdir ${root}; fi
    mv /srv/disk ${root}
  fi`;

function backUp(tool: Tool, isStopped: boolean): Step {
  return {
    name: `${tool} while the engine ${isStopped ? "is stopped" : "runs"}`,
    isReading: true,
    async run(engine, copied) {
      // No client may start the engine during the copy, whichever socket it uses.
      if (isStopped) await engine.host.ok(`${stop}; ${noSocketAnswers}`);
      copied.push(...(await readBackups(engine, tool)));
      await engine.host.ok(start);
    },
  };
}

/** The rows in a backup of the data root. A backup of the other paths must have the same ones, or fail. */
async function readBackups(engine: Engine, tool: Tool): Promise<readonly string[]> {
  const copy = async (path: string) => {
    const { code } = await engine.host.run(`rm -rf /srv/copy /srv/unpacked; ${tools[tool](path, "/srv/copy")}`);
    return code === 0 ? await engine.rowsInCopy("/srv/copy") : undefined;
  };
  const rows = await copy(engine.backedUp);
  for (const path of [root, "/var/lib/weft"].filter((one) => one !== engine.backedUp)) {
    const isThere = (await engine.host.run(`test -e ${path}`)).code === 0;
    const ofOtherPath = isThere ? await copy(path) : undefined;
    if (ofOtherPath !== undefined) assert.deepEqual(ofOtherPath, rows, `${path} has all data, or none`);
  }
  const ofVolumes = (await copy(`${engine.backedUp}/volumes`)) ?? [];
  await engine.host.ok("rm -rf /srv/copy /srv/unpacked");
  return [...(rows ?? []), ...ofVolumes.map((row) => `${row} from volumes/`)];
}

const backUpAfterBoot: Step = {
  name: "disable the engine, reboot, and tar",
  isReading: true,
  async run(engine, copied) {
    await engine.host.ok("systemctl disable docker.socket docker");
    await engine.host.reboot();
    copied.push(...(await readBackups(engine, "tar")));
    assert.equal(await engine.host.ok("systemctl is-active docker || :"), "inactive");
    await engine.host.ok(`systemctl enable docker.socket docker; ${start}`);
  },
};

function addVolume(name: string): Step {
  return {
    name: "make a volume, and tar",
    isReading: true,
    async run(engine, copied) {
      await engine.host.ok(`docker run --rm -v ${name}:/new toolbox sh -c 'echo in-${name} >/new/rows'`);
      copied.push(...(await readBackups(engine, "tar")));
    },
  };
}

/** Docker loses its data by this, so only Weft's host does it. */
export const removeAsGuideSays: Step = {
  name: "rm -rf the data root",
  async run({ host, isWeft, protectedPaths }) {
    if (!isWeft) return;
    for (const path of protectedPaths) assert.match((await host.run(`rm -rf ${path}`)).stderr, /Read-only file system/);
  },
};

export const finishTakeOver: Step = {
  name: "finish the take-over",
  async run({ host, isWeft }) {
    if (isWeft) await host.ok("weft take-over --finish; rm -r /var/lib/weft-docker");
  },
};

/** Docker's recipe for another disk, after which the host has a plain directory and no other disks. */
export const gatherOnOneDisk: Step = {
  name: "copy the data root to one disk, and remove the others",
  async run(engine) {
    const { host } = engine;
    await host.ok(`${stop}; systemctl disable docker.socket docker; cp -a ${engine.backedUp} /srv/gathered
      ${engine.isWeft ? "weft host unmount" : ":"}; rm -f /etc/fstab /etc/docker/daemon.json`);
    await host.reboot();
    await host.ok(`while mountpoint -q ${root}; do umount ${root}; done
      rm -rf ${root} /var/lib/weft /srv/disks; mv /srv/gathered ${root}; systemctl enable docker.socket docker; ${start}`);
    engine.backedUp = root;
  },
};

function move(tool: Tool, [layout, script]: readonly [string, string], isRebooted: boolean): Step {
  return {
    name: `move by ${tool} to ${layout}${isRebooted ? ", and reboot" : ""}`,
    async run(engine) {
      const { host } = engine;
      await host.ok(`${stopInPlainDirectory}; ${tools[tool](root, "/srv/disk")}; mv ${root} ${root}.old; ${script}`);
      if (isRebooted) await host.reboot();
      else await host.ok(start);
      await engine.untilRunning();
      const ticks = "volumes/data/_data/ticks";
      const lost = await host.ok(`grep -vxFf /srv/disk/${ticks} ${root}.old/${ticks} || test $? = 1`);
      assert.equal(lost, "", "the database has written these rows only to the old directory");
      await host.ok(`rm -r ${root}.old`);
    },
  };
}

function restoreOlderCopy(tool: Tool): Step {
  return {
    name: `restore an older copy by ${tool}`,
    async run(engine) {
      await engine.host.ok(`${stopInPlainDirectory}; ${tools[tool](root, "/srv/older")}; ${start}`);
      await engine.write("given-up");
      await engine.host.ok(`${stop}; rm -rf ${root}; mv /srv/older ${root}; ${start}`);
      await engine.untilRunning();
      assert.ok(!(await engine.read()).some((fact) => fact.includes("given-up")), "the older copy is not in use");
    },
  };
}

const bootWithoutDisk: Step = {
  name: "boot without the disk, and then with it",
  async run({ host }) {
    await host.ok(
      `${stopInPlainDirectory}; mv ${root} /srv/disk; ${layouts["a mount unit"]}; ${writeMountUnit("missing")}`,
    );
    await host.reboot();
    assert.equal(await host.ok(`systemctl is-active docker || :; ls -A ${root}`), "inactive");
    await host.ok(`${writeMountUnit("none")}; ${start}`);
  },
};

const startWithDanglingLink: Step = {
  name: "start with a link to a missing disk, and then with the disk",
  async run({ host }) {
    await host.ok(`${stopInPlainDirectory}; mv ${root} /srv/away; ${layouts["a link"]}`);
    assert.match((await host.run("systemctl start docker")).stderr, /[Jj]ob for (docker|weftd)\.service failed/);
    await host.ok(`${stop}; test ! -e /srv/disk; mv /srv/away /srv/disk; ${start}`);
  },
};

const fillDisk: Step = {
  name: "fill the disk, restart, and make room",
  async run(engine) {
    const { host } = engine;
    await host.ok(`${stopInPlainDirectory}; mv ${root} /srv/away; mkdir ${root}
      mount -t tmpfs -o size=600m disk ${root}; cp -a /srv/away/. ${root}; rm -r /srv/away; ${start}`);
    await engine.untilRunning();
    await host.ok(`! cat /dev/zero >${root}/filler; timeout 60 systemctl restart docker || :
      rm ${root}/filler; ${stop}; cp -a ${root} /srv/away; umount -R ${root}; rmdir ${root}; mv /srv/away ${root}; ${start}`);
  },
};

export const deleteAll: Step = {
  name: "delete the directory, and begin anew",
  async run(engine) {
    await engine.host.ok(`${stopInPlainDirectory}; rm -rf ${root}; ${start}`);
    assert.equal(await engine.host.ok("docker ps -aq; docker images -q; docker volume ls -q"), "");
    await engine.deploy();
  },
};

const restoreSwarm: Step = {
  name: "archive swarm/, leave the swarm, and restore it",
  async run({ host }) {
    await host.ok(`${stopInPlainDirectory}; tar -czf /srv/swarm.tgz ${root}/swarm; ${start}`);
    await host.until("docker service ls -q | wc -l", "1");
    await host.ok(`docker swarm leave --force; ${stop}; rm -rf ${root}/swarm; tar -xzf /srv/swarm.tgz -C /; ${start}`);
    await host.until(`docker swarm init --force-new-cluster --advertise-addr ${host.address}`, /initialized/);
  },
};

function unpackVolume(name: string): Step {
  return {
    name: "unpack a directory into volumes/",
    async run({ host }) {
      await host.ok(`${stopInPlainDirectory}; cp -a ${root}/volumes/data ${root}/volumes/${name}; ${start}`);
    },
  };
}

const cloneHost: Step = {
  name: "delete engine-id, as for a template",
  async run({ host }) {
    const readId = "docker info -f '{{.ID}}'";
    const before = await host.ok(readId);
    assert.notEqual(await host.ok(`${stopInPlainDirectory}; rm ${root}/engine-id; ${start}; ${readId}`), before);
  },
};

const reboot: Step = { name: "reboot", isReading: true, run: ({ host }) => host.reboot() };

const restart: Step = {
  name: "restart",
  isReading: true,
  run: async ({ host }) => void (await host.ok("systemctl reset-failed; systemctl restart docker")),
};

/** The steps that show whether a backup is whole on a host with several disks. */
export function generateBackups(random: Random): readonly Step[] {
  const tool = toolNames[random.below(toolNames.length)] as Tool;
  return [backUp(tool, true), addVolume(`new-${random.below(1_000_000)}`), backUpAfterBoot];
}

/** One step of each kind, and more of those with many forms. */
export function generateSteps(random: Random): readonly Step[] {
  const tool = () => toolNames[random.below(toolNames.length)] as Tool;
  const coin = () => random.below(2) === 0;
  return [
    // cp fails if a file goes away while it reads.
    ...toolNames.map((name) => backUp(name, name === "cp" || coin())),
    ...Object.entries(layouts).map((layout) => move(tool(), layout, coin())),
    restoreOlderCopy(tool()),
    unpackVolume(`unpacked-${random.below(1_000_000)}`),
    addVolume(`new-${random.below(1_000_000)}`),
    backUpAfterBoot,
    ...[bootWithoutDisk, startWithDanglingLink, fillDisk, deleteAll, restoreSwarm, cloneHost, reboot, restart],
  ];
}
