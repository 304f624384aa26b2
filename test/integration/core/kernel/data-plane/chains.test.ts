// Compares the chains that docs/protocols/chains.md lists as "always" with what nft finds, and counts those that
// an open connection meets.
import assert from "node:assert/strict";
import { globSync, readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { namespacePath } from "../../../../../src/clients/lab/model.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { inNamespace, lan, taskNamespace, webService, weftOk } from "../../../../support/edge.ts";
import { eventually, succeeds, type TestLab, withLab } from "../../../../support/lab.ts";
import { type Passage, tracePackets } from "../../../../support/rule-trace.ts";

const page = readFileSync(new URL("../../../../../docs/protocols/chains.md", import.meta.url), "utf8");

/** The hook, priority, table and name of each such chain below the heading. */
function documented(heading: string): ReadonlySet<string> {
  const section = page.split("\n## ").find((text) => text.startsWith(heading)) ?? "";
  const rows = [...section.matchAll(/^\| (\w+) \| (-?\d+)[^|]*\| `(.+)` \| always \|/gm)];
  assert.notEqual(rows.length, 0, heading);
  return new Set(rows.map((row) => row.slice(1).join(" ")));
}

async function chainsIn(path: string): Promise<ReadonlySet<string>> {
  const json = await succeeds("nft", () => inNamespace(path, "nft", "--json", "list chains"));
  const { nftables } = JSON.parse(json) as {
    nftables: { chain?: Record<"hook" | "prio" | "table" | "name", unknown> }[];
  };
  return new Set(
    nftables.flatMap(({ chain }) => (chain ? `${chain.hook} ${chain.prio} ${chain.table} ${chain.name}` : [])),
  );
}

/** Only the last request and its response are this large. The small ones fill the cache of verdicts, on another connection. */
const tracedPackets = ["tcp dport 8000", "tcp sport 8000", "udp dport 4789"].map((to) => `meta length 700-900 ${to}`);

const requestsTo = (address: string) => `
  const send = (sizes) => {
    const socket = net.connect({ host: "${address}", port: 8000, noDelay: true });
    const next = () => (sizes.length === 0 ? socket.end() : socket.write("x".repeat(sizes.shift())));
    return socket.on("connect", next).on("data", next);
  };
  send(Array(200).fill(1)).on("finish", () => send([700]));`;

function untilEchoes(from: string, address: string): Promise<unknown> {
  const client = ["timeout", "5", process.execPath, "--eval", requestsTo(address)];
  return eventually(`${address} echoes`, async () => (await inNamespace(from, ...client)).code === 0);
}

/** The passages of one request and its response on an open connection, in all namespaces of the hosts. */
function traceRequest(lab: TestLab, from: string, address: string): Promise<readonly Passage[]> {
  const namespaces = lab.hosts.flatMap(({ namespace, execRoot }) => [
    namespacePath(namespace),
    ...globSync(`${execRoot}/netns/*`),
  ]);
  const send = () => succeeds("the client", () => inNamespace(from, process.execPath, "--eval", requestsTo(address)));
  return tracePackets(namespaces, { matches: tracedPackets, send });
}

/** A cached verdict expires after a second, which may be just before the traced request. */
function traceCachedRequest(lab: TestLab, from: string, address: string): Promise<readonly Passage[]> {
  return eventually("all tables have cached the verdict", async () => {
    const traced = await traceRequest(lab, from, address);
    const isCached = traced.every(({ rules }) => !rules.includes("goto original4"));
    return isCached && traced;
  });
}

function assertAtMost(passages: readonly Passage[], limit: { readonly hooks: number; readonly rules: number }): void {
  const listing = passages.map(({ hook, rules }) => [hook, ...rules].join("\n  ")).join("\n");
  const ruleCount = passages.flatMap(({ rules }) => rules).length;
  assert.ok(passages.length <= limit.hooks, `${passages.length} hooks:\n${listing}`);
  assert.ok(ruleCount <= limit.rules, `${ruleCount} rules:\n${listing}`);
}

function countOf(passages: readonly Passage[], hook: string): number {
  return passages.filter((passage) => passage.hook === hook).length;
}

test("the chains that always exist", async (t) => {
  await withLab("wchains", 2, async (lab) => {
    const { namespace, address, execRoot } = lab.host(1);
    const untilSandboxHas = (heading: string) =>
      eventually(`a sandbox has the chains of "${heading}"`, async () => {
        const all = await Promise.all(
          readdirSync(`${execRoot}/netns`).map((name) => chainsIn(`${execRoot}/netns/${name}`)),
        );
        return all.some((chains) => chains.isSupersetOf(documented(heading)));
      });

    await t.test("on a host without containers", async () => {
      assert.deepEqual([...documented("The host").difference(await chainsIn(namespacePath(namespace)))], []);
    });

    await t.test("in the mesh's sandbox, without published ports", async () => {
      await formSwarm(lab);
      await untilSandboxHas("The mesh's sandbox");
    });

    // docs/decisions/network.md has these numbers.
    await t.test("few of them see a request on an open connection", async (t) => {
      await lab.ok(1, "network", "create", "-d", "overlay", "-o", "weft.direct=false", "front");
      const echo = ["nc", "-ll", "-p", "8000", "-e", "cat"];
      const start = async (name: string, host: number, ...options: readonly string[]) => {
        const usual = ["--quiet", "--detach", "--no-resolve-image", "--constraint", `node.hostname==host${host}`];
        await lab.ok(1, "service", "create", "--name", name, ...usual, ...options, "toolbox", ...echo);
        return await taskNamespace(lab, host, name);
      };
      await start("db", 2, "--network=front", "--label=weft.allow.from=api:8000");
      await start("site", 2, "--network=front", "--publish=8000:8000");
      const api = await start("api", 1, "--network=front", "--label=weft.allow.to=db:8000");
      const virtualIp = await lab.ok(1, "service", "inspect", "-f", "{{(index .Endpoint.VirtualIPs 0).Addr}}", "db");
      const db = virtualIp.replace(/\/.*/, "");

      await t.test("under a policy at both ends", async () => {
        await untilEchoes(api, db);
        const passages = await traceCachedRequest(lab, api, db);
        assert.equal(countOf(passages, "inet weft-policy forward"), 4);
        assertAtMost(passages, { hooks: 48, rules: 88 });
      });

      await t.test(
        "and the hosts have no routing rule, with which Linux would route each packet more slowly",
        async () => {
          for (const family of ["-4", "-6"]) {
            const rules = await succeeds("ip rule", () => lab.inHost(2, "ip", family, "rule"));
            assert.doesNotMatch(rules, /lookup (?!local|main|default)/);
          }
        },
      );

      await t.test("through the mesh, to a task on another node", async () => {
        await untilEchoes(lan(lab), address);
        const passages = await traceRequest(lab, lan(lab), address);
        assert.equal(countOf(passages, "ip filter FORWARD"), 2);
        assert.equal(countOf(passages, "ip weft-mesh input"), 1);
        assertAtMost(passages, { hooks: 61, rules: 117 });
      });

      await t.test("under a policy on a bridge", async () => {
        await lab.ok(1, "network", "create", "local");
        const run = (name: string, label: string) =>
          lab.ok(1, "run", "--detach", "--network=local", `--name=${name}`, `--label=${label}`, "toolbox", ...echo);
        await run("cache", "weft.allow.from=app:8000");
        await run("app", "weft.allow.to=cache:8000");
        const app = await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", "app");
        const cache = await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.Networks.local.IPAddress}}", "cache");

        await untilEchoes(app, cache);
        const passages = await traceCachedRequest(lab, app, cache);
        assert.equal(countOf(passages, "inet weft-policy forward"), 2);
        assert.equal(countOf(passages, "inet weft-policy-copy forward"), 2);
      });
    });

    await t.test("in an egress gateway and a peer's sandbox", async () => {
      await lab.ok(1, "network", "create", "-d", "overlay", "back");
      await lab.ok(1, ...webService("web", "--network", "back", "--label", `weft.egress=${address}`));
      await untilSandboxHas("An egress gateway");
      await weftOk(lab, "peer", "add", "laptop", "--network", "back");
      await untilSandboxHas("A WireGuard peer's sandbox");
    });
  });
});
