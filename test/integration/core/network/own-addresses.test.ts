// Tests that containers keep their addresses, and that bridges get subnets beyond Docker's.
import assert from "node:assert/strict";
import { test } from "node:test";
import { callDocker } from "../../../support/call-docker.ts";
import { openProject } from "../../../support/deploy.ts";
import { eventually, withLab } from "../../../support/lab.ts";

test("addresses on one host", { timeout: 600_000 }, async (t) => {
  await withLab("wown", 1, async (lab) => {
    const docker = (line: string) => lab.ok(1, ...line.split(" "));
    const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.GlobalIPv6Address}}{{end}}";
    const addressesOf = (...names: readonly string[]) => lab.ok(1, "inspect", "-f", format, ...names);
    const sleeper = "--stop-timeout 0 toolbox sleep 1000";
    await docker("network create --ipv6 --subnet 10.5.0.0/24 --subnet fd00:5::/64 net");

    await t.test("a stopped container keeps its addresses, and a created one its --ip", async () => {
      await docker(`create --name fixed --network net --ip 10.5.0.3 ${sleeper}`);
      await docker(`run -d --name first --network net ${sleeper}`);
      await docker("stop first");
      await docker(`run -d --name second --restart always --network net ${sleeper}`);
      await docker("start first fixed");
      const expected = ["10.5.0.2 fd00:5::2", "10.5.0.4 fd00:5::3", "10.5.0.3 fd00:5::4"];
      assert.equal(await addressesOf("first", "second", "fixed"), expected.join("\n"));
    });

    await t.test("they keep them through a power cut, whichever starts first", async () => {
      const before = await addressesOf("first", "second", "fixed");
      await lab.powerOff(1);
      await lab.powerOn(1);
      await eventually("the restart policy has acted", async () => (await addressesOf("second")) !== "");
      await docker("start fixed first");
      assert.equal(await addressesOf("first", "second", "fixed"), before);
    });

    await t.test("a successor of the same name gets them, and is reached there", async () => {
      await docker("rm -f first");
      await docker("run --rm --network net toolbox ping -c 1 10.5.0.4");
      await docker(`run -d --name third --network net ${sleeper}`);
      await docker(`run -d --name first --network net ${sleeper}`);
      assert.equal(await addressesOf("first", "third"), "10.5.0.2 fd00:5::2\n10.5.0.5 fd00:5::5");
      await docker("exec second ping -c 1 10.5.0.2");
    });

    await t.test("so do the containers that Compose recreates", async () => {
      await using project = await openProject(lab, "shop");
      const service = { image: "toolbox", command: ["sleep", "1000"], stop_grace_period: "0s" };
      const up = async (names: readonly string[]) => {
        const services = Object.fromEntries(names.map((name) => [name, service]));
        await project.write({ "compose.yaml": JSON.stringify({ services }) });
        const { code, output } = await project.run("docker", "compose", "up", "-d", "--force-recreate");
        assert.equal(code, 0, output);
        return await addressesOf("shop-db-1", "shop-web-1");
      };
      const before = await up(["db", "web"]);
      assert.equal(await up(["cache", "db", "web"]), before);
    });

    await t.test("there are more bridges than Docker has subnets for, and the last one works", async () => {
      for (let number = 1; number <= 32; number++) {
        await callDocker(lab.host(1), "POST", "/networks/create", { Name: `n${number}` });
      }
      const routes = await docker("run --rm --network n32 toolbox ip route");
      const [, gateway] = /^default via (172\.24\.\d+\.1) /.exec(routes) ?? [];
      await docker(`run --rm --network n32 toolbox ping -c 1 ${gateway}`);
    });
  });
});
