// Tests three managers on unequal hosts: one has a newer etcd than the others, and later a full and a read-only disk.
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { findingsOn, reported } from "../../../../support/doctor.ts";
import { command, eventually, restart, succeeds, type TestLab, withLab } from "../../../../support/lab.ts";
import { votersOf } from "../../../../support/managers.ts";

const etcdIn = (name: string) => fileURLToPath(new URL(`../../../../../.weft/tools/${name}/usr/bin`, import.meta.url));
// The hosts have Debian 12's etcd, except for one. The set-up unpacks both; users install one.
process.env["PATH"] = `${etcdIn("etcd-3.4")}:${process.env["PATH"]}`;
const newer = { PATH: `${etcdIn("etcd-3.5")}:${process.env["PATH"]}` };

async function statusOf(lab: TestLab, number: number): Promise<string> {
  return (
    await lab.docker(1, "node", "inspect", "-f", "{{.ManagerStatus.Reachability}}", `host${number}`)
  ).stdout.trim();
}

/** A manager that is lost may have led the swarm or etcd. A change fails then, and may have been made or not. */
const isDone = (change: Promise<void>) =>
  change.then(
    () => true,
    (error: Error) => {
      assert.match(error.message, /does not have a leader|stopped before it answered|no space left|disk is full/);
      return false;
    },
  );

/**
 * Fills a disk and keeps it full, because an etcd that ends can give back the space that it had reserved for its log.
 */
async function keepFull(directory: string): Promise<AsyncDisposableStack> {
  const file = `${directory}/ballast`;
  const fill = () => command(["dd", "if=/dev/zero", `of=${file}`, "bs=1M", "oflag=append", "conv=notrunc"]);
  const ballast = new AsyncDisposableStack();
  await fill();
  const filling = (async () => {
    for (; !ballast.disposed; await sleep(200)) await fill();
  })();
  ballast.defer(() => filling.then(() => rmSync(file)));
  return ballast;
}

