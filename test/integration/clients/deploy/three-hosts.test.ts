// A built web application, its migration and PostgreSQL on three hosts without a registry.
import assert from "node:assert/strict";
import { test } from "node:test";
import { namespacePath } from "../../../../src/clients/lab/model.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { openProject } from "../../../support/deploy.ts";
import { weftOk } from "../../../support/edge.ts";
import { eventually, withLab } from "../../../support/lab.ts";
import { postgresArchive } from "../../../support/postgres-image.ts";
import { underLoad } from "../../../support/requests.ts";
import { compose, postgresChanges, schema, shopFiles } from "../../../support/shop-project.ts";

const rows = 100_000;

test("weft deploy on three hosts", { timeout: 1_800_000 }, async (t) => {
  await withLab("deploy", 3, async (lab) => {
    await formSwarm(lab);
    await lab.ok(1, "import", ...postgresChanges, await postgresArchive(), "postgres");
    await using project = await openProject(lab, "shop");
    await project.write(shopFiles);

    const urls = lab.hosts.map(({ address }) => `http://${address}:8080/`);
    const outside = namespacePath(lab.lab.switchNamespace);
    const page = async () => (await lab.inHost(2, "curl", "-s", ...urls)).stdout;
    const nodesOf = (service: string) =>
      lab.ok(1, "service", "ps", "-f", "desired-state=running", "--format={{.Node}}", service);
    const migrations = async () => {
      const number = Number((await nodesOf("shop_db")).slice("host".length));
      const db = await lab.ok(number, "ps", "-q", "--filter", "name=shop_db");
      return Number(await lab.ok(number, "exec", db, "psql", "-Atc", "select count(*) from runs"));
    };
    const sql = (query: string) => weftOk(lab, "exec", "shop_db", "psql", "-Atc", query);
    const assertFails = async (message: RegExp) => {
      const { code, output } = await project.tryDeploy();
      assert.match(output, message);
      assert.equal(code, 1);
    };

    await t.test("one command starts the services in order", async () => {
      // The database starts on a worker, so that it is entered and moved from afar.
      await lab.ok(1, "node", "update", "--availability=pause", "host1");
      assert.match(await project.deploy(), /shop_db: 1\/1 running.*shop_migrate: complete.*shop_web: 3\/3 running/s);
      await lab.ok(1, "node", "update", "--availability=active", "host1");
      assert.equal(await page(), "oneoneone");
      assert.ok(new Set((await nodesOf("shop_web")).split("\n")).size > 1);
      assert.equal(await nodesOf("shop_backup"), await nodesOf("shop_db"));
      assert.match(await project.deploy(), /^Nothing changes\.$/m);
      assert.equal(await migrations(), 1);
    });

    await t.test("a changed application is rolled out without a failed request", async () => {
      await project.write({ "index.html": "two" });
      const report = await underLoad(outside, urls, () => project.deploy(), 1);
      assert.ok(report.failed === 0 && report.answered > 0, JSON.stringify(report));
      assert.equal(await page(), "twotwotwo");
    });

    await t.test("a failed migration keeps the application as it is, also when the command is repeated", async () => {
      await project.write({ "index.html": "three", "schema.sql": "nonsense;" });
      for (let run = 0; run < 2; run++) await assertFails(/shop_migrate failed: .*syntax error/s);
      assert.equal(await page(), "twotwotwo");
    });

    await t.test("a spec that the manager refuses changes nothing", async () => {
      await project.write({
        "compose.yaml": compose("labels: { weft.allow.from: 'db:no-port' }"),
        "schema.sql": schema,
      });
      await assertFails(/nothing was changed:\n {2}service web, .*weft\.allow\.from/);
      await project.write({ "compose.yaml": compose() });
      await project.deploy();
      assert.deepEqual([await page(), await migrations()], ["threethreethree", 2]);
    });

    const databaseTask = (...options: readonly string[]) =>
      lab.ok(1, "service", "ps", "-f", "desired-state=running", ...options, "shop_db");

    await t.test("the database is entered from the manager, by weft exec and by docker exec", async () => {
      await sql(`create table orders as select generate_series(1, ${rows}) as id`);
      const task = await databaseTask("-q", "--no-trunc");
      assert.equal(await lab.ok(1, "exec", `shop_db.1.${task}`, "psql", "-Atc", "select count(*) from runs"), "2");
    });

    await t.test("it keeps every row when its host is drained, and after the next deploy", async () => {
      const drained = await nodesOf("shop_db");
      await lab.ok(1, "node", "update", "--availability=drain", drained);
      await eventually("the database runs on another host", async () => {
        const [node, state] = (await databaseTask("--format={{.Node}} {{.CurrentState}}")).split(" ");
        return node !== drained && state === "Running";
      });
      assert.match(await project.deploy(), /^Nothing changes\.$/m);
      assert.equal(await nodesOf("shop_backup"), await nodesOf("shop_db"));
      assert.equal(await sql("select count(distinct id), max(id) from orders"), `${rows}|${rows}`);
    });
  });
});
