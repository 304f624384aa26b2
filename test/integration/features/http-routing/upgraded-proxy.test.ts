import assert from "node:assert/strict";
import { test } from "node:test";
import { namespacePath } from "../../../../src/clients/lab/model.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { buildDaemon, unpackRelease } from "../../../support/earlier-release.ts";
import { createService, labels, requestFrom, weft } from "../../../support/http-routing.ts";
import { eventually, restart, type TestLab, withLab } from "../../../support/lab.ts";
import { underLoad } from "../../../support/requests.ts";

test("an upgrade from 0.4.0 replaces each node's proxy once, and no request fails", { timeout: 900_000 }, async (t) => {
  using tree = await unpackRelease("7028c83f");
  process.env["WEFTD_PROGRAM"] = await buildDaemon(tree);
  const body = async (lab: TestLab) => {
    await formSwarm(lab);
    await weft(lab, 1, "http", "enable");
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    await createService(lab, "shop", ["--network", "front", ...labels("default_backend=true", "port=80")]);
    const urls = lab.hosts.map(({ address }) => `http://${address}/`);
    for (const url of urls) {
      await eventually("the route is served", async () => (await requestFrom(lab, url, "shop")) === "shop 200");
    }
    const proxies = (host: number) => lab.ok(host, "ps", "-q", "--filter", "name=weft-http");
    const upgrade = (host: number) => restart(lab, host, { environment: { WEFTD_PROGRAM: "" } });
    const upgradeAll = async (more: (count: number) => Promise<unknown>) => {
      for (const { number } of lab.hosts) {
        const before = await proxies(number);
        await upgrade(number);
        await eventually("the old proxy has ended", async () => !(await proxies(number)).includes(before));
        const mounts = await lab.ok(number, "inspect", "-f", "{{json .Mounts}}", await proxies(number));
        assert.ok(!mounts.includes(tree.path), mounts);
      }
      await upgrade(1);
      await more(200);
    };
    const { answered, failures } = await underLoad(namespacePath(lab.lab.switchNamespace), urls, upgradeAll, 2);
    t.diagnostic(`${answered} requests were answered`);
    assert.deepEqual(failures, []);
    assert.equal((await lab.ok(1, "service", "ps", "-q", "weft-http")).split("\n").length, 4);
  };
  // The lab's usual data roots are copies of one that this release has written.
  await withLab("whttpupg", 2, body, { prepare: async () => {} });
});

test("a proxy's node has an address of its own only with a task or with 0.6.0, and no request fails", {
  timeout: 900_000,
}, async (t) => {
  using tree = await unpackRelease("2b330f6b");
  const earlier = await buildDaemon(tree);
  process.env["WEFTD_PROGRAM"] = earlier;
  const body = async (lab: TestLab) => {
    await formSwarm(lab);
    await weft(lab, 1, "http", "enable");
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    const on = (host: number) => ["--network", "front", "--constraint", `node.hostname==${lab.host(host).hostname}`];
    await createService(lab, "shop", [...on(1), ...labels("default_backend=true", "port=80")]);
    const urls = lab.hosts.map(({ address }) => `http://${address}/`);
    for (const url of urls) {
      await eventually("the route is served", async () => (await requestFrom(lab, url, "shop")) === "shop 200");
    }

    const hasAddress = async () => (await lab.ok(2, "network", "inspect", "front")).includes("front-endpoint");
    const run = (host: number, program: string) => restart(lab, host, { environment: { WEFTD_PROGRAM: program } });
    const change = async (more: (count: number) => Promise<unknown>) => {
      await run(2, "");
      await more(50);
      assert.ok(await hasAddress(), "a leader of 0.6.0 gives the node an address");

      await run(1, "");
      await eventually("the upgrade has released the address", async () => !(await hasAddress()));
      await createService(lab, "guest", on(2));
      await eventually("a task has brought the address", hasAddress);
      await lab.ok(1, "service", "rm", "guest");
      await eventually("the address has gone with the task", async () => !(await hasAddress()));
      await run(2, "");
      await more(50);

      await run(2, earlier);
      await eventually("the downgrade has brought the address", hasAddress);
      await run(1, earlier);
      await more(50);
    };
    const { answered, failures } = await underLoad(namespacePath(lab.lab.switchNamespace), urls, change, 2);
    t.diagnostic(`${answered} requests were answered`);
    assert.deepEqual(failures, []);
  };
  await withLab("whttpback", 2, body, { prepare: async () => {} });
});
