// The commands after the first deployment. The application runs on the worker, and the commands go to the manager.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { crashing, idle, openProject } from "../../../support/deploy.ts";
import { weft } from "../../../support/doctor.ts";
import { eventually, withLab } from "../../../support/lab.ts";

const quick = { ...idle, healthcheck: { ...idle.healthcheck, start_interval: "100ms" } };
const db = { ...quick, command: "httpd -f -h /etc", labels: { "weft.allow.from": "web:80" } };
const web = (more = {}) => ({
  ...quick,
  image: undefined,
  build: ".",
  command: ["sh", "-c", "echo started $$(cat /version); exec sleep 10000"],
  environment: { GREETING: "hello" },
  secrets: ["key"],
  volumes: ["data:/data"],
  depends_on: { db: { condition: "service_healthy" } },
  labels: { "weft.allow.to": "db" },
  deploy: { placement: { constraints: ["node.role==worker"] } },
  ...more,
});
const rest = { volumes: { data: {} }, secrets: { key: { file: "key" } } };
const script = `echo $GREETING $EXTRA; cat /run/secrets/key /version -; curl -s db/passwd | head -c 4; echo; pwd
echo row >>/data/rows; cat /data/rows; echo error >&2; exec >&- 2>&-; sleep 1; exit 7`;

