// Tests three managers and a real dockerd worker that lose hosts, one after another.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import "../../../../support/etcd.ts";
import { plugIn, withDockerd } from "../../../../support/dockerd.ts";
import { found } from "../../../../support/doctor.ts";
import { eventually, succeeds, type TestLab, withLab } from "../../../../support/lab.ts";
import { votersOf } from "../../../../support/managers.ts";

const noLeader = /The swarm does not have a leader\. It's possible that too few managers are online/;

/** The managers as `host1 Leader`, `host2 Reachable` and so on, as host `number` sees them. */
async function managers(lab: TestLab, number: number): Promise<readonly string[]> {
  const { stdout } = await lab.docker(number, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
  return stdout
    .split("\n")
    .filter((line) => / \w/.test(line))
    .sort();
}

/** The number of the host that leads, as another one sees it. */
async function leader(lab: TestLab, seenFrom: number): Promise<number | undefined> {
  const line = (await managers(lab, seenFrom)).find((one) => one.endsWith(" Leader"));
  return line === undefined ? undefined : Number(/\d+/.exec(line)?.[0]);
}

/** Waits until host 1 lists a manager again. If an election was still open, that one may have won it. */
async function untilBack(lab: TestLab, number: number): Promise<void> {
  const isBack = (line: string) => [`host${number} Reachable`, `host${number} Leader`].includes(line);
  await eventually(`host ${number} is back`, async () => (await managers(lab, 1)).some(isBack));
}

test("a swarm of three managers loses hosts", async (t) => {
  await withLab("wmlost", 3, async (lab) => {
    await withDockerd({ name: "dkmlost", version: "20" }, async (dockerd) => {
      const own = await plugIn(lab, dockerd);
      const at = (number: number) => `${lab.host(number).address}:2377`;

      await t.test("three join by docker's own commands, a dockerd worker through a follower", async () => {
        await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
        const token = await lab.ok(1, "swarm", "join-token", "-q", "manager");
        const joined = await lab.ok(2, "swarm", "join", "--token", token, at(1));
        assert.equal(joined, "This node joined a swarm as a manager.");
        await lab.ok(3, "swarm", "join", "--token", token, at(2));
        const all = ["host1 Leader", "host2 Reachable", "host3 Reachable"];
        await eventually("all three are there", async () => (await managers(lab, 3)).join() === all.join());
        await eventually("all three vote", async () => (await votersOf(lab.host(1))) === 3);
        assert.equal(await lab.ok(2, "info", "--format", "{{.Swarm.Managers}} {{.Swarm.ControlAvailable}}"), "3 true");
        const asManager = await dockerd.docker("swarm", "join", "--advertise-addr", own, "--token", token, at(2));
        assert.match(asManager.stderr, /this swarm's managers must run Weft/);
        const worker = await lab.ok(3, "swarm", "join-token", "-q", "worker");
        await dockerd.ok("swarm", "join", "--advertise-addr", own, "--token", worker, at(2));
        await lab.ok(
          2,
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
        await eventually("web runs everywhere", async () => (await running(lab)) === 4);
      });

      const containers = () => Promise.all([lab.ok(2, "ps", "-q"), lab.ok(3, "ps", "-q"), dockerd.ok("ps", "-q")]);

      await t.test("the leader's host dies: another one leads, and no container ends", async (part) => {
        const before = await containers();
        const start = performance.now();
        await lab.powerOff(1);
        await eventually("a change is taken", async () => {
          return (
            (await lab.docker(3, "config", "create", `c${Math.round(performance.now())}`, "/etc/hostname")).code === 0
          );
        });
        part.diagnostic(`changes again after ${((performance.now() - start) / 1000).toFixed(1)} s`);
        await eventually("host 2 misses it", async () => (await managers(lab, 2)).includes("host1 Unreachable"));
        await eventually("dockerd is connected", async () => (await statusOf(lab, dockerd.namespace)) === "Ready");
        assert.deepEqual(await containers(), before);
        await lab.powerOn(1);
        await untilBack(lab, 1);
      });

      await t.test(
        "a host with another address, after a restart or without: its manager moves there by itself",
        async () => {
          const [before, now] = [lab.host(3).address, "10.30.10.203"];
          const address = (act: "add" | "del", ip: string) =>
            succeeds(`ip address ${act} ${ip}`, () => lab.inHost(3, "ip", "address", act, `${ip}/24`, "dev", "eth0"));
          // Without this setting, the host's other addresses would go with its first one.
          await lab.inHost(3, "sysctl", "-w", "net.ipv4.conf.all.promote_secondaries=1");
          const pid = weftdIn(lab.host(3).pidFile);
          process.kill(pid as number, "SIGKILL");
          await eventually("weftd has ended", () => weftdIn(lab.host(3).pidFile) === undefined);
          await address("add", now);
          await address("del", before);
          await startHost(lab.host(3), () => {});
          const seen = () =>
            lab.ok(1, "node", "inspect", "host3", "--format", "{{.ManagerStatus.Addr}} {{.Status.Addr}}");
          await eventually("the others know it", async () => (await seen()) === `${now}:2377 ${now}`);
          await untilBack(lab, 3);
          await lab.ok(3, "config", "create", "by-the-moved-one", "/etc/hostname");
          await address("add", before);
          await address("del", now);
          await eventually("it moves back while it runs", async () => (await seen()) === `${before}:2377 ${before}`);
          await untilBack(lab, 3);
          await lab.ok(3, "config", "create", "by-the-same-one", "/etc/hostname");
        },
      );

      await t.test("two die: users read and run, changes say why not, and one that returns is enough", async () => {
        const led = (await leader(lab, 1)) as number;
        const [stays, other] = [1, 2, 3].filter((number) => number !== led) as [number, number];
        await lab.ok(stays, "network", "create", "-d", "overlay", "--attachable", "cloth");
        await lab.powerOff(led);
        await lab.powerOff(other);
        const tried = async (...args: readonly string[]) => (await lab.docker(stays, ...args)).output;
        await eventually("nobody leads", async () => noLeader.test(await tried("info")));
        assert.match(await tried("network", "create", "-d", "overlay", "late"), noLeader);
        assert.deepEqual(await found(lab, stays), ["WEFT414"]);
        assert.match(await lab.ok(stays, "service", "ls"), /web/);
        assert.equal(await lab.ok(stays, "run", "--rm", "toolbox", "echo", "runs"), "runs");
        const onCloth = await tried("run", "--rm", "--network", "cloth", "toolbox", "true");
        assert.match(onCloth, /cloth: the swarm's leader gives containers their addresses\. The swarm does not have a/);
        await lab.powerOn(other);
        await eventually("a change is taken", async () => {
          return (await lab.docker(stays, "network", "create", "-d", "overlay", "late")).code === 0;
        });
        await lab.powerOn(led);
        await eventually("web runs everywhere", async () => (await running(lab)) === 4);
      });

      await t.test("one is cut off and made to go on alone by mistake: the others keep what they have", async () => {
        const led = (await leader(lab, 1)) as number;
        const [cut, stays] = [1, 2, 3].filter((number) => number !== led) as [number, number];
        const plug = (way: string) => lab.inHost(cut, "ip", "link", "set", "eth0", way);
        await plug("down");
        await eventually("it has no leader", async () => noLeader.test((await lab.docker(cut, "info")).output));
        await lab.ok(led, "config", "create", "acknowledged", "/etc/hostname");
        await lab.ok(cut, "swarm", "init", "--force-new-cluster", "--advertise-addr", lab.host(cut).address);
        await plug("up");
        for (const number of [led, stays]) {
          await eventually("the others say so", async () => {
            return /The swarm has split in two/.test((await lab.docker(number, "info")).output);
          });
          assert.match(await lab.ok(number, "config", "ls"), /acknowledged/);
        }
        assert.match(await lab.ok(led, "service", "ls"), /web/);
        // This command is from the error message.
        await lab.ok(cut, "swarm", "leave", "--force");
        await lab.ok(led, "node", "demote", `host${cut}`);
        await lab.ok(led, "node", "rm", "--force", `host${cut}`);
        const token = await lab.ok(led, "swarm", "join-token", "-q", "manager");
        await lab.ok(cut, "swarm", "join", "--token", token, at(led));
        await eventually("all three vote", async () => (await votersOf(lab.host(led))) === 3);
        await eventually("web runs everywhere", async () => (await running(lab)) === 4);
      });

      await t.test("two are given up, and come back: they are workers of the swarm that went on", async () => {
        await Promise.all([lab.powerOff(2), lab.powerOff(3)]);
        await lab.ok(1, "swarm", "init", "--force-new-cluster");
        await lab.ok(1, "service", "rm", "web");
        const late = ["--mode", "global", "--name", "late", "toolbox", "sleep", "9999"];
        await lab.ok(1, "service", "create", "-d", "--no-resolve-image", ...late);
        // These are more than half of the earlier managers.
        await Promise.all([lab.powerOn(2), lab.powerOn(3)]);
        for (const number of [2, 3]) {
          const names = async () => (await lab.ok(number, "ps", "-a", "--format", "{{.Names}}")).replace(/\..*/gm, "");
          await eventually(`host ${number} runs what the swarm wants`, async () => (await names()) === "late");
          assert.match((await lab.docker(number, "service", "ls")).output, /Worker nodes can't be used/);
          assert.equal(await lab.ok(number, "info", "--format", "{{.Swarm.Error}}"), "");
        }
        assert.deepEqual(await managers(lab, 1), ["host1 Leader"]);
      });
    });
  });
});

async function running(lab: TestLab): Promise<number> {
  const { stdout } = await lab.docker(
    2,
    "service",
    "ps",
    "web",
    "--filter",
    "desired-state=running",
    "--format",
    "{{.CurrentState}}",
  );
  return stdout.split("\n").filter((state) => state.startsWith("Running")).length;
}

async function statusOf(lab: TestLab, hostname: string): Promise<string> {
  return (await lab.docker(3, "node", "ls", "--filter", `name=${hostname}`, "--format", "{{.Status}}")).stdout.trim();
}
