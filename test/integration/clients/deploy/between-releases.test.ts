// Clients and a manager of 0.4.0 and of this checkout share releases and locks.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { idle, openProject } from "../../../support/deploy.ts";
import { weft } from "../../../support/doctor.ts";
import { buildDaemon, unpackRelease } from "../../../support/earlier-release.ts";
import { assertRefused } from "../../../support/edge.ts";
import { restart, succeeds, type TestLab, withLab } from "../../../support/lab.ts";

const site = { "com.docker.lb.hosts": "a.example", "com.docker.lb.port": "80" };
const password = { "weft.http.users": "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=" };

test("releases and locks are shared with 0.4.0", { timeout: 1_500_000 }, async (t) => {
  using tree = await unpackRelease("7028c83f");
  process.env["WEFTD_PROGRAM"] = await buildDaemon(tree);
  const oldWeft = [process.execPath, `${tree.path}/src/cli/main.ts`];
  const body = async (lab: TestLab) => {
    await formSwarm(lab);
    await using project = await openProject(lab, "shop");
    const ok = (...words: readonly string[]) => succeeds(words.join(" "), () => project.run(...words));
    const deploy = async (client: readonly string[], key: number) => {
      await project.write({ key: `${key}` });
      await ok(...client, "deploy");
    };
    const names = (type: string) => lab.ok(1, type, "ls", "--format={{.Name}}");
    const create = (name: string, labels: object) => {
      const all = Object.entries({ ...labels, "com.docker.stack.namespace": "admin" });
      const options = [`--name=${name}`, "--network=front", "--replicas=0", ...all.map((one) => `-l${one.join("=")}`)];
      return lab.docker(1, "service", "create", "-d", "--no-resolve-image", ...options, "toolbox");
    };
    const lockAndRemove = async (labels: object) => {
      await succeeds("create", () => create("admin_web", { ...labels, ...password }));
      await ok(...oldWeft, "policy", "lock", "admin");
      await lab.ok(1, "service", "rm", "admin_web");
    };
    const checkLocked = async (labels: object) => {
      for (const name of ["admin_web", "admin_new"]) await assertRefused(create(name, labels), /loses its password/);
    };
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    await project.define({ web: { ...idle, pid: "host" } });
    await project.fails(/service web, pid: a manager would ignore it/);
    await project.define({ web: { ...idle, secrets: ["key"] } }, { secrets: { key: { file: "key" } } });
    await deploy(oldWeft, 1);
    await deploy(weft, 2);
    await lockAndRemove(site);
    await restart(lab, 1, { environment: { WEFTD_PROGRAM: "" } });

    await t.test("the old client expires releases, and rolls back after a removal of all that is unused", async () => {
      for (const key of [3, 4, 5, 6]) await deploy(oldWeft, key);
      assert.deepEqual((await names("config")).match(/\d+$/gm), ["2", "3", "4", "5", "6"]);
      for (const type of ["secret", "config"]) {
        const ids = (await lab.ok(1, type, "ls", "-q")).split("\n");
        assert.equal(ids.length, 5);
        await assertRefused(lab.docker(1, type, "rm", ...ids), /in use by release 2 of shop/);
      }
      await ok(...oldWeft, "rollback", "2");
      assert.equal(await project.exec("web", "cat /run/secrets/key"), "2");
    });

    await t.test("docker stack rm removes the releases and their secrets", async () => {
      await lab.ok(1, "stack", "rm", "shop");
      assert.deepEqual([await names("secret"), await names("config")], ["", ""]);
    });

    await t.test("each manager enforces what the other has written into a lock", async () => {
      await checkLocked(site);
      const other = { ...site, "com.docker.lb.hosts": "b.example" };
      await lockAndRemove(other);
      await restart(lab, 1);
      await checkLocked(other);
    });
  };
  // The lab's usual data roots are copies of one that this release has written.
  await withLab("wsharedrec", 1, body, { prepare: async () => {} });
});
