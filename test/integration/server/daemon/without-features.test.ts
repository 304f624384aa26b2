import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, restart, withLab } from "../../../support/lab.ts";

test("weftd serves Docker's API with an empty list of features", { skip: process.getuid?.() !== 0 }, async () => {
  await withLab("wbare", 1, async (lab) => {
    const { address, socket } = lab.host(1);
    const statusOf = async (path: string) => {
      const options = ["-s", "-o", "/dev/null", "-w", "%{http_code}", "--unix-socket", socket];
      return (await lab.inHost(1, "curl", ...options, `http://weftd${path}`)).stdout;
    };
    assert.equal(await statusOf("/weft/networks"), "200");

    await restart(lab, 1, { environment: { WEFT_WITHOUT: "features" } });
    assert.equal(await statusOf("/weft/networks"), "404");

    await lab.ok(1, "swarm", "init", "--advertise-addr", address);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    const options = ["--name", "web", "--network", "cloth", "-p", "8080:80", "--stop-signal", "KILL"];
    const page = "echo hello > /tmp/index.html; exec httpd -f -p 80 -h /tmp";
    await lab.ok(1, "service", "create", "-d", "--no-resolve-image", ...options, "toolbox", "sh", "-c", page);
    await eventually("the port answers", async () => {
      return (await lab.inHost(1, "curl", "-sm2", `http://${address}:8080/`)).stdout === "hello\n";
    });
    assert.equal(
      await lab.ok(1, "run", "--rm", "--network", "cloth", "toolbox", "wget", "-qO-", "http://web"),
      "hello",
    );

    await lab.ok(1, "service", "update", "-d", "--label-add", "tier=front", "web");
    await lab.ok(1, "image", "prune", "--force");
    await lab.ok(1, "service", "rm", "web");
  });
});
