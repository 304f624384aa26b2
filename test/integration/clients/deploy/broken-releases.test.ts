// Releases whose tasks start well. simulation/releases has the other combinations.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { openClient } from "../../../shop/client.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { healthcheck, openProject } from "../../../support/deploy.ts";
import { weft } from "../../../support/doctor.ts";
import { lan, weftOk } from "../../../support/edge.ts";
import { requestFrom } from "../../../support/http-routing.ts";
import { eventually, succeeds, type TestLab, withLab } from "../../../support/lab.ts";

/** `FORM` is the status of a POST, or `hangs`. */
const page = String.raw`#!/bin/sh
if [ $REQUEST_METHOD = POST ]; then STATUS=$FORM; fi
if [ "$QUERY_STRING" = scan ]; then STATUS=500; fi
if [ $STATUS = hangs ]; then exec sleep 600; fi
printf 'HTTP/1.0 %s Page\r\n\r\n%s\n' $STATUS $NAME`;
const common = { image: "toolbox", stop_signal: "SIGKILL", deploy: { restart_policy: { delay: "100ms" } } };
const forever = "until rm /tmp/crash 2>/dev/null; do sleep 1; done";

function services({ NAME = "good", STATUS = 200, FORM = "200", web = forever, worker = forever }, more = {}) {
  return {
    web: {
      ...common,
      command: ["sh", "-c", `httpd -h /www; ${web}; exit 3`],
      environment: { NAME, STATUS, FORM },
      volumes: ["./page:/www/cgi-bin/index.cgi:ro"],
      healthcheck: healthcheck("curl -s localhost"),
      labels: { "com.docker.lb.hosts": "$DOMAIN", "com.docker.lb.port": "80", "weft.blue-green": "off" },
      ...more,
    },
    worker: { ...common, command: ["sh", "-c", `${worker}; exit 4`] },
  };
}

/** Sends five requests a second, of which every fourth is a POST. */
function startVisitors(lab: TestLab, path = "/") {
  const url = `http://${lab.host(1).address}${path}`;
  const visits: { readonly atMs: number; readonly response: string }[] = [];
  const client = openClient(lan(lab));
  const visit = async (isPost: boolean) => {
    const atMs = performance.now();
    const { body } = await client.send({ url, host: "a.example", ...(isPost && { body: "", timeoutMs: 10_000 }) });
    visits.push({ atMs, response: body });
  };

  const requests: Promise<void>[] = [];
  const timer = setInterval(() => requests.push(visit(requests.length % 4 === 0)), 200);

  return {
    /** Waits for so many more responses. */
    async until(count: number): Promise<void> {
      const total = visits.length + count;
      await eventually("visitors have come", () => visits.length >= total);
    },
    /** The seconds from the first to the last request that this release has answered. */
    secondsOf(name: string): number {
      const times = visits.flatMap(({ atMs, response }) => (response.startsWith(name) ? atMs : []));
      return Math.round((Math.max(...times) - Math.min(...times)) / 1000);
    },
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      await Promise.all(requests);
      client[Symbol.dispose]();
    },
  };
}

