// Tests network policy on one host without a swarm.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { parse } from "yaml";
import { getsThrough } from "../../../support/gets-through.ts";
import { weft } from "../../../support/http-routing.ts";
import { command, eventually, restart, succeeds, withLab } from "../../../support/lab.ts";

const server = { image: "toolbox", command: ["httpd", "-f", "-h", "/etc"], stop_signal: "SIGKILL" };

test("network policy with compose", { timeout: 600_000 }, async (t) => {
  await withLab("wpolcomp", 1, async (lab) => {
    const base = `${lab.lab.runDirectory}/compose.yml`;
    const suggested = `${lab.lab.runDirectory}/rules.yml`;
    const compose = (...args: readonly string[]) =>
      command(["env", `DOCKER_HOST=unix://${lab.host(1).socket}`, "docker-compose", "-p", "shop", "-f", base, ...args]);
    const gets = async (from: string, to: string) => {
      const container = await lab.ok(1, "ps", "-q", "--filter", `label=com.docker.compose.service=${from}`);
      return await getsThrough("curl", lab.docker(1, "exec", container, "curl", "-sfm20", `http://${to}/hostname`));
    };

    await t.test("an audited network gives labels that lock the project down", async () => {
      const networks = { default: { labels: { "weft.policy": "audit" } } };
      await writeFile(
        base,
        JSON.stringify({ version: "3.8", services: { web: server, api: server, db: server }, networks }),
      );
      await succeeds("compose up", () => compose("up", "-d"));
      await eventually("web reaches api", () => gets("web", "api"));
      await eventually("api reaches db", () => gets("api", "db"));
      const { services } = await eventually("the calls are recorded", async () => {
        const text = await weft(lab, 1, "policy", "suggest", "shop");
        return text.includes("db:80") && parse(text);
      });
      assert.deepEqual(services.api, {
        labels: { "weft.allow.from": "web:80", "weft.allow.to": "db:80", "weft.policy": "enforce" },
      });

      await writeFile(suggested, JSON.stringify({ version: "3.8", services }));
      // docker-compose 1 cannot recreate containers with the API of Docker 25 and later.
      await succeeds("compose down", () => compose("down"));
      await succeeds("compose up", () => compose("-f", suggested, "up", "-d"));
      await eventually("web reaches api", () => gets("web", "api"));
      assert.deepEqual([await gets("api", "db"), await gets("web", "db")], [true, false]);
      assert.match(await weft(lab, 1, "policy", "check", "shop_api", "shop_db:80"), /: allowed/);
    });

    await t.test("the flow log outlasts a restart of weftd", async () => {
      await restart(lab, 1);
      assert.match(await weft(lab, 1, "flows", "--refused"), /shop.web.1 +shop.db.1 +80\/tcp +1 +refused/);
      assert.deepEqual([await gets("api", "db"), await gets("web", "db")], [true, false]);
    });

    await t.test("a kernel that cannot enforce rules starts no container with them", async () => {
      await restart(lab, 1, { environment: { WEFT_WITHOUT: "nft-bridge" } });
      const { stderr } = await lab.docker(1, "run", "--rm", "-l", "weft.allow.to=none", "toolbox", "true");
      assert.match(stderr, /cannot enforce network policy: .*CONFIG_NF_TABLES_BRIDGE/);
      await lab.ok(1, "run", "--rm", "toolbox", "true");
    });
  });
});
