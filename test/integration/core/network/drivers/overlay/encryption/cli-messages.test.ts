// Tests what users who know Docker meet on the way to an encrypted swarm: messages of a locked manager, long lives of
// certificates, workers' containers on networks that only the manager knows, `encrypted=false`, and weft's own commands
// with wrong arguments.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { startHost } from "../../../../../../../src/clients/lab/mod.ts";
import { weftOn } from "../../../../../../support/edge.ts";
import { command, eventually, type TestLab, withLab } from "../../../../../../support/lab.ts";

const image = "toolbox:latest";
const sleeper = ["sh", "-c", "trap exit TERM; sleep 1000 & wait"];

test("encryption, as a user of Docker meets it", async (t) => {
  await withLab("wencuser", 2, async (lab) => {
    await lab.ok(1, "swarm", "init", "--autolock", "--advertise-addr", lab.host(1).address);
    const key = await lab.ok(1, "swarm", "unlock-key", "-q");
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);

    await t.test("certificates may be made for longer than a JavaScript number counts nanoseconds", async () => {
      await lab.ok(1, "swarm", "update", "--cert-expiry", "876000h");
      assert.match(await lab.ok(1, "info"), /Expiry Duration: 100 years/);
      await refuses(lab, 1, /minimum certificate expiry time is: 1h0m0s/, "swarm", "update", "--cert-expiry", "59m59s");
      await lab.ok(1, "swarm", "update", "--cert-expiry", "2160h");
    });

    await t.test("a worker's container, stopped or running, joins a network that was never seen there", async () => {
      for (const name of ["first", "second"])
        await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", name);
      await lab.ok(2, "create", "--name", "box", "--network", "none", image, ...sleeper);
      await lab.ok(2, "network", "disconnect", "none", "box");
      await lab.ok(2, "network", "connect", "first", "box");
      await lab.ok(2, "network", "connect", "first", "box");
      await lab.ok(2, "network", "connect", "third", "box");
      await refuses(lab, 2, /network third not found/, "start", "box");
      await lab.ok(2, "network", "disconnect", "third", "box");
      await lab.ok(2, "start", "box");
      await lab.ok(2, "network", "connect", "second", "box");
      await refuses(lab, 2, /box is already attached to network second/, "network", "connect", "second", "box");
      await refuses(lab, 2, /network third not found/, "network", "connect", "third", "box");
      const format = "{{range $name, $_ := .NetworkSettings.Networks}}{{$name}} {{end}}";
      assert.equal(await lab.ok(2, "inspect", "-f", format, "box"), "first second");
      await lab.ok(1, "run", "-d", "--name", "peer", "--network", "second", image, ...sleeper);
      await lab.ok(2, "exec", "box", "ping", "-c", "1", "-W", "10", "peer");
      await lab.ok(2, "rm", "-f", "box");
      await lab.ok(1, "rm", "-f", "peer");
    });

    await t.test("weft's own commands say what they could not do", async () => {
      assert.match(await weft(lab, "doctor", "--no-such"), /^1 weft doctor: unknown option "--no-such"$/m);
      const missing = await weft(lab, "secret", "update", "a", "/no/such/file");
      assert.match(missing, /^1 weft secret update: cannot read \/no\/such\/file: ENOENT/m);
      assert.match(await weft(lab, "config", "update", "a", "/"), /^1 weft config update: cannot read \/: EISDIR/m);
    });

    await t.test("a locked manager tells docker info what is the matter, and where it is", async () => {
      const pid = Number(readFileSync(lab.host(1).pidFile, "utf8"));
      process.kill(pid, "SIGKILL");
      await eventually("weftd ends", async () => !existsSync(`/proc/${pid}`));
      // This setting is for the next check too, so that it works on any kernel.
      await startHost(lab.host(1), () => {}, { environment: { WEFT_WITHOUT: "esp" } });
      const format = "{{.Swarm.LocalNodeState}}|{{.Swarm.NodeAddr}}|{{.Swarm.Error}}";
      const [state, address, error] = (await lab.ok(1, "info", "-f", format)).split("|");
      assert.equal(state, "locked");
      assert.equal(address, lab.host(1).address);
      assert.match(error ?? "", /^Swarm is encrypted and needs to be unlocked before it can be used\./);
      const unlocked = await command(["docker", "-H", `unix://${lab.host(1).socket}`, "swarm", "unlock"], {
        input: key,
      });
      assert.equal(unlocked.code, 0, unlocked.output);
      assert.equal(await lab.ok(1, "info", "-f", format), `active|${lab.host(1).address}|`);
    });

    await t.test(
      "encrypted=false is as encrypted as with Docker, and a host that cannot leaves nothing behind",
      async () => {
        const before = await leftovers(lab);
        await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted=false", "veiled");
        const run = ["run", "--rm", "--network", "veiled", image, "true"];
        await refuses(lab, 1, /cannot join encrypted network "veiled": .*; load the missing module here/, ...run);
        assert.equal(await lab.ok(1, "network", "inspect", "-f", '{{index .Options "encrypted"}}', "veiled"), "false");
        await lab.ok(1, "network", "rm", "veiled");
        assert.deepEqual(await leftovers(lab), before);
      },
    );
  });
});

async function refuses(lab: TestLab, host: number, words: RegExp, ...args: readonly string[]): Promise<void> {
  const { code, output } = await lab.docker(host, ...args);
  assert.notEqual(code, 0, `docker ${args.join(" ")} succeeds`);
  assert.match(output, words);
}

/** Runs a weft command. @returns the exit status and both outputs. */
async function weft(lab: TestLab, ...args: readonly string[]): Promise<string> {
  const { code, output } = await weftOn(lab, 1, ...args);
  return `${code} ${output}`;
}

/** Everything that encryption could leave on a host: states, policies and tables. */
async function leftovers(lab: TestLab): Promise<readonly string[]> {
  const looks = [
    ["ip", "xfrm", "state"],
    ["ip", "xfrm", "policy"],
    ["nft", "list", "tables"],
  ];
  const seen = await Promise.all(looks.map((words) => lab.inHost(1, ...words)));
  return seen.flatMap(({ stdout }) => stdout.split("\n")).sort();
}
