import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { eventually, withLab } from "../../../support/lab.ts";

const skip = process.getuid?.() === 0 ? false : "needs root";

test("weftd serves Docker's API with an empty list of features", { skip }, async (t) => {
  process.env["WEFT_WITHOUT"] = "features";
  t.after(() => delete process.env["WEFT_WITHOUT"]);
  await withLab("wbare", 2, async (lab) => {
    await formSwarm(lab);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    const create = ["service", "create", "--detach", "--no-resolve-image", "--stop-signal", "KILL"];
    const web = ["--name", "web", "--network", "cloth", "--publish", "8080:80", "--constraint", "node.role==worker"];
    const serve = ["toolbox", "sh", "-c", "echo $PAGE >/tmp/index.html; exec httpd -f -h /tmp"];
    await lab.ok(1, ...create, ...web, "--env", "PAGE=first", ...serve);
    await lab.ok(1, "run", "-d", "--name", "client", "--network", "cloth", "toolbox", "sleep", "3600");

    const untilServed = async (page: string) => {
      for (const name of ["web", "tasks.web"]) {
        await eventually(`${name} has the ${page} page`, async () => {
          return (await lab.docker(1, "exec", "client", "curl", "-sm", "2", name)).stdout === `${page}\n`;
        });
      }
      await eventually(`the mesh has the ${page} page`, async () => {
        return (await lab.inHost(1, "curl", "-sm", "2", `${lab.host(1).address}:8080`)).stdout === `${page}\n`;
      });
    };
    await untilServed("first");
    await lab.ok(1, "service", "update", "--detach", "--env-add", "PAGE=second", "web");
    await untilServed("second");

    // This shows that the variable has reached the leader: with its features it refuses the label.
    await lab.ok(1, ...create, "--replicas", "0", "--label", "weft.address=192.0.2.1", "none");
    const statusOf = async (path: string) => {
      const options = ["-s", "-o", "/dev/null", "-w", "%{http_code}", "--unix-socket", lab.host(1).socket];
      return (await lab.inHost(1, "curl", ...options, `http://weftd${path}`)).stdout;
    };
    assert.deepEqual([await statusOf("/networks"), await statusOf("/weft/networks")], ["200", "404"]);

    await lab.ok(1, "image", "prune", "--force");
    await lab.ok(1, "service", "rm", "web");
  });
});
