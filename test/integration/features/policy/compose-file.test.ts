// Rules get into a compose file, and go only by a value that says so.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { openPlugins } from "../../../support/buildx.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { weft } from "../../../support/http-routing.ts";
import { eventually, restart, withLab } from "../../../support/lab.ts";

const composeFile = `x-server: &server
  image: toolbox
  command: [httpd, -f, -h, /etc]
  stop_signal: SIGKILL
  labels: [weft.policy=audit]
services:
  web: *server
  db: *server
`;

test("a compose project is locked down by its file", { timeout: 600_000 }, async () => {
  await using plugins = await openPlugins();
  await withLab("wpolfile", 1, async (lab) => {
    const file = `${lab.lab.runDirectory}/compose.yml`;
    const compose = (...args: readonly string[]) =>
      lab.docker(1, "--config", plugins.path, "compose", "-p", "shop", "-f", file, ...args);
    const gets = (from: string, to: string) =>
      getsThrough("curl", lab.docker(1, "exec", `shop-${from}-1`, "curl", "-sfm20", `http://${to}/hostname`));
    await writeFile(file, composeFile);
    assert.equal((await compose("up", "-d")).code, 0);
    await eventually(
      "the call is recorded",
      async () => (await gets("web", "db")) && /web:80.*db:80/s.test(await weft(lab, 1, "policy", "suggest", "shop")),
    );

    await weft(lab, 1, "policy", "suggest", "shop", "--write", file);
    assert.doesNotMatch((await compose("up", "-d")).output, /policy|weft\.allow/);
    await eventually("web reaches db", () => gets("web", "db"));
    assert.equal(await gets("db", "web"), false);
    assert.match(await weft(lab, 1, "policy", "ls"), /shop_db +enforced +\d +from: web:80/);
    await lab.ok(1, "create", "--name=job", "--network=shop_default", "--network-alias=migrate", "toolbox", "true");
    const { stderr } = await lab.docker(1, "create", "-l", "weft.allow.from=job,migrate", "toolbox", "true");
    assert.match(stderr, /^.*"migrate" is a network alias.*did you mean job\?\s*$/);

    const lockedFile = await readFile(file, "utf8");
    const isRefused = async (...args: readonly string[]) => {
      const { code, output } = await compose(...args);
      assert.match(output, /service db of the project shop is protected.*weft\.allow\.from=any/);
      assert.notEqual(code, 0);
    };
    const withLabels = (labels: string) => writeFile(file, composeFile.replace("weft.policy=audit", labels));
    await withLabels("");
    await isRefused("up", "-d", "db");
    assert.equal(await gets("web", "db"), true, "the former container goes on");
    await isRefused("run", "--rm", "db", "true");
    await compose("stop");
    await isRefused("up", "-d", "db");
    await compose("down");
    await restart(lab, 1);
    await isRefused("up", "-d", "db");

    await writeFile(file, lockedFile);
    assert.equal((await compose("up", "-d")).code, 0);
    await withLabels("weft.allow.from=any, weft.allow.to=any");
    assert.match((await compose("up", "-d")).output, /opens shop_db to all callers/);
    assert.match(
      await lab.ok(1, "events", "--since=1h", `--until=${new Date().toISOString()}`, "--filter=label=policy.opened"),
      /shop-db-1/,
    );
    await withLabels("");
    await compose("down");
    assert.equal((await compose("up", "-d")).code, 0);
  });
});
