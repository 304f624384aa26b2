import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, globSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { commandPath } from "../../../../support/built-command.ts";
import { startBusyDatabases } from "../../../../support/busy-databases.ts";
import { must } from "../../../../support/doctor.ts";
import { assertRefused, weftOk, weftOn } from "../../../../support/edge.ts";
import { command, eventually, restart, withLab } from "../../../../support/lab.ts";

/** The file that says whether a process is frozen, with cgroups version 1 or 2. */
function freezerOf(pid: string): string {
  const cgroups = readFileSync(`/proc/${pid}/cgroup`, "utf8");
  const [, ofVersion1] = /:freezer:(.*)/.exec(cgroups) ?? [];
  if (ofVersion1 !== undefined) return `/sys/fs/cgroup/freezer${ofVersion1}/freezer.state`;
  return `/sys/fs/cgroup${/^0::(.*)/m.exec(cgroups)?.[1]}/cgroup.events`;
}

test("consistent backups", { timeout: 900_000 }, async (t) => {
  await withLab("wconsist", 1, async (lab) => {
    const file = `${lab.lab.dataDirectory}/host1.weft`;
    const root = join(lab.host(1).dataRoot, "volumes");
    const logOf = (volume: string) => join(root, volume, "_data/log");
    const backUp = (...words: readonly string[]) => weftOn(lab, 1, "host", "backup", file, ...words);
    const consistent = (...words: readonly string[]) => backUp("--max-pause=2m", ...words);
    const copies = () => readdirSync(root).filter((name) => name.startsWith("."));
    const untilWrites = async () => {
      const { size } = statSync(logOf("one"));
      await eventually("the container writes", () => statSync(logOf("one")).size > size);
    };
    const write = "while usleep 2000; do echo >>/one/log; echo >>/two/log; done";
    await lab.ok(
      1,
      ..."run -d --init --name writer -v one:/one -v two:/two -v idle:/idle:ro toolbox sh -c".split(" "),
      write,
    );

    await t.test("with --consistent=false, the volumes that changed are named, also at a restore", async () => {
      const { code, output } = await backUp("--consistent=false");
      assert.deepEqual([code, output.match(/\w+(?= changed during)/g)], [0, ["one", "two"]], output);
      assert.match(
        (await weftOn(lab, 1, "host", "restore", "--volume=one", "--as=torn", file)).output,
        /one changed during/,
      );
    });

    await t.test("the volumes of one container are from one moment, and readers are not paused", async () => {
      assert.match((await consistent()).output, /idle .*consistent\n.*one .*consistent, paused for/);
      for (const name of ["one", "two"])
        await weftOk(lab, "host", "restore", "--volume", name, "--as", `${name}-copy`, file);
      assert.match(String(statSync(logOf("one-copy")).size - statSync(logOf("two-copy")).size), /^[01]$/);
      await untilWrites();
    });

    await t.test("a container that a user has paused stays paused", async () => {
      await lab.ok(1, "pause", "writer");
      const { size } = statSync(logOf("one"));
      await must(consistent("one"));
      assert.equal(statSync(logOf("one")).size, size);
      await lab.ok(1, "unpause", "writer");
    });

    await t.test("a long pause or a writer on the host fails the backup, and the previous one stays", async () => {
      const before = readFileSync(file);
      await assertRefused(
        backUp("--volumes", "--consistent", "--max-pause=1ms", "one"),
        /copy of one: .*limit of 1ms: raise --max-pause/,
      );
      const writing = setInterval(() => appendFileSync(logOf("one"), "\n"), 2);
      await assertRefused(consistent("one"), /files change while.*--consistent=false/).finally(() =>
        clearInterval(writing),
      );
      await untilWrites();
      assert.ok(readFileSync(file).equals(before));
      assert.deepEqual(copies(), []);
    });

    await t.test("containers go on while a weftd that was killed in the pause stays away", async () => {
      await restart(lab, 1, { environment: { WEFT_CRASH_AFTER: "copy.paused" } });
      assert.notEqual((await consistent("one")).code, 0);
      await untilWrites();
      assert.equal(weftdIn(lab.host(1).pidFile), undefined);
      await restart(lab, 1);
      await lab.ok(1, "exec", "writer", "true");
      assert.deepEqual(copies(), []);
    });

    await t.test("a command that is killed in the pause leaves no frozen container, and no whole file", async () => {
      const before = readFileSync(file);
      const freezer = freezerOf(await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "writer"));
      const isFrozen = () => /FROZEN|frozen 1/.test(readFileSync(freezer, "utf8"));
      const env = { ...process.env, DOCKER_HOST: `unix://${lab.host(1).socket}` };
      const child = spawn(process.execPath, [commandPath, "host", "backup", "--max-pause=1h", file], {
        env,
        stdio: "ignore",
      });
      const ended = once(child, "exit");
      while (child.exitCode === null && !isFrozen()) await setTimeout(1);
      child.kill("SIGKILL");
      assert.deepEqual(await ended, [null, "SIGKILL"]);
      await untilWrites();
      await eventually("the copy is removed", () => copies().length === 0);
      assert.ok(readFileSync(file).equals(before));
      for (const part of globSync(`${file}.part-*`)) {
        await assertRefused(weftOn(lab, 1, "host", "backup", "--list", part), /truncated|not a backup/);
      }
    });
    await lab.ok(1, "rm", "-f", "writer");

    await t.test("a volume that has lost its directory fails the command, and the others are saved", async () => {
      await lab.ok(1, ..."run --rm -v lost:/lost toolbox touch /lost/rows".split(" "));
      rmSync(join(root, "lost/_data"), { recursive: true });
      await assertRefused(backUp(), /incomplete, because these volumes have lost their directories: lost;/);
      assert.match(await weftOk(lab, "host", "backup", "--list", file), /lost +missing.*one +\S+ \w+, consistent/s);
      await lab.ok(1, "volume", "rm", "lost");
    });

    await t.test("a volume without space for a copy is saved only if it does not change", async () => {
      await must(command(["mount", "-t", "tmpfs", "-o", "size=10m", "weft-test", root]));
      try {
        await lab.ok(1, ..."run --rm -v big:/big toolbox dd if=/dev/zero of=/big/file bs=1M count=6".split(" "));
        await lab.ok(
          1,
          ..."run -d --init --name app -v big:/big -v small:/small toolbox sh -c".split(" "),
          "while usleep 2000; do echo >>/small/log; done",
        );
        assert.match((await consistent()).output, /big +6\.\d+ MB, consistent.*small .*consistent/s);
        await lab.ok(1, "rm", "-f", "app");
        const before = readFileSync(file);
        const writing = setInterval(() => appendFileSync(logOf("big"), "\n"), 2);
        await assertRefused(consistent(), /copy of big: it needs 7 MB of free space/).finally(() =>
          clearInterval(writing),
        );
        assert.ok(readFileSync(file).equals(before));
        await lab.ok(1, "volume", "rm", "big", "small");
      } finally {
        await must(command(["umount", "-l", root]));
      }
    });

    await t.test("PostgreSQL and SQLite under writes pass their own checks, with every earlier commit", async () => {
      const databases = await startBusyDatabases(lab, 20);
      const commits = await Promise.all(databases.map((database) => database.commits()));
      await must(consistent());
      await lab.ok(1, "rm", "-f", ...databases.map(({ name }) => name));
      for (const [index, database] of databases.entries()) await database.checkBackup(file, commits[index] ?? 1);
    });
  });
});