test("the second day of a project", { timeout: 1_800_000 }, async (t) => {
  await withLab("secondday", 2, async (lab) => {
    await formSwarm(lab);
    await lab.ok(1, "swarm", "update", "--task-history-limit", "1");
    await using project = await openProject(lab, "shop");
    const version = (text: string) =>
      project.write({ Dockerfile: `FROM toolbox\nCOPY version /`, version: `${text}\n`, key: `key ${text}\n` });
    const ok = async (...words: readonly string[]) => {
      const { code, output, stdout } = await project.run(...weft, ...words);
      assert.equal(code, 0, output);
      return stdout;
    };
    const state = () => project.exec("web", "cat /version /run/secrets/key /data/rows");
    const names = (kind: string) => lab.ok(1, kind, "ls", "--format={{.Name}}");
    const imageOfWeb = async () =>
      (await lab.ok(1, "service", "inspect", "-f", "{{.Spec.TaskTemplate.ContainerSpec.Image}}", "shop_web")).replace(
        /.*@/,
        "",
      );
    const hasImage = async (host: number, id: string) => (await lab.docker(host, "image", "inspect", id)).code === 0;
    await version("1");
    await project.define({ db, web: web(), tool: { ...quick, profiles: ["tools"] } }, rest);

    await t.test("weft run works before the first deployment, as docker compose run does", async () => {
      const run = async (...program: readonly string[]) => {
        const words = [...program, "run", "--rm", "-T", "-e", "EXTRA=a,b", "-w", "/etc", "web", "sh", "-c", script];
        const { code, stdout, stderr } = await project.run("sh", "-c", 'echo input | "$@"', "sh", ...words);
        return {
          code,
          stdout: stdout.slice(stdout.indexOf("hello")),
          error: stderr.split("\n").includes("error") || stderr,
        };
      };
      const ours = await run(...weft);
      assert.deepEqual(ours, { code: 7, stdout: "hello a,b\nkey 1\n1\ninput\nroot\n/etc\nrow\n", error: true });
      assert.deepEqual(await run("docker", "compose", "-p", "plain"), ours);
      await project.run("docker", "compose", "-p", "plain", "down", "--volumes", "--rmi", "local");
      assert.deepEqual([await names("service"), await names("secret")], ["shop_db", ""]);
      await project.deploy();
      assert.equal(await state(), "1\nkey 1\nrow");
      assert.doesNotMatch(await ok("volume", "ls"), /-run-/);
    });

    await t.test("weft run has a terminal, the policy of its service, and reports a wrong command", async () => {
      const inside = `stty rows 30 cols 100; ${weft.join(" ")} run web sh -c 'stty size; exit 3'`;
      const terminal = await project.run("sh", "-c", 'script -qec "$0" /dev/null; echo status $?', inside);
      assert.match(terminal.stdout, /30 100\r.*status 3/s);
      assert.equal((await project.run(...weft, "run", "tool", "curl", "-sm", "5", "db")).code, 7);
      const wrong = await project.run(...weft, "run", "web", "nonsense");
      assert.match(wrong.stderr, /cannot run the command: .*nonsense/);
      await eventually(
        "the containers are gone",
        async () => (await lab.ok(2, "ps", "-aq", "-f", "name=-run-")) === "",
      );
    });

    await t.test(
      "a deployment of one service shows values, and leaves the others and a one-off container",
      async () => {
        await version("2");
        const killer = `"$@" >started & until test -s started; do kill -0 $! || exit 1; sleep 0.2; done; kill -9 $!`;
        const killed = await project.run(
          "sh",
          "-c",
          killer,
          "sh",
          ...weft,
          "run",
          "web",
          "sh",
          "-c",
          "echo up; exec sleep 1000",
        );
        assert.equal(killed.code, 0, killed.output);
        const environment = { GREETING: "hi", DB_PASSWORD: "hunter2" };
        await project.define({ db: { ...db, environment }, web: web({ environment }) }, rest);
        const plan = await project.deploy("--no-deps", "--prune", "web");
        assert.match(plan, /^ +Env\.GREETING: hello -> hi$/m);
        assert.doesNotMatch(plan, /hunter2|shop_db|-run-/);
        assert.equal(await project.exec("db", "echo $GREETING"), "");
      },
    );

    await t.test("weft logs merges the services by time, and follows", async () => {
      for (const [service, line] of [
        ["db", "a"],
        ["web", "b"],
        ["db", "c"],
      ] as const)
        await project.exec(service, `echo ${line} >/proc/1/fd/1`);
      await eventually("all lines are there", async () =>
        /db.1 +\| a\nweb.1 +\| b\ndb.1 +\| c\n$/.test(await ok("logs")),
      );
      assert.match(await ok("logs", "--tail", "1", "web"), /^web\.1 \| b\n$/);
      const until = (line: string) => `until grep -q '| ${line}$' followed; do kill -0 $! || exit 1; sleep 0.2; done`;
      const follow = `"$@" >followed & ${until("c")}; ${weft.join(" ")} exec shop_web sh -c 'echo d >/proc/1/fd/1'; ${until("d")}; kill $!; cat followed`;
      const { stdout } = await project.run("sh", "-c", follow, "sh", ...weft, "logs", "-f", "-p", "shop");
      assert.deepEqual(stdout.match(/\| \w$/gm), ["| a", "| b", "| c", "| d"]);
    });

    await t.test("a rollback needs no files, and keeps the data", async () => {
      await project.write({ "compose.yaml": "broken" });
      await lab.ok(1, "image", "prune", "-f");
      await ok("rollback", "-p", "shop");
      assert.equal(await state(), "1\nkey 1\nrow");
      assert.match(
        await ok("releases", "-p", "shop"),
        /^3 +current .* on .* rollback to 1\n2 +earlier .* only web\n1 +earlier/m,
      );
    });

    await t.test("a rollback neither takes a volume away nor opens a service", async () => {
      const labels = { "weft.allow.to": "db", "weft.allow.from": "none" };
      await project.define(
        { db, web: web({ labels, volumes: ["data:/data", "more:/more"] }) },
        { ...rest, volumes: { data: {}, more: {} } },
      );
      await project.deploy();
      assert.match(
        (await project.run(...weft, "rollback")).stderr,
        /nothing was changed:\n.*\/more would lose the volume shop_more/,
      );
      await project.define({ db, web: web() }, rest);
      assert.match((await project.run(...weft, "run", "web", "true")).stderr, /or set weft.allow.from=any/);
      assert.match(await ok("rollback", "--unmount", "web:/more"), /the rollback keeps weft.allow.(from|to)/);
      const lifted = ["from", "to"].map((side) => `--label-add=weft.allow.${side}=any`);
      await lab.ok(1, "service", "update", "-d", ...lifted, "shop_web");
    });

    await t.test("--no-rollback leaves a failure, which weft rollback ends", async () => {
      await version("broken");
      await project.define({ db, web: web({ ...crashing, image: undefined }) }, rest);
      await project.fails(/nothing was rolled back/, "--no-rollback");
      const broken = await imageOfWeb();
      for (const host of [1, 2]) assert.ok(await hasImage(host, broken));
      assert.match(await ok("releases"), /^6 +incomplete .*\n5 +current/m);
      await ok("rollback");
      assert.equal(await state(), "1\nkey 1\nrow");

      // The release that came back has the rule of the test before.
      await version("3");
      await project.define({ db, web: web({ labels: { "weft.allow.to": "db", "weft.allow.from": "any" } }) }, rest);
      await project.deploy();
      for (const host of [1, 2])
        await eventually("the failed release's image is gone", async () => !(await hasImage(host, broken)));
      assert.deepEqual((await ok("releases")).match(/^\d+/gm), ["8", "7", "5", "4", "3"]);
      await ok("rollback", "4");
      assert.equal(await state(), "2\nkey 2\nrow");
    });

    await t.test("nothing is left of the killed client", async () => {
      await eventually(
        "its service is gone",
        async () => !/-run-/.test(`${await names("service")}${await names("secret")}`),
      );
      await eventually("its container is gone", async () => (await lab.ok(2, "ps", "-aq", "-f", "name=-run-")) === "");
    });
  });
});
