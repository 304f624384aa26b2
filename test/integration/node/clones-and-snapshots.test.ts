// Tests what people do with virtual machines. A host's data root stands for its disk.
import assert from "node:assert/strict";
import { test } from "node:test";
import { reported } from "../../support/doctor.ts";
import "../../support/etcd.ts";
import { command, eventually, restart, succeeds, type TestLab, withLab } from "../../support/lab.ts";
import { votersOf } from "../../support/managers.ts";

const sh = (script: string, ...args: readonly string[]) =>
  succeeds(script, () => command(["sh", "-ec", script, "sh", ...args]));
const copyDisk = (from: string, to: string) => sh('rm -rf "$2"; cp -a "$1" "$2"', from, to);
const dockerOf = (lab: TestLab) => (host: number, words: string) => lab.ok(host, ...words.split(" "));

async function whileOff(lab: TestLab, host: number, act: (disk: string) => Promise<unknown>): Promise<void> {
  await lab.powerOff(host);
  await act(lab.host(host).dataRoot);
  await lab.powerOn(host);
}

function untilRefused(lab: TestLab, host: number): Promise<boolean> {
  return eventually("the copy is refused", async () =>
    /is a copy/.test(await lab.ok(host, "info", "-f", "{{.Swarm.Error}}")),
  );
}

test("the clone of a worker runs nothing until it has joined as a node of its own", async () => {
  await withLab("wclone", 3, async (lab) => {
    const docker = dockerOf(lab);
    const snapshot = `${lab.host(2).dataRoot}.snapshot`;
    const running = () => eventually("the task runs", async () => (await docker(2, "ps -q")) || undefined);
    await docker(1, `swarm init --advertise-addr ${lab.host(1).address} --availability drain`);
    const join = `swarm join --token ${await docker(1, "swarm join-token -q worker")} ${lab.host(1).address}`;
    await docker(2, join);
    const kept = "-l weft.volumes=keep --mount src=data,dst=/data --restart-delay 0s";
    await docker(1, `service create -d --no-resolve-image --name db ${kept} toolbox:latest sleep 1000`);
    await running();
    await whileOff(lab, 2, (disk) => copyDisk(disk, snapshot));
    const task = await running();

    await whileOff(lab, 3, (disk) => copyDisk(snapshot, disk));
    await untilRefused(lab, 3);
    assert.match(await reported(lab, 3, "WEFT402"), new RegExp(`node host2 is running at ${lab.host(2).address}`));
    assert.deepEqual([await docker(2, "ps -q"), await docker(3, "ps -q")], [task, ""]);
    await whileOff(lab, 2, async () => {
      await restart(lab, 3);
      await untilRefused(lab, 3);
    });
    await running();
    await docker(3, "swarm leave --force");
    await docker(3, join);
    assert.equal(await docker(1, "node ls --format {{.Status}}"), "Ready\nReady\nReady");
    assert.equal(await docker(3, "volume ls -q"), "data");
  });
});

test("one of three managers", async (t) => {
  await withLab("wsnapshot", 4, async (lab) => {
    const docker = dockerOf(lab);
    const snapshot = `${lab.host(3).dataRoot}.snapshot`;
    const takesPart = async (label: string) => {
      await eventually("it votes", async () => (await votersOf(lab.host(3))) === 3);
      await eventually(
        "it accepts a change",
        async () => (await lab.docker(3, "node", "update", "--label-add", label, "host1")).code === 0,
      );
      await eventually("it still votes", async () => (await votersOf(lab.host(3))) === 3);
      assert.match(await docker(3, "node inspect host1 -f {{.Spec.Labels}}"), new RegExp(label));
    };
    await docker(1, `swarm init --advertise-addr ${lab.host(1).address}`);
    const token = await docker(1, "swarm join-token -q manager");
    for (const host of [2, 3]) await docker(host, `swarm join --token ${token} ${lab.host(1).address}`);
    await takesPart("joined");
    await whileOff(lab, 3, (disk) => copyDisk(disk, snapshot));
    await takesPart("rebooted");

    await t.test("keeps its place when a clone starts, and when that leaves", async () => {
      await whileOff(lab, 4, (disk) => copyDisk(snapshot, disk));
      await untilRefused(lab, 4);
      assert.match((await lab.docker(4, "service", "ls")).stderr, /is a copy/);
      await docker(4, "swarm leave --force");
      await takesPart("cloned");
      assert.equal(await docker(1, "node inspect host3 -f {{.ManagerStatus.Addr}}"), `${lab.host(3).address}:2377`);
    });

    await t.test("votes again after a reset to a snapshot", async () => {
      await whileOff(lab, 3, (disk) => copyDisk(snapshot, disk));
      await takesPart("reset");
    });

    await t.test("reports a damaged database while there is no quorum, and replaces it when there is one", async () => {
      await whileOff(lab, 2, async () => {
        await whileOff(lab, 3, (disk) =>
          sh('dd if=/dev/zero of="$1" bs=64k count=1 conv=notrunc', `${disk}/etcd/data/member/snap/db`),
        );
        await eventually("the reason is shown", async () =>
          /etcd keeps ending.*invalid database/.test(await docker(3, "info -f {{.Swarm.Error}}")),
        );
      });
      await takesPart("repaired");
    });
  });
});
