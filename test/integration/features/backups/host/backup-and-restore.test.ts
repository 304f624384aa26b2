// Tests `weft host backup` and `weft host restore`: a host's state is put into one file while it runs, and onto an empty host
// with another address.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { weft } from "../../../../support/doctor.ts";
import { command, eventually, type Result, type TestLab, withLab } from "../../../../support/lab.ts";

const image = "toolbox:latest";
const sleeper = ["sh", "-c", "trap exit TERM; sleep 1000 & wait"];

const run = (lab: TestLab, host: number, ...words: readonly string[]): Promise<Result> =>
  command(["env", `DOCKER_HOST=unix://${lab.host(host).socket}`, ...weft, ...words], { timeoutMs: 300_000 });

async function ok(lab: TestLab, host: number, ...words: readonly string[]): Promise<string> {
  const { code, output } = await run(lab, host, ...words);
  assert.equal(code, 0, `weft ${words.join(" ")}: ${output}`);
  return output;
}

async function fails(lab: TestLab, message: RegExp, host: number, ...words: readonly string[]): Promise<void> {
  const { code, output } = await run(lab, host, ...words);
  assert.notEqual(code, 0, `weft ${words.join(" ")} succeeds`);
  assert.match(output, message);
}

/** Everything that `docker` shows of a host. */
async function shown(lab: TestLab, host: number): Promise<readonly string[]> {
  const lists = [
    ["ps", "-aq"],
    ["volume", "ls", "-q"],
    ["network", "ls", "--format", "{{.Name}}"],
  ];
  return [
    ...(await Promise.all(lists.map((words) => lab.ok(host, ...words)))),
    await lab.ok(host, "info", "-f", "{{.Swarm.LocalNodeState}}"),
  ];
}