test("a broken release is never a success", { timeout: 1_800_000 }, async (t) => {
  await withLab("wbadrel", 1, async (lab) => {
    await formSwarm(lab);
    await weftOk(lab, "http", "enable");
    await using project = await openProject(lab, "site");
    const visit = () => requestFrom(lab, `http://${lab.host(1).address}/`, "a.example");
    const says = async (...words: readonly string[]) => (await project.run(...weft, ...words)).output;
    const inspect = (name: string) =>
      lab.ok(1, "service", "inspect", "-f", "{{.Spec.TaskTemplate.ContainerSpec.Args}} {{json .UpdateStatus}}", name);
    const interrupt = async () => {
      const script = `coproc exec "$@"; pid=$!; exec 3<&"$COPROC"; grep -qm1 ^Watching <&3; kill -INT $pid; wait $pid`;
      assert.match((await project.run("bash", "-c", script, "-", ...weft, "deploy")).output, /interrupted/);
    };
    await project.write({ page, ".env": "DOMAIN=a.example" });
    await project.define(services({}));
    assert.match(await project.deploy(), /The stack site is running/);

    await t.test("a server with a health check dies 10 s after it listens", async () => {
      await project.define(services({ NAME: "dying", web: "sleep 10" }));
      await project.fails(/site_web failed: .*exit \(3\).*it was rolled back\n +site_web had no running task for/s);
      assert.equal(await visit(), "good 200");
      assert.match(await inspect("site_web"), /"State":"rollback_/);
      assert.doesNotMatch(await says("doctor"), /WEFT61/);
    });

    await t.test("a worker crashes; Ctrl-C, and the command again", async () => {
      await project.define(services({ worker: "sleep 7" }));
      await interrupt();
      await project.fails(/site_worker failed: .*exit \(4\).*it was rolled back/s);
      assert.doesNotMatch(await inspect("site_worker"), /sleep 7/);
    });

    await t.test("without the second command, the leader rolls it back", async () => {
      await interrupt();
      await eventually("the leader acts", async () => !(await inspect("site_worker")).includes("sleep 7"));
    });

    await t.test("every request gets 500, although nobody visits meanwhile", async () => {
      await project.define(services({ STATUS: 500 }));
      await project.fails(/it was rolled back:\n +a.example\/ \(site_web\): its front page has status 500/);
      assert.equal(await visit(), "good 200");
    });

    await t.test("a maintenance page succeeds with a warning", async () => {
      await project.define(services({ NAME: "closed", STATUS: 503 }));
      const { code, stdout, stderr } = await project.tryDeploy();
      assert.match(stderr, /Warning: site_web: a.example\/: its front page has status 503/);
      assert.deepEqual([code, stdout.includes("is running"), await visit()], [0, false, "closed 503"]);
    });

    await t.test("a release that fails later is named, and the doctor's command goes back", async () => {
      for (let crashes = 0; crashes < 2; crashes++) {
        const running = () => lab.ok(1, "ps", "-q", "--filter=name=site_web", "--filter=health=healthy");
        const before = await running();
        await project.exec("web", "touch /tmp/crash");
        await eventually("another task runs", async () => !["", before].includes(await running()));
      }
      const [doctor, ps, status] = await Promise.all([says("doctor"), says("ps"), says("http", "status")]);
      assert.match(doctor, /release \d+ of site was deployed/);
      assert.match(ps, /tasks of site_web have failed repeatedly/);
      assert.doesNotMatch(status, /served$/m);
      const advice = /to go back, run: weft (.*)/.exec(doctor)?.[1] ?? assert.fail(doctor);
      await succeeds("the advice", () => project.run(...weft, ...advice.split(" ")));
      assert.equal(await visit(), "good 200");
    });

    await t.test(
      "blue-green: no client reaches a release with 500, and a crash goes back to the same tasks",
      async () => {
        const deploy = { replicas: 2, labels: { "weft.blue-green": "30m" } };
        const define = (NAME: string, STATUS = 200) =>
          project.define(services({ NAME, STATUS }, { deploy, ports: ["8080:80"] }));
        const containers = () => lab.ok(1, "ps", "-q", "--filter=name=site_web");
        await define("blue");
        await project.deploy();
        const worker = await lab.ok(1, "ps", "-q", "--filter=name=site_worker");
        const clients = [
          visit,
          () => requestFrom(lab, `http://${lab.host(1).address}:8080/`, "a.example"),
          () => lab.ok(1, "exec", worker, "sh", "-c", "echo $(curl -s -w '%{http_code}' web)"),
        ];
        /** Compares the successive responses by route, published port and virtual IP. */
        const expectDuring = async (action: () => Promise<unknown>, expected: readonly string[]) => {
          let isOver = false;
          const visiting = clients.map(async (request) => {
            const responses = [await request()];
            for (; !isOver; await sleep(250)) responses.push(await request());
            responses.push(await request());
            return responses.filter((one, index) => one !== responses[index - 1]);
          });
          await action().finally(() => {
            isOver = true;
          });
          assert.deepEqual(await Promise.all(visiting), [expected, expected, expected]);
        };

        await define("broken", 500);
        await expectDuring(
          () => project.fails(/blue-green update rolled back: a.example\/: .* status 500/),
          ["blue 200"],
        );
        const blue = await containers();

        await define("green");
        await expectDuring(() => project.deploy(), ["blue 200", "green 200"]);
        assert.equal(await lab.ok(1, "service", "ls", "--filter=name=site_web", "--format={{.Replicas}}"), "2/2");
        assert.equal((await says("ps")).match(/standby/g)?.length, 2);

        await weftOk(lab, "exec", "site_web", "sh", "-c", "test $NAME = green && touch /tmp/crash");
        await eventually("only the previous tasks run", async () => (await containers()) === blue);
        assert.equal(await visit(), "blue 200");
        assert.match(await says("doctor"), /site_web runs its previous release again/);
        assert.doesNotMatch(await says("ps"), / - +stopping/);
        assert.match(await says("releases"), /rolled back.*\n.* current/);

        await project.define(services({}, { deploy: { ...deploy, update_config: { order: "stop-first" } } }));
        assert.match(await says("deploy", "--dry-run"), /Note: .*no blue-green update, because its update order/);
      },
    );

    await t.test("a release whose front page works fails by its visitors' requests", async (t) => {
      const define = (NAME: string, FORM: string, standby = "5m") =>
        project.define(services({ NAME, FORM }, { deploy: { labels: { "weft.blue-green": standby } } }));
      const verdict =
        /blue-green update rolled back: \d+ of \d+ requests failed or got no response.*it was rolled back/s;
      await define("sound", "200");
      await project.deploy();
      await using visitors = startVisitors(lab);
      await visitors.until(200);

      for (const form of ["500", "hangs"]) {
        await define(`form-${form}`, form);
        await project.fails(verdict);
        assert.equal(await visit(), "sound 200");
        const seconds = visitors.secondsOf(`form-${form}`);
        t.diagnostic(`form-${form} had its last visitor ${seconds} s after its first`);
      }

      await define("rolling", "500", "off");
      const rolling = await project.tryDeploy();
      assert.match(rolling.output, /more of its requests fail; nothing was rolled back/);
      assert.deepEqual([rolling.code, await visit()], [1, "rolling 200"]);
      const advised = /go back with: weft (rollback .*)/.exec(rolling.output)?.[1] ?? "";
      await succeeds("the advised rollback", () => project.run(...weft, ...advised.split(" ")));
      assert.equal(await visit(), "sound 200");

      await define("better", "200");
      const deploying = project.deploy();
      await eventually("it has been switched to", async () => (await visit()) === "better 200");
      await using _scanner = startVisitors(lab, "/?scan");
      assert.match(await deploying, /comparing its requests/);
      assert.equal(await visit(), "better 200");
    });

    await t.test("a worker that asks for a misspelt name is deployed, with a warning", async () => {
      await project.define(services({ worker: "while :; do curl -sm 1 site_webb; sleep 3; done" }));
      const { code, stderr } = await project.tryDeploy();
      assert.match(stderr, /Warning: site_worker asked for "site_webb" .*did you mean "site_web"/);
      assert.equal(code, 0);
    });

    await t.test("an empty variable takes the host name away only with a confirmation", async () => {
      await project.write({ ".env": "DOMAIN=" });
      await project.define(services({}));
      await project.fails(/nothing was changed.*--allow-unset DOMAIN/s);
      const { code, stdout, stderr } = await project.tryDeploy(
        "--allow-unset=DOMAIN",
        "--allow-removed-host=a.example",
      );
      assert.match(stderr, /Warning: site_web: a.example\/ is not served any more/);
      assert.deepEqual([code, stdout.includes("is running")], [0, false]);
    });
  });
});
