import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { bundledHaproxy } from "../../../../src/features/http-routing/haproxy/program.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { weftOn } from "../../../support/edge.ts";
import { createService, labels, requestFrom, weft } from "../../../support/http-routing.ts";
import { eventually, restartWith, withLab } from "../../../support/lab.ts";

/** The supervisor can start with so few descriptors, but HAProxy cannot. `default-ulimits` does not reach a proxy. */
const runtimeWithFewDescriptors = `#!/bin/sh
for word; do
  [ "$option" != --bundle ] || sed -i 's/"RLIMIT_NOFILE"[^}]*/"RLIMIT_NOFILE","hard":48,"soft":48/' "$word/config.json"
  option=$word
done
exec runc "$@"
`;

test("the only proxy serves while its options change", {
  skip: process.getuid?.() === 0 ? false : "needs root",
}, async () => {
  await withLab("whttpopt", 1, async (lab) => {
    await formSwarm(lab);
    assert.match(
      await weft(lab, 1, "http", "enable", "--constraint", "node.labels.nowhere==true"),
      /nothing is served/,
    );
    assert.match(await weft(lab, 1, "http", "status"), /no proxy runs, it does not meet the proxies' constraints/);
    await weft(lab, 1, "http", "enable", "--constraint", "");
    const states = () =>
      lab.ok(1, "service", "ps", "-f", "desired-state=running", "--format", "{{.CurrentState}}", "weft-http");
    assert.match(await states(), /^Running[^\n]*$/);
    const proxy = await lab.ok(1, "ps", "-q", "--filter", "name=weft-http");
    const program = bundledHaproxy() === undefined ? "/usr/sbin/haproxy" : "/haproxy/bin/haproxy";
    assert.equal(await lab.ok(1, "exec", proxy, "sh", "-c", "command -v haproxy"), program);
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    await createService(lab, "shop", ["--network", "front", ...labels("hosts=shop.example", "port=80")]);
    const { address } = lab.host(1);
    const ask = (port = 80) =>
      requestFrom(lab, `http://${address}:${port}/cgi-bin/who`, "shop.example", "-H", "X-Forwarded-For: 192.0.2.7");
    await eventually("the route is served", async () => (await ask()).endsWith(" 200"));

    const ranges = [...Array.from({ length: 200 }, (_, index) => `198.18.${index}.0/24`), `${address}/24`];
    await weft(lab, 1, "http", "enable", "--detach", "--trust", ranges.join());
    const answers: string[] = [];
    await eventually("only the new proxy runs", async () => {
      answers.push(await ask());
      const proxies = await lab.ok(1, "ps", "-q", "--filter", "name=weft-http");
      return answers.at(-1)?.includes("192.0.2.7") === true && !proxies.includes("\n");
    });
    assert.deepEqual(
      answers.filter((one) => !one.endsWith(" 200")),
      [],
    );

    // The gateway, the node, a virtual IP, a task, the proxy and `filler` take all six addresses.
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--subnet", "10.99.0.0/29", "full");
    await createService(lab, "blog", ["--network", "full", ...labels("hosts=blog.example", "port=80")]);
    const askBlog = () => requestFrom(lab, `http://${address}/`, "blog.example");
    await eventually("the second route is served", async () => (await askBlog()) === "blog 200");
    await lab.ok(1, "run", "-d", "--name", "filler", "--network", "full", "toolbox", "sleep", "3600");
    const earlier = await lab.ok(1, "ps", "-q", "--filter", "name=weft-http");
    await lab.ok(1, "service", "update", "-d", "--force", "weft-http");
    await eventually("the new proxy waits for an address", async () => {
      answers.push(await askBlog());
      return /the new proxy does not reach 10\.99\.0\./.test(await readFile(lab.host(1).logFile, "utf8"));
    });
    await lab.ok(1, "rm", "-f", "filler");
    await eventually("the earlier proxy is retired", async () => {
      answers.push(await askBlog());
      return !(await lab.ok(1, "ps", "-q", "--filter", "name=weft-http")).includes(earlier);
    });
    assert.deepEqual(
      answers.filter((one) => !one.endsWith(" 200")),
      [],
    );
    await lab.ok(1, "service", "rm", "blog");

    await assert.rejects(weft(lab, 1, "http", "enable", "--trust", "127.0.0.1"), /use --trust host/);
    await weft(lab, 1, "http", "enable", "--trust", "host");
    const fromTunnel = [
      "curl",
      "-s",
      "-H",
      "Host: shop.example",
      "-H",
      "X-Forwarded-For: 192.0.2.7",
      "127.0.0.1/cgi-bin/who",
    ];
    assert.match((await lab.inHost(1, ...fromTunnel)).stdout, /shop 192\.0\.2\.7, /);
    await eventually("a visitor is not believed", async () => !(await ask()).includes("192.0.2.7"));

    await weft(lab, 1, "http", "enable", "--proxy-protocol", "0.0.0.0/0");
    await eventually("a balancer must send the header", async () => (await ask()) === "000");
    assert.equal(await requestFrom(lab, `http://${address}/`, "shop.example", "--haproxy-protocol"), "shop 200");
    for (const network of ["host", "bridge"]) {
      const wget = ["wget", "-qO-", "--header", "Host: shop.example", `http://${address}/`];
      assert.equal(await lab.ok(1, "run", "--rm", "--network", network, "toolbox", ...wget), "shop");
    }

    await weft(lab, 1, "http", "enable", "--http", "8081", "--proxy-protocol", "");
    await eventually("the new port is served", async () => (await ask(8081)).endsWith(" 200"));

    const runtime = `${lab.lab.dataDirectory}/few-descriptors`;
    await writeFile(runtime, runtimeWithFewDescriptors, { mode: 0o755 });
    await restartWith(lab, 1, `--add-runtime=few=${runtime}`, "--default-runtime=few");
    const settings = () => lab.ok(1, "service", "inspect", "-f", "{{json .Spec.TaskTemplate}}", "weft-http");
    const before = await settings();
    const enable = (...args: readonly string[]) => weftOn(lab, 1, "http", "enable", ...args);
    const refused = await enable("--log", "all");
    assert.equal(refused.code, 1, refused.output);
    assert.match(
      refused.stderr,
      /HAProxy on host1 refuses to start with these settings: [^\n]*(maxconn|maxsock|FD limit).*keep their earlier/,
    );
    assert.equal(await settings(), before);
    await eventually("only the earlier proxy is left", async () => /^Running[^\n]*$/.test(await states()));
    assert.match(await ask(8081), / 200$/);
    const first = await enable("--cluster", "other", "--http", "81", "--https", "444");
    assert.match(first.stderr, /refuses to start .* stays disabled/);
    assert.equal(await lab.ok(1, "service", "ls", "-q", "-f", "name=weft-http-other"), "");
  });
});