test("a host is backed up while it runs, and restored on another", { timeout: 1_800_000 }, async (t) => {
  await withLab("wbackup", 2, async (lab) => {
    const directory = lab.host(1).dataRoot;
    const file = join(directory, "host1.weft");
    const { address } = lab.host(1);
    const isEmpty = await shown(lab, 2);

    await lab.ok(1, "swarm", "init", "--advertise-addr", address);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    await lab.ok(1, "network", "create", "front");
    const replicas = ["--replicas", "1", "--no-resolve-image", "--network", "cloth", "--name", "web"];
    await lab.ok(1, "service", "create", "-q", ...replicas, image, ...sleeper);
    await lab.ok(1, "volume", "create", "--label", "of=db", "data");
    const always = ["--restart", "always", "--network", "front", "-v", "data:/data", "-e", "WORD=weft"];
    await lab.ok(1, "run", "-d", "--name", "db", ...always, image, ...sleeper);
    await lab.ok(1, "run", "-d", "--name", "once", image, ...sleeper);
    await lab.ok(
      1,
      "exec",
      "db",
      "sh",
      "-c",
      "echo row > /data/table; ln /data/table /data/same; echo own > /written; rm /etc/group",
    );
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    const ids = await lab.ok(1, "ps", "-aq", "--no-trunc", "--filter", "name=^db$");

    await t.test("it names what it puts in, and what not", async () => {
      const said = await ok(lab, 1, "host", "backup", "--volumes=false", file);
      assert.match(said, /^swarm: a manager with 1 nodes, services web, 0 secrets, 0 configs$/m);
      assert.match(said, /^ {2}db {4}[\d.]+ kB, of toolbox:latest$/m);
      assert.match(said, /^ {2}data {2}without its files$/m);
      assert.match(said, /^Not saved: the files of volume data$/m);
      assert.match(said, /Keep it as safe as the host/);
      assert.equal(statSync(file).mode & 0o777, 0o600);
      await ok(lab, 1, "host", "backup", "--volumes", file);
      assert.match(
        await ok(lab, 1, "host", "backup", "--list", file),
        /^ {2}data {2}[\d.]+ kB, consistent, paused for /m,
      );
      await fails(lab, /get nothing: no such volume/, 1, "host", "backup", "--volumes", file, "nothing");
    });

    await t.test("what ends on the way leaves the file that was there, and nothing beside it", async () => {
      const before = readFileSync(file);
      await lab.ok(1, "exec", "db", "sh", "-c", "head -c 300000000 /dev/urandom > /data/large");
      for (const signal of ["SIGINT", "SIGTERM", "SIGKILL"] as const) {
        const [program = "", ...words] = [...weft, "host", "backup", "--volumes", file];
        const env = { ...process.env, DOCKER_HOST: `unix://${lab.host(1).socket}` };
        const child = spawn(program, words, { env, stdio: "ignore" });
        const isUnderWay = async () => readdirSync(directory).some((name) => name.includes(".part-"));
        await eventually("it writes", isUnderWay);
        child.kill(signal);
        await new Promise((resolve) => child.once("close", resolve));
        assert.ok(readFileSync(file).equals(before), signal);
        if (signal !== "SIGKILL") assert.equal(await isUnderWay(), false, signal);
      }
      await lab.ok(1, "exec", "db", "rm", "/data/large");
      await ok(lab, 1, "host", "backup", "--volumes", file);
      assert.ok(!readdirSync(directory).some((name) => name.includes(".part-")), "the next one clears up after a kill");
      const isClean = async () => !readdirSync(join(directory, "weft")).some((name) => name.startsWith("backup-"));
      await eventually("weftd has given up", isClean);
    });

    await t.test("a damaged file, a cut one and a host that is not empty change nothing", async () => {
      const broken = join(directory, "broken.weft");
      const { size } = statSync(file);
      for (const end of [0, 1000, size >> 1, size - 100]) {
        copyFileSync(file, broken);
        truncateSync(broken, end);
        await fails(lab, /truncated|not a backup/, 2, "host", "restore", broken);
      }
      const bytes = readFileSync(file);
      bytes.fill(0x55, size >> 1, (size >> 1) + 64);
      writeFileSync(broken, bytes);
      await fails(lab, /damaged|truncated/, 2, "host", "restore", broken);
      assert.deepEqual(await shown(lab, 2), isEmpty);
      await fails(lab, /not empty.*a membership in a swarm, 3 containers \(/s, 1, "host", "restore", file);
      await fails(lab, /cannot be restored here/, 1, "host", "restore", "--dry-run", file);
      assert.match(await ok(lab, 2, "host", "restore", "--dry-run", file), /can be restored here. Nothing was changed/);
      assert.deepEqual(await shown(lab, 2), isEmpty);
    });

    await t.test("the other host is what this one was, at its own address", async () => {
      // runc identifies containers only by their ids, and both hosts are on one machine.
      await lab.ok(1, "rm", "-f", "db", "once");
      process.kill(Number(readFileSync(lab.host(1).pidFile, "utf8")), "SIGKILL");
      await lab.inHost(1, "ip", "link", "set", "eth0", "down");
      assert.match(
        await ok(lab, 2, "host", "restore", file),
        /^Restored\..*^A backup has no firewall rules, and this host has none/ms,
      );
      const state = async (name: string) => lab.ok(2, "inspect", "-f", "{{.State.Status}}", name);
      await eventually("db runs", async () => (await state("db")) === "running");
      assert.equal(await state("once"), "exited");
      assert.equal(await lab.ok(2, "ps", "-aq", "--no-trunc", "--filter", "name=^db$"), ids);
      const looks = "cat /data/table /written; stat -c %h /data/same; echo $WORD; ls /etc/group";
      const found = await lab.docker(2, "exec", "db", "sh", "-c", looks);
      assert.equal(found.stdout, "row\nown\n2\nweft\n");
      assert.match(found.stderr, /No such file/);
      assert.equal(await lab.ok(2, "volume", "inspect", "-f", "{{.Labels.of}}", "data"), "db");
      assert.match(await lab.ok(2, "inspect", "-f", "{{json .NetworkSettings.Networks}}", "db"), /"front"/);
      await lab.ok(2, "swarm", "init", "--force-new-cluster", "--advertise-addr", lab.host(2).address);
      assert.equal(await lab.ok(2, "swarm", "join-token", "-q", "worker"), token);
      await eventually("the service runs", async () => {
        return (await lab.ok(2, "service", "ls", "--format", "{{.Name}} {{.Replicas}}")) === "web 1/1";
      });
      await lab.ok(2, "run", "--rm", "--network", "cloth", image, "ping", "-c", "1", "-W", "10", "web");
    });

    await t.test("a backup of locked managers opens only with the unlock key of its time", async () => {
      const key = /SWMKEY-1-\S+/.exec(await lab.ok(2, "swarm", "update", "--autolock=true"))?.[0] ?? "";
      const sealed = join(directory, "sealed.weft");
      assert.match(await ok(lab, 2, "host", "backup", sealed), /Only the swarm's unlock key opens it/);
      assert.ok(!readFileSync(sealed).includes("weft-backup.json"));
      const keyFile = join(directory, "key");
      writeFileSync(keyFile, `${key}\n`);
      await fails(lab, /only the unlock key of its swarm opens it/, 2, "host", "backup", "--list", sealed);
      assert.match(
        await ok(lab, 2, "host", "backup", "--list", sealed, "--password-file", keyFile),
        /a manager, locked,/,
      );
      writeFileSync(keyFile, await lab.ok(2, "swarm", "unlock-key", "--rotate", "-q"));
      await fails(
        lab,
        /this key does not open the backup/,
        2,
        "host",
        "backup",
        "--list",
        sealed,
        "--password-file",
        keyFile,
      );
      process.kill(Number(readFileSync(lab.host(2).pidFile, "utf8")), "SIGKILL");
      await startHost(lab.host(2), () => {});
      await fails(lab, /needs to be unlocked before it can be used/, 2, "host", "backup", sealed);
    });
  });
});
