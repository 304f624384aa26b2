// Tests a swarm that locks its managers, by the docker CLI: what it prints, what goes on while a manager is locked,
// which key opens it, and that no death of weftd leaves it with a key that nobody has.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { systemClock } from "../../../../src/lib/base/clock.ts";
import { systemRandom } from "../../../../src/lib/base/random.ts";
import { Secret } from "../../../../src/lib/base/secret.ts";
import type { Seal } from "../../../../src/lib/store/mod.ts";
import { signNodeCertificate } from "../../../../src/swarm/shared/ca/authority.ts";
import { CertificateStore } from "../../../../src/swarm/shared/ca/certificate-store.ts";
import { createCertificateRequest } from "../../../../src/swarm/shared/ca/request.ts";
import { ObjectStore } from "../../../../src/swarm/shared/state/objects.ts";
import { SwarmKeys } from "../../../../src/swarm/shared/state/swarm-keys.ts";
import { found } from "../../../support/doctor.ts";
import { command, eventually, type Result, type TestLab, withLab } from "../../../support/lab.ts";
import { withStoreCopy } from "../../../support/node-store.ts";

const image = "toolbox:latest";
const sleeper = ["sh", "-c", "trap exit TERM; sleep 1000 & wait"];
const keyPattern = /^ {4}(SWMKEY-1-[A-Za-z0-9+/]{43})$/m;
const instructions = [
  "To unlock a swarm manager after it restarts, run the `docker swarm unlock`",
  "command and provide the following key:",
];
const lockedText =
  'Error response from daemon: Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.';

async function end(lab: TestLab, host: number): Promise<void> {
  const pid = Number(readFileSync(lab.host(host).pidFile, "utf8"));
  process.kill(pid, "SIGKILL");
  await ended(pid);
}

const ended = (pid: number) => eventually("weftd ends", async () => !existsSync(`/proc/${pid}`));

async function restart(lab: TestLab, environment: Readonly<Record<string, string>> = {}, host = 1): Promise<void> {
  await end(lab, host);
  await startHost(lab.host(host), () => {}, { environment });
}

/** Puts a certificate on the host's disk that was valid for an hour, two days ago. */
async function giveExpired(
  lab: TestLab,
  host: number,
  { objects, seal, role }: { readonly objects: ObjectStore; readonly seal: Seal; readonly role: "manager" | "worker" },
): Promise<void> {
  const { id: clusterId, rootCa } = objects.cluster();
  const rootPem = rootCa?.caCert ?? new Uint8Array();
  const authority = { certificatePem: rootPem, keyPem: new Secret(new TextDecoder().decode(rootCa?.caKey)) };
  const nodeId = await lab.ok(host, "info", "-f", "{{.Swarm.NodeID}}");
  const { csrPem, keyPem } = await createCertificateRequest();
  const clock = { ...systemClock, wall: () => new Date(Date.now() - 48 * 3_600_000) };
  const order = { csrPem, identity: { nodeId, role, clusterId }, validityMs: 3_600_000 };
  const chainPem = await signNodeCertificate(authority, order, { clock, random: systemRandom });
  const directory = join(lab.host(host).dataRoot, "swarm/certificates");
  await new CertificateStore({ directory, seal }).save({ keyPem, chainPem, rootPem });
}

function unlock(lab: TestLab, key: string): Promise<Result> {
  return command(["docker", "-H", `unix://${lab.host(1).socket}`, "swarm", "unlock"], { input: `${key}\n` });
}

const stateOf = (lab: TestLab) => lab.ok(1, "info", "-f", "{{.Swarm.LocalNodeState}}");

function keyIn(text: string): string {
  for (const line of instructions) assert.ok(text.includes(line), text);
  const key = keyPattern.exec(text)?.[1];
  assert.ok(key !== undefined, text);
  return key;
}

async function fails(lab: TestLab, text: string | RegExp, ...words: readonly string[]): Promise<void> {
  const { code, output } = await lab.docker(1, ...words);
  assert.notEqual(code, 0, `docker ${words.join(" ")} succeeds`);
  const isIt = typeof text === "string" ? output.includes(text) : text.test(output);
  assert.ok(isIt, `docker ${words.join(" ")}: ${output}`);
}

