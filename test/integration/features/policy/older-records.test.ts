// A manager that goes back to older records brings the rules of that time back to the hosts that have kept running.
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { test } from "node:test";
import { must } from "../../../support/doctor.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { weft } from "../../../support/http-routing.ts";
import { command, eventually, withLab } from "../../../support/lab.ts";

test("a worker enforces the network rules of its manager's older records", { timeout: 900_000 }, async (t) => {
  await withLab("woldrules", 2, async (lab) => {
    const { address, dataRoot } = lab.host(1);
    const [backup, copy] = [`${lab.lab.dataDirectory}/backup.weft`, `${lab.lab.dataDirectory}/copy`];
    await lab.ok(1, "swarm", "init", "--advertise-addr", address);
    await lab.ok(2, "swarm", "join", "--token", await lab.ok(1, "swarm", "join-token", "-q", "worker"), address);
    await lab.ok(1, "network", "create", "-d", "overlay", "open");
    await lab.ok(1, "network", "create", "-d", "overlay", "--label", "weft.allow.from=none", "closed");
    const networks = ["open", "closed"];
    for (const name of ["server", "client"]) {
      const place = ["--constraint=node.role==worker", ...networks.map((one) => `--network=${one}`)];
      const options = ["-q", "--name", name, ...place, "--no-resolve-image", "--stop-signal=KILL"];
      await lab.ok(1, "service", "create", ...options, "toolbox", "httpd", "-f", "-h", "/etc");
    }
    const [server, client] = [await lab.ok(2, "ps", "-qf", "name=server"), await lab.ok(2, "ps", "-qf", "name=client")];
    const reachedNetworks = async () => {
      const reached: string[] = [];
      for (const network of networks) {
        const target = await lab.ok(2, "inspect", "-f", `{{.NetworkSettings.Networks.${network}.IPAddress}}`, server);
        const probe = lab.docker(2, "exec", client, "curl", "-sf", "-m", "2", `http://${target}/passwd`);
        if (await getsThrough("curl", probe)) reached.push(network);
      }
      return reached.join();
    };
    const swapRules = async () => {
      await eventually("both nodes are ready", async () => {
        return (await lab.docker(1, "node", "ls", "--format", "{{.Status}}")).stdout === "Ready\nReady\n";
      });
      await weft(lab, 1, "policy", "network", "open", "--from", "none");
      await weft(lab, 1, "policy", "network", "closed", "--clear");
      await eventually("the later rules apply", async () => (await reachedNetworks()) === "closed");
      await lab.powerOff(1);
    };
    const untilEarlierRules = () =>
      eventually("the earlier rules apply", async () => (await reachedNetworks()) === "open", { timeoutMs: 60_000 });
    assert.equal(await reachedNetworks(), "open");
    await weft(lab, 1, "host", "backup", backup);
    await must(command(["cp", "-a", dataRoot, copy]));

    await t.test("from a backup", async () => {
      await swapRules();
      await rm(dataRoot, { recursive: true });
      await lab.powerOn(1);
      await weft(lab, 1, "host", "restore", backup);
      await untilEarlierRules();
    });

    await t.test("from a copy of its data root", async () => {
      await swapRules();
      await rm(dataRoot, { recursive: true });
      await must(command(["mv", copy, dataRoot]));
      await lab.powerOn(1);
      await untilEarlierRules();
    });
  });
});
