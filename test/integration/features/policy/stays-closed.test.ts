// A stack that was locked down stays so over deploys and rollbacks, and the tools say what protects it.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { weft as weftProgram } from "../../../support/doctor.ts";
import "../../../support/etcd.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { requestFrom, untilProxiesRun, weft as weftOn } from "../../../support/http-routing.ts";
import { command, eventually, restart, withLab } from "../../../support/lab.ts";

const stackFile = `version: "3.9"
x-server: &server
  image: toolbox
  command: [httpd, -f, -h, /etc]
  stop_signal: SIGKILL
  deploy:
    placement: { constraints: [node.hostname == host1] }
services:
  web: *server
  api: *server
  db: # It has lists that the docker command sorts.
    <<: *server
    volumes: ["logs:/one", "data:/two"]
    ulimits: { nproc: 500, nofile: 500 }
    cap_add: [NET_RAW, CHOWN]
    extra_hosts: ["z:192.0.2.2", "a:192.0.2.1"]
    networks: { default: { aliases: [postgres] } }
    deploy:
      placement: { constraints: [node.hostname == host2] }
      update_config: { monitor: 100ms }
      rollback_config: { monitor: 100ms }
  migrate:
    image: toolbox
    command: ["true"]
    deploy: { mode: replicated-job, restart_policy: { condition: none } }
volumes: { data: {}, logs: {} }
`;

