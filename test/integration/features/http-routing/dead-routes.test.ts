// Breaks a site in several ways, and compares what a visitor gets with what the commands say.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { openProject } from "../../../support/deploy.ts";
import { weft as weftCommand } from "../../../support/doctor.ts";
import { createService, labels, requestFrom, untilProxiesRun, weft } from "../../../support/http-routing.ts";
import { eventually, withLab } from "../../../support/lab.ts";

const file = (port: string) => `services:
  web:
    image: toolbox
    command: [sh, -c, "echo shop > /tmp/index.html; exec httpd -f -p 3000 -h /tmp"]
    stop_signal: KILL
    deploy:
      labels: { com.docker.lb.hosts: shop.example, com.docker.lb.port: "${port}" }
`;

test("a dead route is not reported as served", { skip: process.getuid?.() === 0 ? false : "needs root" }, async () => {
  await withLab("whttpdead", 2, async (lab) => {
    await formSwarm(lab);
    await lab.ok(2, "run", "-d", "--name", "own", "--network", "host", "toolbox", "httpd", "-f", "-p", "443");
    await eventually("the host's program listens", async () =>
      (await lab.inHost(2, "ss", "-Htln")).stdout.includes(":443 "),
    );
    const closedPort = /^Port 443 of host2 does not lead to the proxies: .*address already in use/m;
    const enabled = await weft(lab, 1, "http", "enable");
    assert.match(enabled, /^HTTP routing is enabled, but not all of its ports are open/);
    assert.match(enabled, closedPort);
    assert.match(await weft(lab, 1, "http", "status"), closedPort);

    assert.match(await weft(lab, 1, "http", "enable", "--https", "8443"), /port 80 of every node serves/);
    assert.doesNotMatch(await weft(lab, 1, "http", "status"), /does not lead/);
    await untilProxiesRun(lab);
    await using project = await openProject(lab, "shop");
    const deploy = async (port: string) => {
      await project.write({ "compose.yaml": file(port) });
      return await project.tryDeploy();
    };
    const visit = () => requestFrom(lab, `http://${lab.host(2).address}/`, "shop.example");
    const says = (status: string) =>
      eventually(status, async () =>
        new RegExp(`shop_web .*  ${status}$`, "m").test(await weft(lab, 1, "http", "status")),
      );
    const doctor = async (...words: string[]) => (await project.run(...weftCommand, "doctor", ...words)).output;
    const addLabel = (label: string) => lab.ok(1, "service", "update", "-d", "--label-add", label, "shop_web");

    const wrong = await deploy("80");
    assert.equal(wrong.code, 1, wrong.output);
    assert.match(wrong.output, /not served:\s+.* on port 80 yet, only on 3000; .*correct the route's port/);
    assert.match((await deploy("3000")).output, /http:\/\/shop.example\//);
    assert.equal(await visit(), "shop 200");
    assert.doesNotMatch(await doctor(), /WEFT63/);
    assert.match(
      await doctor("web", "--all"),
      /^shop_web: no problem found.*^ok +published port 80: answers at host1, host2/ms,
    );
    await eventually("the status has the visit", async () => {
      const { routes } = JSON.parse(await weft(lab, 1, "http", "status", "--json"));
      return routes[0].lastMinute?.good > 0;
    });
    await addLabel("com.docker.lb.port=80");
    await says(".* on port 80; the task listens on port 3000.*");
    assert.match(await doctor(), /WEFT632/);
    assert.match(await doctor("web"), /WEFT632.*nothing listens on port 80 in shop_web\.1 /s);
    await addLabel("com.docker.lb.port=3000");

    await createService(lab, "auth", ["--network", "shop_default", "--replicas", "0"]);
    await addLabel("weft.http.auth=http://auth/");
    await says("its sign-in auth fails: the proxy finds no running task, or cannot join its network");
    assert.match(await visit(), /503$/);
    await lab.ok(1, "service", "scale", "-d", "auth=1");
    await says("served");
    assert.equal(await visit(), "shop 200");
    await addLabel("weft.http.auth=off");

    assert.match((await deploy("http")).output, /nothing was changed:\s+.*com.docker.lb.port/);
    await says("served");
    assert.equal(await visit(), "shop 200");
    await addLabel("com.docker.lb.port=http");
    assert.match(await doctor(), /WEFT633/);
    await addLabel("com.docker.lb.port=3000");
    await addLabel("weft.http.health=/missing");
    await says("no task passes the route's health check");
    await createService(lab, "other", [
      "--network",
      "shop_default",
      ...labels("hosts=shop.example", "port=80", "weft.http.priority=100", "weft.http.shares-with=shop"),
    ]);
    await says("another route gets all of its requests");
    await addLabel("weft.http.rule=PathRegexp(`a{70000}`)");
    await says("HAProxy refuses its options: .*");
  });
});
