// Volumes move between two workers while a task writes. find, getfattr and md5sum compare each copy with the old one.
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { callDaemon } from "../../../../../src/clients/cli/daemon.ts";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import type { VolumeStatus } from "../../../../../src/server/api/mod.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { assertRefused, weftOk, weftOn } from "../../../../support/edge.ts";
import { eventually, restart, succeeds, withLab } from "../../../../support/lab.ts";
import { describeFiles, fillWithFiles, sh } from "../../../../support/volume-files.ts";

/** At its end it deletes a file, and changes another one without changing its size or time. */
const writer = `touch /data/files/running
trap 'hostname >/data/files/stamp; touch -d @1000 /data/files/stamp; rm /data/files/running; exit' TERM
while :; do echo $(hostname) >>/logs/log; sleep 0.2; done`;

test("volumes move with their tasks", { timeout: 1_800_000 }, async (t) => {
  await withLab("wvmoves", 3, async (lab) => {
    const volumesOf = (host: number) => join(lab.host(host).dataRoot, "volumes");
    const files = (host: number, name: string) => join(volumesOf(host), name, "_data");
    const set = (host: number, state: string) => lab.ok(1, "node", "update", "--availability", state, `host${host}`);
    const move = (host: number, ...words: readonly string[]) =>
      weftOn(lab, 1, "volume", "move", "data", `host${host}`, ...words);
    const lastMove = async () => {
      const environment = { DOCKER_HOST: `unix://${lab.host(1).socket}` };
      return ((await callDaemon("/weft/volumes", environment, t.signal)) as VolumeStatus[])[0]?.move;
    };
    const tasks = () => lab.ok(1, "service", "ps", "db", "--no-trunc", "--format", "{{.ID}} {{.Error}}");
    const untilWrites = (host: number) =>
      eventually(`a task writes on host${host}`, async () => {
        const [id] = (await lab.ok(host, "ps", "-q", "--filter", "name=db.1")).split("\n");
        const log = join(files(host, "logs"), "log");
        return id !== "" && existsSync(log) && readFileSync(log, "utf8").endsWith(`${id}\n`);
      });
    let [source, target] = [2, 3];
    const assertMoved = async () => {
      const { oldCopies } = await eventually(
        "the move is done",
        async () => {
          const last = await lastMove();
          return last?.to === `host${target}` && last.oldCopies.length > 0 && last;
        },
        { timeoutMs: 180_000 },
      );
      const [data = "", logs = ""] = oldCopies;
      await untilWrites(target);
      assert.equal(await sh(describeFiles, files(target, "data")), await sh(describeFiles, files(source, data)));
      const logOf = (host: number, name: string) => readFileSync(join(files(host, name), "log"), "utf8");
      assert.ok(logOf(target, "logs").startsWith(logOf(source, logs)));
      assert.equal(await lab.ok(target, "volume", "inspect", "-f", "{{.Labels.of}}", "data"), "shop");
      assertHasNoCopy(source);
      await lab.ok(source, "volume", "rm", data, logs);
      [source, target] = [target, source];
    };
    const copiesOn = (host: number) => readdirSync(volumesOf(host)).filter((name) => !name.includes(".old-"));
    const assertHasNoCopy = (host: number) => assert.deepEqual(copiesOn(host), []);
    const assertStayed = async () => {
      await untilWrites(source);
      await eventually("the target has cleaned up", () => copiesOn(target).length === 0);
    };

    await formSwarm(lab);
    await set(1, "pause");
    await lab.ok(2, "volume", "create", "--label", "of=shop", "data");
    await sh(fillWithFiles, files(2, "data"));
    const create = `service create -d --no-resolve-image --init --name db --label weft.volumes=keep --constraint node.role==worker
      --mount src=data,dst=/data --mount src=logs,dst=/logs toolbox sh -c`;
    await lab.ok(1, ...create.split(/\s+/), writer);
    await untilWrites(2);

    await t.test("on request, and back by a drain", async () => {
      assert.match(await weftOk(lab, "volume", "ls"), /^data +db +host2 +20 MB +in use$/m);
      const moved = await succeeds("move", () => move(3));
      assert.match(moved, /^moved data, logs from host2 to host3\nhost2 keeps the old files as data\.old-\w+, logs\./);
      await assertMoved();
      await set(3, "drain");
      await assertMoved();
      await set(3, "active");
    });

    await t.test("what cannot work is refused, and the task goes on", async () => {
      const before = await tasks();
      await assertRefused(move(1), /node host1 is paused/);
      await assertRefused(move(9), /host9/);
      await lab.ok(2, "run", "-d", "--init", "--name", "reader", "-v", "logs:/logs", "toolbox", "sleep", "1000");
      await assertRefused(move(3), /container reader uses volume "logs" too/);
      await lab.ok(2, "rm", "-f", "reader");
      await assertStayed();
      await sh('mount -t tmpfs -o size=50m weft-test "$1"', volumesOf(3));
      try {
        await set(2, "drain");
        await eventually("the task says why", async () => /5\d MB free, and the move needs/.test(await tasks()));
        await eventually("the doctor says why", async () =>
          /WEFT622[\s\S]*MB free/.test((await weftOn(lab, 1, "doctor")).output),
        );
      } finally {
        await set(2, "active");
        await sh('umount -l "$1"', volumesOf(3));
      }
      await assertStayed();
      assert.equal(await tasks(), before);
    });

    await t.test(
      "a file that changes after the stop fails the check, and the task starts on the old copy",
      async () => {
        const path = join(files(source, "logs"), "outside");
        const writing = setInterval(() => appendFileSync(path, "x\n"), 2);
        await assertRefused(move(target), /the copy differs.*outside/).finally(() => clearInterval(writing));
        await assertStayed();
      },
    );

    const crashes = [
      ["source", "move.sent", "goes on"],
      ["source", "volume.renamed", "goes on"],
      ["target", "move.received", "goes on"],
      ["target", "move.received-last", "fails"],
      ["target", "volume.staged-renamed", "fails"],
      ["target", "move.installed", "fails"],
      ["leader", "move.stopped", "fails"],
      ["leader", "move.switched", "goes on"],
    ] as const;
    for (const [role, step, outcome] of crashes) {
      await t.test(`the ${role} is killed after ${step}, and the move ${outcome}`, async () => {
        const host = { source, target, leader: 1 }[role];
        await restart(lab, host, { environment: { WEFT_CRASH_AFTER: step } });
        await eventually("the move begins", async () => (await move(target, "--detach")).code === 0);
        await eventually("weftd is killed", () => weftdIn(lab.host(host).pidFile) === undefined);
        await restart(lab, host);
        if (outcome === "goes on") return await assertMoved();
        await eventually("the move has failed", async () => (await lastMove())?.phase === "failed");
        await assertStayed();
      });
    }

    await t.test("the target loses its power during the copy, and the drain ends when it is back", async () => {
      await restart(lab, target, { environment: { WEFT_CRASH_AFTER: "move.received" } });
      await set(source, "drain");
      await eventually("weftd is killed", () => weftdIn(lab.host(target).pidFile) === undefined);
      await lab.powerOff(target);
      await untilWrites(source);
      await lab.powerOn(target);
      await assertMoved();
    });
  });
});