test("a stack stays locked down", { timeout: 900_000 }, async (t) => {
  await withLab("wlocked", 2, async (lab) => {
    await formSwarm(lab);
    const [oldFile, file] = [`${lab.lab.runDirectory}/old.yml`, `${lab.lab.runDirectory}/shop.yml`];
    await Promise.all([oldFile, file].map((path) => writeFile(path, stackFile)));
    const weft = async (status: number, ...args: readonly string[]) => {
      const { code, output } = await command([
        "env",
        `DOCKER_HOST=unix://${lab.host(1).socket}`,
        ...weftProgram,
        ...args,
      ]);
      assert.equal(code, status, output);
      return output;
    };
    const deploy = (path: string) =>
      lab.docker(1, "stack", "deploy", "-d", "--resolve-image=never", "-c", path, "shop");
    const update = async (service: string, ...options: readonly string[]) =>
      (await lab.docker(1, "service", "update", "-d", ...options, `shop_${service}`)).stderr;
    const taskOf = (number: number, service: string) =>
      eventually(
        `${service} runs`,
        async () => (await lab.ok(number, "ps", "-qf", `name=shop_${service}`)) || undefined,
      );
    const reachesDb = async (service: string) =>
      getsThrough("curl", lab.docker(1, "exec", await taskOf(1, service), "curl", "-sfm20", "http://db/hostname"));
    const callers = async () => ({ api: await reachesDb("api"), web: await reachesDb("web") });
    const tasks = async (service: string) =>
      (await lab.ok(1, "service", "ps", "-q", `shop_${service}`)).split("\n").sort();
    const untilReplaced = async (change: () => Promise<unknown>) => {
      const before = await taskOf(2, "db");
      await change();
      await eventually("db is replaced", async () => (await taskOf(2, "db")) !== before && reachesDb("api"));
    };
    const openings = () =>
      lab.ok(
        1,
        "events",
        "--since=1h",
        `--until=${new Date().toISOString()}`,
        "--filter=label=policy.opened",
        "--format={{.Actor.Attributes.name}}",
      );
    assert.equal((await deploy(file)).code, 0);
    await eventually("api reaches db", () => reachesDb("api"));

    await t.test("rules are applied and written, and no task is replaced or run again", async () => {
      const before = [await tasks("db"), await tasks("migrate")];
      assert.match(await weft(0, "policy", "audit", "shop"), /shop_api, shop_db, shop_migrate, shop_web/);
      assert.deepEqual([await tasks("db"), await tasks("migrate")], before);
      await lab.ok(1, "service", "update", "--force", "shop_migrate");
      await eventually(
        "the call is recorded",
        async () => (await reachesDb("api")) && /"db:80".*"api:80"/s.test(await weft(0, "policy", "suggest", "shop")),
      );
      assert.match(await weft(1, "policy", "suggest", "shop", "--apply", "--write", `${file}.typo`), /no such file/);
      assert.match(await weft(0, "policy", "ls"), /shop_db +audited +0 +-/);
      assert.match(await weft(0, "policy", "suggest", "shop", "--apply", "--write", file), /Enforcing the rules of/);
      assert.match(await readFile(file, "utf8"), /db: # It has lists/);
      assert.equal(await update("db", "--label-add", "team=shop"), "");
      assert.equal((await deploy(file)).stderr, "");
      assert.deepEqual(await callers(), { api: true, web: false });
      assert.deepEqual(await tasks("db"), before[0]);
    });

    await t.test("the list and the doctor agree with the packets", async () => {
      const expected = /shop_db +enforced +1 +from: api:80\n.*shop_web +shop_db +80\/tcp +1 +refused/s;
      await eventually("the refusal is listed", async () => expected.test(await weft(0, "policy", "ls", "shop")));
      assert.match(await weft(0, "doctor", "shop_api", "shop_db"), /no problem found/);
      assert.match(await weft(1, "doctor", "shop_web", "shop_db"), /WEFT216/);
      assert.match(await weft(0, "policy", "ls", "shop_api"), /shop_api +enforced +0 /);
      assert.match(await weft(1, "policy", "ls", "shpo"), /did you mean shop/);
    });

    await t.test("a rollback after a change of rules undoes that change, and keeps the version", async () => {
      await untilReplaced(() => update("db", "--env-add", "VERSION=2"));
      await update("db", "--label-add", "weft.allow.from=api:80,migrate:80");
      await update("db", "--label-add", "weft.allow.from=web:80");
      await lab.ok(1, "service", "rollback", "-d", "shop_db");
      assert.match(await lab.ok(2, "exec", await taskOf(2, "db"), "env"), /VERSION/);
      await weft(3, "policy", "check", "shop_web", "shop_db:80");
      assert.match(await weft(0, "policy", "ls", "shop_db"), /from: api:80, migrate:80/);
      await untilReplaced(() => update("db", "--env-rm", "VERSION"));
    });

    await t.test("mistakes get a warning, also in the list", async () => {
      const expected =
        /"apii:80" .* mean api:80\?.*"postgres" is a network alias.* mean db\?.*no service apy.* mean service:api\?/s;
      const labels = ["--label-add=weft.allow.to=apii:80,postgres", "--label-add=weft.egress=service:apy"];
      assert.match(await update("migrate", ...labels), expected);
      assert.match(await weft(0, "policy", "ls"), expected);
      assert.match(
        (await lab.docker(1, "create", "-l", "weft.allow.to=Internet", "toolbox", "true")).stderr,
        /mean internet\?/,
      );
    });

    await t.test("a route whose rules leave out the proxies is not shown as served", async () => {
      await weft(0, "http", "enable");
      const route = ["--label-add=com.docker.lb.hosts=shop.test", "--label-add=com.docker.lb.port=80"];
      const expected = /network policy refuses weft-http.*weft.allow.from=weft-http:80/;
      assert.match(await update("web", ...route), expected);
      await untilProxiesRun(lab);
      assert.match(await weft(0, "http", "status"), expected);
      assert.equal(await update("web", "--label-add=weft.allow.from=weft-http:80"), "");
      const url = `http://${lab.host(1).address}/hostname`;
      await eventually("it is served", async () => (await requestFrom(lab, url, "shop.test")).endsWith("200"));
      await weft(0, "policy", "check", "weft-http", "shop_web:80");
      await weft(0, "http", "disable");
    });

    await t.test("the old file is refused, and a value that says so opens with a warning and an event", async () => {
      assert.match((await deploy(oldFile)).stderr, /is protected, .* or set weft.allow.from=any/);
      await update("migrate", "--label-add=weft.egress=off");
      assert.equal((await deploy(file)).code, 0);
      assert.deepEqual([await callers(), await openings()], [{ api: true, web: false }, ""]);
      const lifted = ["from", "to"].map((side) => `--label-add=weft.allow.${side}=any`);
      assert.match(await update("db", ...lifted), /opens shop_db to all callers .* It had weft.allow.from="api:80"/);
      for (const service of ["web", "api", "migrate"]) await update(service, ...lifted);
      assert.equal((await deploy(oldFile)).code, 0);
      assert.match(await openings(), /shop_db/);
      assert.deepEqual(await callers(), { api: true, web: true });
    });

    await t.test(
      "the rules of a network change while it is in use, and hold after a restart and for new tasks",
      async () => {
        const network = (status: number, ...options: readonly string[]) =>
          weft(status, "policy", "network", "shop_default", ...options);
        assert.match(await network(1, "--from", "api:http"), /expected a port/);
        assert.match(await weft(1, "policy", "network", "bridge", "--from", "none"), /not a swarm overlay network/);
        await network(0, "--from", "api:80,wbe");
        assert.match(await weft(0, "policy", "ls"), /network shop_default: "wbe" .* mean web\?/);
        assert.deepEqual(await callers(), { api: true, web: false });
        assert.match(await lab.ok(2, "network", "inspect", "shop_default"), /"weft.allow.from": "api:80,wbe"/);
        await restart(lab, 2);
        assert.equal(await reachesDb("web"), false);
        await untilReplaced(() => update("db", "--force"));
        assert.equal(await reachesDb("web"), false);
        assert.match(await network(0, "--clear"), /opens shop_db to all callers/);
        assert.equal(await reachesDb("web"), true);
        assert.match(await openings(), /shop_default/);
      },
    );

    await t.test("a manager that does not lead changes rules too, and they outlast the stack", async () => {
      await lab.ok(1, "node", "promote", "host2");
      await eventually("host2 is a manager", async () => (await lab.docker(2, "service", "ls")).code === 0);
      await weftOn(lab, 2, "policy", "network", "shop_default", "--from", "api:80");
      assert.deepEqual(await callers(), { api: true, web: false });
      await lab.ok(2, "stack", "rm", "shop");
      await eventually("the network is gone", async () => !(await lab.ok(1, "network", "ls")).includes("shop_default"));
      assert.match((await deploy(oldFile)).stderr, /network shop_default was protected .* or set weft.allow.from=any/);
    });
  });
});