test("a manager whose etcd is older than that of the others is refused", async () => {
  await withLab("wmold", 2, async (lab) => {
    await restart(lab, 1, { environment: newer });
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    const join = async (role: string) => {
      const token = await lab.ok(1, "swarm", "join-token", "-q", role);
      return lab.docker(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    };
    const refused = await join("manager");
    assert.match(
      refused.output,
      /its etcd 3\.4\.\d+ cannot join that of the managers, which is 3\.5: install etcd 3\.5/,
    );
    assert.equal((await lab.ok(1, "node", "ls", "-q")).split("\n").length, 1, "nothing is left of it");
    assert.equal((await join("worker")).code, 0);
    await lab.ok(1, "node", "promote", "host2");
    const warning = async () => (await lab.ok(2, "info", "-f", "{{.Swarm.Error}}")).includes("install etcd 3.5");
    await eventually("the promoted node says so", warning);
    await restart(lab, 2, { environment: newer });
    const isManager = async () => (await lab.ok(2, "info", "-f", "{{.Swarm.ControlAvailable}}")) === "true";
    await eventually("with another etcd it is a manager", isManager);
  });
});

test("three managers on unequal hosts", async (t) => {
  const prepare = async ({ dataDirectory }: { readonly dataDirectory: string }) => {
    mkdirSync(`${dataDirectory}/3`, { recursive: true });
    const script = 'truncate -s 400M "$0.img" && mkfs.ext4 -q -m 0 "$0.img" && mount -o loop "$0.img" "$0"';
    await succeeds(script, () => command(["sh", "-c", script, `${dataDirectory}/3`]));
  };
  const body = async (lab: TestLab) => {
    const { dataRoot } = lab.host(3);
    const acknowledged: string[] = [];
    let tried = 0;
    const change = async (number: number, bytes = 100) => {
      const name = `c${tried++}`;
      const file = `${lab.lab.runDirectory}/${name}`;
      writeFileSync(file, Buffer.alloc(bytes, name));
      await lab.ok(number, "config", "create", name, file);
      acknowledged.push(name);
    };
    /** A manager reads its own copy of the records. */
    const hasAll = (number: number) =>
      eventually(`host ${number} has all`, async () => {
        // It refuses to list them until it has stored what it missed.
        const found = (await lab.docker(number, "config", "ls", "--format", "{{.Name}}")).stdout.split("\n");
        return acknowledged.every((name) => found.includes(name));
      });

    await t.test("one has a newer etcd", async () => {
      await restart(lab, 3, { environment: newer });
      await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
      const token = await lab.ok(1, "swarm", "join-token", "-q", "manager");
      for (const number of [2, 3]) {
        await lab.ok(number, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
      }
      await eventually("all three vote", async () => (await votersOf(lab.host(1))) === 3);
      for (const number of [1, 2, 3]) await change(number);
      for (const number of [1, 2, 3]) await hasAll(number);
      // The manager with the newer etcd counts: without it there is no majority.
      await lab.powerOff(2);
      await eventually("a change is taken", () => isDone(change(3)));
      await lab.powerOn(2);
      await hasAll(2);
    });

    await t.test("its disk is full: the others work, and it is back when there is space", async () => {
      await using ballast = await keepFull(dataRoot);
      await eventually("it is missed", async () => {
        return (await isDone(change(1, 900_000))) && (await statusOf(lab, 3)) === "unreachable";
      });
      await change(2);
      await eventually("the doctor says so", async () =>
        (await findingsOn(lab, 3)).some(({ code, what }) => code === "WEFT314" && /data root's disk/.test(what)),
      );
      const message = () => lab.ok(1, "node", "inspect", "-f", "{{.Status.Message}}", "host3");
      await eventually("it says so", async () => /its disk is full/.test(await message()));
      const service = ["--name", "web", "--mode", "global", "toolbox", "sleep", "9999"];
      await lab.ok(1, "service", "create", "-d", "--no-resolve-image", ...service);
      const task = () =>
        lab.ok(1, "service", "ps", "web", "-f", "node=host3", "--format", "{{.CurrentState}} {{.Error}}");
      await eventually("it gets no task", async () => /^Pending .*full disk on 1 node/.test(await task()));
      await ballast.disposeAsync();
      await eventually("it is back", async () => (await statusOf(lab, 3)) === "reachable");
      await hasAll(3);
      await change(3);
      await eventually("it gets its task", async () => /^Running/.test(await task()));
    });

    await t.test(
      "a leader that cannot store a change hands over, and lists nothing outdated until it can",
      async () => {
        const leader = async (at: number) =>
          Number(
            /host(\d) Leader/.exec(
              (await lab.docker(at, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")).stdout,
            )?.[1],
          );
        const first = await leader(1);
        const other = (first % 3) + 1;
        // The limit makes weftd's own writes fail, while its etcd works.
        const limitFiles = (bytes: string) =>
          succeeds("prlimit", () =>
            command(["prlimit", `--pid=${weftdIn(lab.host(first).pidFile)}`, `--fsize=${bytes}:`]),
          );
        await limitFiles("0");
        await eventually("a change is taken", () => isDone(change(other)));
        assert.notEqual(await leader(other), first);
        assert.match(
          (await lab.docker(first, "config", "ls")).stderr,
          /cannot store the swarm's changes: .*cannot be written/,
        );
        await limitFiles("unlimited");
        await eventually("it lists again", async () => (await lab.docker(first, "config", "ls")).code === 0);
        await hasAll(first);
      },
    );

    await t.test("its disk turns read-only: the others say so, and it gets no task", async () => {
      await succeeds("mount", () => command(["mount", "-o", "remount,abort", dataRoot]));
      await eventually("a change is taken", () => isDone(change(1)));
      const message = () => lab.docker(1, "node", "inspect", "-f", "{{.Status.Message}}", "host3");
      await eventually("it says so", async () => /its disk is read-only/.test((await message()).stdout));
      assert.match(await reported(lab, 1, "WEFT415"), /host3 .* its disk is read-only/);
      const service = ["--name", "late", "--constraint", "node.hostname==host3", "toolbox", "true"];
      await lab.ok(1, "service", "create", "-d", "--no-resolve-image", ...service);
      await eventually("the task waits", async () =>
        /read-only disk on 1 node/.test(await lab.ok(1, "service", "ps", "--no-trunc", "late")),
      );
    });
  };
  await withLab("wmodds", 3, body, { prepare });
});
