// Tests what the command line shows of hosts whose kernels cannot encrypt, and of keys that are rotated on demand.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { startHost } from "../../../../../../../src/clients/lab/mod.ts";
import { reported } from "../../../../../../support/doctor.ts";
import { weftOn } from "../../../../../../support/edge.ts";
import { command, eventually, type TestLab, withLab } from "../../../../../../support/lab.ts";

const oldDocker = fileURLToPath(new URL("../../../../../../../.weft/tools/docker-20/usr/bin/docker", import.meta.url));

const hears = async (lab: TestLab, from: string, name: string) =>
  (await lab.docker(1, "exec", from, "nslookup", `${name}.`)).code === 0;

test("keys on demand, and hosts that cannot encrypt", async (t) => {
  // The hosts do not encrypt, even if this kernel could.
  process.env["WEFT_WITHOUT"] = "esp";
  await withLab("wkeys", 2, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    // With more frequent heartbeats, lost nodes are found sooner.
    await lab.ok(1, "swarm", "update", "--dispatcher-heartbeat", "2s");
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    await lab.ok(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "--attachable", "sealed");
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    const worker = await lab.ok(2, "info", "--format", "{{.Swarm.NodeID}}");

    await t.test("a node that cannot encrypt says so, with what its kernel lacks", async () => {
      const labels = JSON.parse(
        await lab.ok(1, "node", "inspect", worker, "--format", "{{json .Description.Engine.Labels}}"),
      ) as Record<string, string>;
      assert.equal(labels["weft.encryption"], "none");
      assert.match(labels["weft.encryption.fault"] ?? "", /ESP/);
    });

    await t.test("weft doctor encryption says what is missing and what to do, with exit status 1", async () => {
      const said = await weftOn(lab, 2, "doctor", "encryption");
      assert.equal(said.code, 1, said.output);
      assert.match(said.stdout, /^kernel: cannot encrypt: .*ESP/);
      assert.match(said.stdout, /keys: \d+, \d+ \(sends\), \d+; received \d+ (s|min) ago/);
      assert.match(said.stdout, /1 problem:\n {2}this host cannot encrypt: .*\n {4}-> .*modprobe/);
      const json = await weftOn(lab, 2, "doctor", "encryption", "--json");
      assert.equal(json.code, 1);
      const answer = JSON.parse(json.stdout) as { fault: string; keyTags: number[]; problems: unknown[] };
      assert.match(answer.fault, /ESP/);
      assert.equal(answer.keyTags.length, 3);
      assert.equal(answer.problems.length, 1);
      assert.match(await reported(lab, 1, "WEFT312"), /^this host cannot encrypt: .*ESP/);
    });

    await t.test("network inspect shows it behind Docker's own fields, to old command lines too", async () => {
      const [shown] = JSON.parse(await lab.ok(1, "network", "inspect", "sealed")) as [Record<string, unknown>];
      assert.equal(Object.keys(shown).at(-1), "Encryption");
      const { Encrypted, Reason } = shown["Encryption"] as { readonly Encrypted: boolean; readonly Reason: string };
      assert.equal(Encrypted, false);
      assert.match(Reason, /ESP/);
      const [plain] = JSON.parse(await lab.ok(1, "network", "inspect", "cloth")) as [Record<string, unknown>];
      assert.ok(!("Encryption" in plain));
      const old = (...words: readonly string[]) =>
        command([oldDocker, "-H", `unix://${lab.host(1).socket}`, "network", "inspect", "sealed", ...words]);
      assert.match((await old()).stdout, /"Encryption": \{\s*"Encrypted": false/);
      assert.equal((await old("--format", "{{.Name}} {{.Driver}}")).stdout.trim(), "sealed overlay");
    });

    await t.test("docker run on an encrypted network is refused with the reason, and leaves nothing", async () => {
      for (const number of [1, 2]) {
        const refused = await lab.docker(
          number,
          "run",
          "--rm",
          "--name",
          "never",
          "--network",
          "sealed",
          "toolbox",
          "true",
        );
        assert.equal(refused.code, 125);
        assert.match(refused.output, /Could not attach to network \S+: cannot join encrypted network "sealed": .*ESP/);
        assert.equal(await lab.ok(number, "ps", "-aq"), "");
        await eventually("nothing is left", async () => {
          const tables = await lab.inHost(number, "nft", "list", "tables");
          return !/encrypt/.test(tables.stdout);
        });
      }
      assert.equal(await lab.ok(1, "network", "inspect", "sealed", "--format", "{{len .Containers}}"), "0");
    });

    await t.test("a service's tasks wait, and say for what", async () => {
      // No registry is asked about the image.
      const made = ["service", "create", "-d", "--no-resolve-image", "--network", "sealed"];
      await lab.ok(1, ...made, "--name", "web", "toolbox", "sleep", "1000");
      await lab.ok(1, ...made, "--name", "all", "--mode", "global", "toolbox", "sleep", "1000");
      const errors = async (name: string) =>
        (await lab.ok(1, "service", "ps", name, "--no-trunc", "--format", "{{.Error}}")).split("\n");
      await eventually("they say so", async () => {
        const [one] = await errors("web");
        const all = await errors("all");
        return (
          /^"no suitable node \(encrypted network on 2 nodes without IPsec: .*ESP.*\)"$/.test(one ?? "") &&
          all.length === 2 &&
          all.every((text) => /^"encrypted network on 1 node without IPsec: .*ESP.*"$/.test(text))
        );
      });
      await lab.ok(1, "service", "rm", "web", "all");
      await lab.ok(1, "network", "rm", "sealed");
    });

    await t.test(
      "names propagate during rotations in a row, two rounds of the keys, and only tags of keys are shown",
      async () => {
        await lab.ok(1, "run", "-d", "--name", "here", "--network", "cloth", "toolbox", "sleep", "1000");
        const asked = await weftOn(lab, 2, "rotate-keys");
        assert.equal(asked.code, 1);
        assert.match(asked.stderr, /not a swarm manager/);
        const sending: string[] = [];
        for (let turn = 0; turn < 6; turn++) {
          const rotating = weftOn(lab, 1, "rotate-keys");
          if (turn % 3 === 0) {
            const name = `there${turn}`;
            await lab.ok(2, "run", "-d", "--name", name, "--network", "cloth", "toolbox", "sleep", "1000");
            await eventually(`${name} is known`, () => hears(lab, "here", name));
          }
          const { code, output, stdout } = await rotating;
          assert.equal(code, 0, output);
          assert.match(stdout, /^gossip: key (\d+) encrypts; .*\nencrypted networks: .*\nsent to: (\S+, \S+)\n$/);
          sending.push(/key (\d+) encrypts/.exec(stdout)?.[1] ?? "");
        }
        assert.equal(new Set(sending).size, 6, sending.join());
        for (const turn of [0, 3]) assert.ok(await hears(lab, "here", `there${turn}`));
        for (const { logFile } of lab.hosts) {
          assert.doesNotMatch(readFileSync(logFile, "utf8"), /node is down|push\/pull refused/);
        }
      },
    );

    await t.test("a node that slept through two rotations comes back, and names go both ways", async () => {
      const pid = Number(readFileSync(lab.host(2).pidFile, "utf8"));
      process.kill(pid, "SIGKILL");
      await eventually("it is gone", async () => !existsSync(`/proc/${pid}`));
      for (let turn = 0; turn < 2; turn++) {
        // The second rotation waits until all nodes that are up have the keys of the first.
        const rotated = await weftOn(lab, 1, "rotate-keys");
        assert.equal(rotated.code, 0, rotated.output);
        assert.match(rotated.stdout, /offline, get the keys when they return: \S+\n/);
      }
      await lab.ok(1, "run", "-d", "--name", "meanwhile", "--network", "cloth", "toolbox", "sleep", "1000");
      await startHost(lab.host(2), () => {});
      await eventually("it knows what came meanwhile", async () => {
        return (await lab.docker(2, "exec", "there0", "nslookup", "meanwhile.")).code === 0;
      });
      await eventually("its own are known again", () => hears(lab, "here", "there0"));
      const ping = await lab.docker(2, "exec", "there0", "ping", "-c", "1", "-W", "2", "meanwhile");
      assert.equal(ping.code, 0, ping.output);
    });
  });
});