test("a swarm that locks its managers", async (t) => {
  await withLab("wautolock", 2, async (lab) => {
    let key = "";
    let token = "";

    await t.test("the key is printed by init, shown again, and only for managers", async () => {
      await fails(
        lab,
        'could not fetch unlock key: Error response from daemon: This node is not a swarm manager. Use "docker swarm init"',
        "swarm",
        "unlock-key",
      );
      assert.match((await unlock(lab, "x")).output, /This node is not part of a swarm/);
      key = keyIn(await lab.ok(1, "swarm", "init", "--autolock", "--advertise-addr", lab.host(1).address));
      assert.equal(keyIn(await lab.ok(1, "swarm", "unlock-key")), key);
      assert.equal(await lab.ok(1, "swarm", "unlock-key", "-q"), key);
      assert.match((await unlock(lab, key)).output, /swarm is not locked/);
      token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
      await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
      const onWorker = await lab.docker(2, "swarm", "unlock-key");
      assert.match(onWorker.output, /Worker nodes can't be used to view or modify cluster state/);
    });

    let task = "";
    const taskIn = (state: string) =>
      lab.ok(
        1,
        "ps",
        "-q",
        "--no-trunc",
        "--filter",
        "label=com.docker.swarm.service.name=web",
        "--filter",
        `status=${state}`,
      );

    await t.test("a locked manager says so, and its containers go on", async () => {
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
      const docker = ["docker", "-H", `unix://${lab.host(1).socket}`];
      assert.equal((await command([...docker, "secret", "create", "word", "-"], { input: "sesame" })).code, 0);
      const where = ["--constraint", "node.role==manager", "--network", "cloth", "--secret", "word"];
      await lab.ok(1, "service", "create", "-d", "--no-resolve-image", "--name", "web", ...where, image, ...sleeper);
      await lab.ok(1, "run", "-d", "--name", "plain", image, ...sleeper);
      await lab.ok(1, "run", "-d", "--name", "first", "--network", "cloth", image, ...sleeper);
      await lab.ok(2, "run", "-d", "--name", "second", "--network", "cloth", image, ...sleeper);
      task = await eventually("the task runs", async () => (await taskIn("running")) || undefined);
      await restart(lab);

      assert.equal(await stateOf(lab), "locked");
      assert.match(await lab.ok(1, "info"), /^ Swarm: locked$/m);
      assert.deepEqual(await found(lab, 1), ["WEFT412"]);
      for (const words of [
        ["node", "ls"],
        ["service", "ls"],
        ["secret", "ls"],
        ["config", "ls"],
        ["stack", "ls"],
        ["node", "inspect", "self"],
        ["swarm", "ca"],
        ["swarm", "join-token", "worker"],
        ["swarm", "update", "--autolock=false"],
        ["swarm", "unlock-key", "--rotate"],
        ["service", "create", "--no-resolve-image", image],
      ]) {
        await fails(lab, lockedText, ...words);
      }
      await fails(lab, `could not fetch unlock key: ${lockedText}`, "swarm", "unlock-key");
      const unknown = "network other not found: the swarm is encrypted and locked";
      await fails(
        lab,
        "networking: Swarm is encrypted and needs to be unlocked",
        "run",
        "--rm",
        "--network",
        "other",
        image,
        "true",
      );
      await fails(lab, unknown, "network", "inspect", "other");
      await fails(lab, "This node is already part of a swarm.", "swarm", "init");
      await fails(lab, "This node is already part of a swarm.", "swarm", "join", "--token", token, "10.30.10.112:2377");
      const leaving = "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.";
      await fails(lab, leaving, "swarm", "leave");

      assert.equal(await taskIn("running"), task, "the service's container runs on");
      assert.equal(await lab.ok(1, "exec", task, "cat", "/run/secrets/word"), "sesame");
      assert.equal(await lab.ok(1, "exec", "plain", "echo", "here"), "here");
      assert.equal(await lab.ok(1, "run", "--rm", image, "echo", "new"), "new");
      const address = await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.Networks.cloth.IPAddress}}", task);
      await lab.ok(1, "exec", "first", "ping", "-c1", "-W2", address);
      await lab.ok(1, "network", "create", "front");
      await lab.ok(1, "network", "rm", "front");
      await fails(lab, lockedText, "network", "create", "-d", "overlay", "other");
    });

    await t.test("only the key opens it; then everything is as it was", async () => {
      for (const [wrong, text] of [
        ["rubbish", "Error response from daemon: invalid key string"],
        [`SWMKEY-1-${"A".repeat(43)}`, "Error response from daemon: swarm could not be unlocked: invalid key provided"],
      ] as const) {
        const { code, output } = await unlock(lab, wrong);
        assert.equal(code, 1);
        assert.ok(output.includes(text), output);
      }
      assert.equal(await stateOf(lab), "locked");
      const opened = await unlock(lab, key);
      assert.equal(opened.code, 0, opened.output);
      assert.equal(await lab.ok(1, "swarm", "join-token", "-q", "worker"), token);
      await eventually("both nodes are ready", async () => {
        const states = await lab.ok(1, "node", "ls", "--format", "{{.Status}}");
        return states === "Ready\nReady";
      });
      assert.equal(await taskIn("running"), task);
      const running = await lab.ok(1, "service", "ls", "--format", "{{.Replicas}}");
      assert.equal(running, "1/1");
      await eventually("the other host's container is there by its name", async () => {
        return (await lab.docker(1, "exec", "first", "ping", "-c1", "-W1", "second")).code === 0;
      });
      await lab.ok(1, "service", "update", "-d", "--force", "web");
      await eventually("its successor runs with the secret", async () => {
        const [next] = (await taskIn("running")).split("\n");
        if (next === undefined || next === "" || next === task) return false;
        return (await lab.docker(1, "exec", next, "cat", "/run/secrets/word")).stdout === "sesame";
      });
      await lab.ok(1, "rm", "-f", "first");
      await lab.ok(1, "service", "rm", "web");
    });

    await t.test("a rotated key is the only one; switched off there is none", async () => {
      const text = await lab.ok(1, "swarm", "unlock-key", "--rotate");
      assert.ok(text.startsWith("Successfully rotated manager unlock key."), text);
      const old = key;
      key = keyIn(text);
      assert.notEqual(key, old);
      await restart(lab);
      assert.match((await unlock(lab, old)).output, /invalid key provided/);
      assert.equal((await unlock(lab, key)).code, 0);
      assert.equal(await lab.ok(1, "swarm", "update", "--autolock=false"), "Swarm updated.");
      await fails(lab, "no unlock key is set", "swarm", "unlock-key");
      await fails(lab, "cannot rotate because autolock is not turned on", "swarm", "unlock-key", "--rotate");
      await restart(lab);
      await eventually("it is up by itself", async () => (await stateOf(lab)) === "active");
    });

    await t.test(
      "certificates that ran out while weftd was off: a manager helps itself, a worker says what to do",
      async () => {
        await withStoreCopy(lab, 1, async (store, seal) => {
          const keys = await SwarmKeys.load({ store, seal, random: systemRandom });
          assert.ok(keys !== "locked");
          const objects = await ObjectStore.load({ store, seal: keys.seal, clock: systemClock });
          await giveExpired(lab, 1, { objects, seal: keys.seal, role: "manager" });
          await withStoreCopy(lab, 2, async (_, workerSeal) => {
            await giveExpired(lab, 2, { objects, seal: workerSeal, role: "worker" });
          });
        });
        await Promise.all([restart(lab), restart(lab, {}, 2)]);
        await eventually("the manager is up", async () => (await stateOf(lab)) === "active");
        const text = "Swarm certificates have expired. To replace them, leave the swarm and join again.";
        const info = await lab.ok(2, "info");
        assert.match(info, /^ Swarm: error$/m);
        assert.ok(info.includes(`Error: ${text}`), info);
        const left = await lab.ok(2, "run", "-d", "--name", "left", image, ...sleeper);
        await lab.ok(2, "swarm", "leave");
        assert.equal(await lab.ok(2, "ps", "-q", "--no-trunc", "--filter", "name=left"), left);
        await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
        assert.equal(await lab.ok(2, "info", "-f", "{{.Swarm.LocalNodeState}}"), "active");
        assert.equal(await lab.ok(2, "exec", "left", "echo", "here"), "here");
      },
    );

    await t.test("weftd dies while the lock changes: what people know still opens it", async () => {
      await restart(lab, { WEFT_CRASH_AFTER: "swarm.relocked" });
      await lab.docker(1, "swarm", "update", "--autolock=true");
      await startHost(lab.host(1), () => {}, { environment: { WEFT_CRASH_AFTER: "swarm.relocked" } });
      await eventually("a key that nobody has seen locks nobody out", async () => (await stateOf(lab)) === "active");
      key = await lab.ok(1, "swarm", "unlock-key", "-q");

      await lab.docker(1, "swarm", "unlock-key", "--rotate");
      await startHost(lab.host(1), () => {}, {});
      assert.equal(await stateOf(lab), "locked");
      assert.equal((await unlock(lab, key)).code, 0, "the new one was not shown, so the old one opens it");
      const rotated = await lab.ok(1, "swarm", "unlock-key", "-q");
      assert.notEqual(rotated, key);
      await restart(lab, { WEFT_CRASH_AFTER: "swarm.relocked" });
      assert.match((await unlock(lab, key)).output, /invalid key provided/);
      assert.equal((await unlock(lab, rotated)).code, 0);

      await lab.docker(1, "swarm", "update", "--autolock=false");
      await startHost(lab.host(1), () => {}, {});
      await eventually("it opens by itself", async () => (await stateOf(lab)) === "active");
      key = keyIn(await lab.ok(1, "swarm", "update", "--autolock"));
    });

    await t.test("a locked manager that nobody can open is left by force", async () => {
      await restart(lab);
      assert.equal(await stateOf(lab), "locked");
      assert.equal(await lab.ok(1, "swarm", "leave", "--force"), "Node left the swarm.");
      assert.equal(await stateOf(lab), "inactive");
      assert.equal(await lab.ok(1, "exec", "plain", "echo", "here"), "here");
      assert.match((await unlock(lab, key)).output, /This node is not part of a swarm/);
    });
  });
});
