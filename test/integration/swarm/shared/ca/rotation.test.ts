// Tests `docker swarm ca --rotate` by the docker CLI on a busy swarm: requests go on, a node that is away delays the
// rotation, the manager may be killed at each step, given roots are accepted, and each command ends by itself.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { makeCertificate } from "../../../../../src/lib/base/testing-certificate.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { underLoad } from "../../../../support/requests.ts";

const home = fileURLToPath(new URL("../../../../..", import.meta.url));
const published = 8570;

async function kill(lab: TestLab, number: number): Promise<void> {
  const pid = (await readFile(lab.host(number).pidFile, "utf8")).trim();
  await command(["kill", "-9", pid]);
  await isGone(pid);
}

async function isGone(pid: string): Promise<void> {
  await eventually("weftd is gone", async () => {
    // A process that has ended but still has an entry has no command line any more.
    return (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")) === "";
  });
}

async function tlsStatuses(lab: TestLab): Promise<string> {
  return (await lab.ok(1, "node", "ls", "--format", "{{.Hostname}}={{.TLSStatus}}")).split("\n").sort().join(" ");
}

const isRotating = async (lab: TestLab) =>
  (await lab.docker(1, "info", "--format", "{{.Swarm.Cluster.RootRotationInProgress}}")).stdout.trim() === "true";

/** Whether the rotation is over and every node has reported it. */
async function isSettled(lab: TestLab): Promise<boolean> {
  const { code, stdout } = await lab.docker(1, "node", "ls", "--format", "{{.TLSStatus}} {{.Status}}");
  const isReady = stdout.split("\n").filter((line) => line !== "" && line !== "Ready Ready").length === 0;
  return code === 0 && isReady && !(await isRotating(lab));
}

const settled = (lab: TestLab) => eventually("settled", () => isSettled(lab));
const rootOf = (lab: TestLab) => lab.ok(1, "swarm", "ca");
const fileOf = (lab: TestLab, number: number, name: string) =>
  readFile(`${lab.host(number).dataRoot}/swarm/certificates/${name}`, "utf8");

test("the root CA is rotated under a swarm at work", { timeout: 1_800_000 }, async (t) => {
  await withLab("wcarot", 3, async (lab) => {
    const directory = await mkdtemp(join(tmpdir(), "weft-ca-"));
    t.after(() => rm(directory, { recursive: true, force: true }));
    await formSwarm(lab);
    const serve = "mkdir /w; hostname >/w/index.html; exec httpd -f -p 80 -h /w";
    const options = ["--replicas", "3", "-p", `${published}:80`, "--no-resolve-image"];
    await lab.ok(1, "service", "create", "-d", "--name", "web", ...options, "toolbox", "sh", "-c", serve);
    const replicas = () => lab.ok(1, "service", "ls", "--format", "{{.Replicas}}");
    await eventually("three replicas", async () => (await replicas()) === "3/3");
    const containers = async (number: number) => (await lab.ok(number, "ps", "-q")).split("\n").sort().join();
    const tasks = await Promise.all([1, 2, 3].map(containers));
    const address = await lab.ok(1, "info", "--format", "{{.Swarm.NodeAddr}}");
    const shown = (number: number) => `http://${lab.host(number).address}:${published}/`;

    await t.test("while requests go on: none is lost, and the command shows the new root and ends", async () => {
      const before = await rootOf(lab);
      const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
      const from = `/run/netns/${lab.host(2).namespace}`;
      let output = "";
      const rotate = async (more: (count: number) => Promise<unknown>) => {
        output = await lab.ok(1, "swarm", "ca", "--rotate");
        await more(21);
      };
      const report = await underLoad(from, [shown(1), shown(3)], rotate, 1);
      assert.ok(report.answered > 20, `${report.answered} answers`);
      assert.equal(report.failed, 0, report.failures.join("\n"));
      const root = await rootOf(lab);
      assert.notEqual(root, before);
      assert.ok(output.endsWith(root), output);
      assert.match(output, /desired root digest: sha256:[0-9a-f]{64}/);
      assert.equal(await isRotating(lab), false);
      assert.match(await tlsStatuses(lab), /^(\S+=Ready ?){3}$/);
      for (const number of [1, 2, 3]) assert.equal((await fileOf(lab, number, "swarm-root-ca.crt")).trim(), root);
      assert.deepEqual(await Promise.all([1, 2, 3].map(containers)), tasks);
      assert.notEqual(await lab.ok(1, "swarm", "join-token", "-q", "worker"), token);
      await lab.ok(3, "swarm", "leave");
      const old = await lab.docker(3, "swarm", "join", "--token", token, `${address}:2377`);
      assert.match(old.output, /remote CA does not match fingerprint. Expected: [0-9a-f]{64}/);
      const fresh = await lab.ok(1, "swarm", "join-token", "-q", "worker");
      await lab.ok(3, "swarm", "join", "--token", fresh, `${address}:2377`);
      const down = await eventually("down", async () =>
        (await lab.ok(1, "node", "ls", "--format", "{{.ID}} {{.Status}}"))
          .split("\n")
          .find((row) => row.endsWith("Down")),
      );
      await lab.ok(1, "node", "rm", down.split(" ")[0] as string);
    });

    await t.test(
      "a node that is away holds it up over a kill of the manager, and it ends once the node is back",
      async () => {
        const before = await rootOf(lab);
        await kill(lab, 3);
        await lab.ok(1, "swarm", "ca", "--rotate", "--detach", "--quiet");
        const three = lab.host(3).hostname;
        await eventually("two of three", async () => {
          const statuses = await tlsStatuses(lab);
          return statuses.includes(`${three}=Needs Rotation`) && statuses.split("=Ready").length === 3;
        });
        await kill(lab, 1);
        await startHost(lab.host(1), () => {});
        await eventually("active", async () => (await lab.docker(1, "node", "ls")).code === 0);
        assert.equal(await isRotating(lab), true);
        assert.equal(await rootOf(lab), before);
        const chain = (await fileOf(lab, 1, "swarm-node.crt")).split("-----BEGIN").length - 1;
        assert.equal(chain, 2, "the certificate and what leads from it to the old root");
        await startHost(lab.host(3), () => {});
        await settled(lab);
        assert.notEqual(await rootOf(lab), before);
        for (const number of [1, 2, 3])
          assert.equal((await fileOf(lab, number, "swarm-root-ca.crt")).trim(), await rootOf(lab));
      },
    );

    await t.test("the manager is killed after each of its steps, and goes on", async () => {
      const before = await rootOf(lab);
      await kill(lab, 1);
      const steps = "ca.planned ca.marked certificate.key certificate.chain ca.rotated certificate.root".split(" ");
      for (const step of steps) {
        // weftd may be dead before it answers.
        await startHost(lab.host(1), () => {}, { environment: { WEFT_CRASH_AFTER: step } }).catch(() => {});
        const pid = (await readFile(lab.host(1).pidFile, "utf8")).trim();
        if (step === steps[0]) {
          await eventually("manager", async () => (await lab.docker(1, "node", "ls")).code === 0);
          await lab.docker(1, "swarm", "ca", "--rotate", "--detach", "--quiet");
        }
        await isGone(pid);
      }
      await startHost(lab.host(1), () => {});
      await settled(lab);
      assert.notEqual(await rootOf(lab), before);
      await eventually("three replicas", async () => (await replicas()) === "3/3");
    });

    await t.test(
      "a given root with its key is taken, a wrong one is refused, and neither key is ever shown",
      async () => {
        const at = (name: string) => join(directory, name);
        for (const name of ["a", "b"]) {
          const { cert, key } = makeCertificate({ subject: `/O=acme/CN=${name}`, keyType: "P-384", days: 3650 });
          await writeFile(at(`${name}.crt`), cert);
          await writeFile(at(`${name}.key`), key);
        }
        const wrong = await lab.docker(1, "swarm", "ca", "--rotate", "--ca-cert", at("a.crt"), "--ca-key", at("b.key"));
        assert.match(wrong.output, /rpc error: code = InvalidArgument desc = certificate key mismatch/);
        const output = await lab.ok(
          ...([
            1,
            "swarm",
            "ca",
            "--rotate",
            "--ca-cert",
            at("a.crt"),
            "--ca-key",
            at("a.key"),
            "--cert-expiry",
            "48h",
          ] as const),
        );
        const root = (await readFile(at("a.crt"), "utf8")).trim();
        assert.ok(output.endsWith(root), output);
        const leaf = new X509Certificate(await fileOf(lab, 2, "swarm-node.crt"));
        assert.match(leaf.issuer, /O=acme\nCN=a/);
        const hours = (leaf.validToDate.getTime() - Date.now()) / 3_600_000;
        assert.ok(hours > 47 && hours < 49, `${hours} h`);
        const inspected = await command(["curl", "-s", "--unix-socket", lab.host(1).socket, "http://x/swarm"]);
        assert.ok(!/PRIVATE KEY|SigningCA/.test(inspected.output), inspected.output);
        const pretty = await lab.ok(1, "node", "inspect", "--pretty", "self");
        assert.match(pretty, /TLS Info:\n TrustRoot:\n-----BEGIN CERTIFICATE-----/);
        const again = await lab.docker(1, "swarm", "ca", "--rotate", "--ca-cert", at("a.crt"), "--ca-key", at("a.key"));
        assert.equal(again.code, 0, "the root that is there: nothing to do");
      },
    );

    await t.test("docker 20.10's and 28's commands end too", async () => {
      for (const version of ["20", "28"]) {
        const docker = `${home}.weft/tools/docker-${version}/usr/bin/docker`;
        assert.ok(existsSync(docker), docker);
        const rotated = await command([docker, "-H", `unix://${lab.host(1).socket}`, "swarm", "ca", "--rotate"]);
        assert.equal(rotated.code, 0, rotated.output);
        assert.ok(rotated.stdout.trim().endsWith(await rootOf(lab)), rotated.output);
      }
      const lasting = tasks[1] as string;
      assert.ok((await containers(2)).includes(lasting), "a container that nobody had to move never noticed");
    });
  });
});
