// PostgreSQL keeps its rows through failed deployments and a rename.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../support/app-image.ts";
import { crashing, healthcheck, idle, openProject } from "../../support/deploy.ts";
import { withLab } from "../../support/lab.ts";
import { loadPostgresImage, postgresImage } from "../../support/postgres-image.ts";

const data = "/var/lib/postgresql/data";
/** The server goes on for two seconds after its stop signal, and then writes a last row. */
const script = `trap 'sleep 2; psql -c "insert into rows values (0)"; kill -INT $$!; wait' INT; start-postgres & wait`;
const db = {
  image: postgresImage,
  command: ["sh", "-c", script],
  stop_grace_period: "2m",
  volumes: [`data:${data}`],
  ports: ["5432:5432"],
  healthcheck: healthcheck("pg_isready -h 127.0.0.1"),
};

test("weft deploy with a database", { timeout: 1_200_000 }, async (t) => {
  await withLab("depdb", 1, async (lab) => {
    await formSwarm(lab);
    await loadPostgresImage(lab);
    await using project = await openProject(lab, "shop");
    const backup = { ...idle, volumes: ["data:/data"] };
    const define = (services: object) => project.define({ backup, ...services }, { volumes: { data: {} } });
    const count = (service: string) => project.exec(service, "psql -Atc 'select count(*) from rows'");
    const tasksOf = (service: string) => lab.ok(1, "service", "ps", "-q", `shop_${service}`);

    await t.test("a failed first deployment lets it finish its start", async () => {
      await define({ db, web: crashing });
      await project.fails(/shop_db: not rolled back: it has data/);
      const first = await tasksOf("db");
      await define({ db });
      await project.deploy();
      assert.equal(await tasksOf("db"), first);
      await project.exec("db", "psql -c 'create table rows as select generate_series(1, 1000)'");
    });

    await t.test("another service's failure does not undo its upgrade", async () => {
      await define({ db: { ...db, environment: { VERSION: "2" } }, web: { ...crashing, depends_on: ["db"] } });
      await project.fails(/it was rolled back, except for shop_db/);
      assert.equal(await project.exec("db", "echo $VERSION"), "2");
    });

    await t.test("after a rename, the old server stops before the new one starts", async () => {
      const sharing = await tasksOf("backup");
      await define({ postgres: db });
      await project.fails(/nothing was changed:\n.*volume shop_data: shop_db still has it.*--prune/);
      await project.deploy("--prune");
      assert.equal(await count("postgres"), "1002");
      assert.match((await project.run("docker", "service", "logs", "shop_postgres")).output, /was shut down at/);
      assert.equal(await tasksOf("backup"), sharing);
    });

    await t.test("a rename that fails brings the old service back", async () => {
      await define({ broken: { ...db, ...crashing } });
      await project.fails(/failed at shop_broken; it was rolled back$/m, "--prune");
      assert.equal(await count("postgres"), "1003");
    });

    await t.test("--prune spares it in an inactive profile", async () => {
      await define({ postgres: { ...db, profiles: ["db"], env_file: "missing.env" } });
      assert.match(await project.deploy("--prune"), /^Nothing changes\.$/m);
    });
  });
});
