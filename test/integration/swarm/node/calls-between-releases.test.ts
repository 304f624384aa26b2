// Everything for which a manager calls nodes, in swarms where some hosts run release 0.2.0.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { upgradeAtDaemon } from "../../../../src/clients/cli/daemon.ts";
import { openWeft } from "../../../../src/clients/cli/weft-api.ts";
import { pathOf } from "../../../../src/server/api/contract/mod.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { must } from "../../../support/doctor.ts";
import { assertRefused, taskNamespace, webService, weftOk, weftOn } from "../../../support/edge.ts";
import "../../../support/etcd.ts";
import { buildDaemon, unpackRelease } from "../../../support/earlier-release.ts";
import { eventually, restart, succeeds, type TestLab, withLab } from "../../../support/lab.ts";

const release = "23c88544";

test("the leader runs 0.2.0", { timeout: 900_000 }, async (t) => {
  await withOldSwarm("callsold", async (lab) => {
    for (const host of [2, 3]) await upgrade(lab, host);
    await t.test("it calls nodes of this release", (one) => useCalls(lab, 1, one));
    await t.test("a manager of this release calls through it", (one) => useCalls(lab, 2, one));
    await t.test("weft exec says that it is too old", async () => {
      await assertRefused(weftOn(lab, 1, "exec", "web", "true"), /is an older version/);
      await assertRefused(weftOn(lab, 2, "exec", "web", "true"), /the leading manager's version of Weft/);
    });
    assert.deepEqual(await leaderOf(lab), ["host1"]);
  });
});

test("the leader runs this release", { timeout: 900_000 }, async (t) => {
  await withOldSwarm("callsnew", async (lab) => {
    await upgrade(lab, 1);
    await t.test("it calls nodes of 0.2.0", (one) => useCalls(lab, 1, one));
    await t.test("weft exec and weft ps name a node of 0.2.0", async () => {
      await assertRefused(weftOn(lab, 1, "exec", "web", "true"), /on node host3: .* an earlier release of Weft/);
      assert.match((await weftOn(lab, 1, "ps")).stderr, /no statistics from host3: .* an earlier release of Weft/);
    });
    await t.test("a manager of 0.2.0 calls a worker of this release through it", async (one) => {
      await upgrade(lab, 3);
      await useCalls(lab, 2, one);
    });
    await t.test("it calls a worker of this release that only reaches the manager of 0.2.0", async (one) => {
      const rule = `ip daddr ${lab.host(1).address} tcp dport 2377 reject with tcp reset`;
      await must(lab.inHost(3, "nft", `table ip cut { chain out { type filter hook output priority 0; ${rule}; }; }`));
      await upgrade(lab, 3);
      await useCalls(lab, 1, one, { isDirect: false });
    });
    assert.deepEqual(await leaderOf(lab), ["host1"]);
  });
});

/** Hosts 1 and 2 are managers. `client` runs on host 2, and `web` on host 3. */
async function withOldSwarm(name: string, body: (lab: TestLab) => Promise<void>): Promise<void> {
  using tree = await unpackRelease(release);
  process.env["WEFTD_PROGRAM"] = await buildDaemon(tree);
  const prepared = async (lab: TestLab) => {
    await formSwarm(lab);
    await lab.ok(1, "node", "promote", "host2");
    await eventually("host 2 is a manager", async () => (await lab.docker(2, "node", "ls")).code === 0);
    await weftOk(lab, "underlay", "enable");
    await lab.ok(1, "network", "create", "-d", "overlay", "net");
    const on = (host: number) => ["--network", "net", "--constraint", `node.hostname==host${host}`];
    await lab.ok(1, ...webService("client", ...on(2)));
    await lab.ok(1, ...webService("web", ...on(3), "--label", "weft.allow.from=client"));
    await Promise.all([taskNamespace(lab, 2, "client"), taskNamespace(lab, 3, "web")]);
    await body(lab);
  };
  // The lab's usual data roots are copies of one that this release has written.
  await withLab(name, 3, prepared, { prepare: async () => {} });
}

function upgrade(lab: TestLab, host: number): Promise<void> {
  return restart(lab, host, { environment: { WEFTD_PROGRAM: "" } });
}

async function leaderOf(lab: TestLab): Promise<readonly string[]> {
  return (await lab.ok(1, "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")).match(/\S+(?= Leader)/g) ?? [];
}

/** @param isDirect whether host 3 reaches this manager, which `weft forward` needs. */
async function useCalls(lab: TestLab, manager: number, { signal }: TestContext, { isDirect = true } = {}) {
  const environment = { DOCKER_HOST: `unix://${lab.host(manager).socket}` };
  const weft = (...words: readonly string[]) => succeeds(words.join(" "), () => weftOn(lab, manager, ...words));
  const containerOn = (host: number) => lab.ok(host, "ps", "--format", "{{.Names}}");
  const [client, web] = [await containerOn(2), await containerOn(3)];
  const fetchPage = () => lab.docker(2, "exec", client, "curl", "-sf", "-m", "5", "http://web");
  await eventually("the client gets a page", async () => (await fetchPage()).code === 0);

  await eventually("all nodes confirm the rules", async () => {
    const response = await openWeft("GET /weft/policy/status", { environment }, signal).catch(() => undefined);
    return JSON.stringify(await response?.json())?.match(/"enforcing"/g)?.length === 3;
  });
  const check = await openWeft(
    "GET /weft/policy/check",
    { environment, query: { from: client, to: web, port: "80" } },
    signal,
  );
  assert.equal((await check.json()).verdict, "allowed");

  const path = await openWeft("GET /weft/doctor/path", { environment, query: { from: client, to: web } }, signal);
  const report = await path.json();
  assert.deepEqual([report.to.node, report.untried, report.findings], ["host3", null, []]);
  // Release 0.2.0 adds the task's id to its name.
  assert.match(JSON.stringify(report.checks), /"web\.1(\.\w+)? is \d/);

  const { nodes } = await (await openWeft("GET /weft/underlay", { environment }, signal)).json();
  assert.deepEqual(
    nodes.map(({ tunnels, unknown }) => unknown || tunnels?.peers.length),
    [2, 2, 2],
  );

  await eventually("the flow log has the client's connection", async () => {
    const found = await weftOn(lab, manager, "flows", "web");
    assert.equal(found.stderr, "");
    return /client +web/.test(found.stdout);
  });

  const worker = await lab.ok(3, "info", "-f", "{{.Swarm.NodeID}}");
  for await (const { nodeId, rows } of (await openWeft("GET /weft/traffic", { environment }, signal)).lines()) {
    if (nodeId === worker && rows.some(({ sent }) => sent > 0)) break;
    await fetchPage();
  }

  const missing = openWeft("GET /weft/forward", { environment, query: { target: "nothing" } }, signal);
  await assert.rejects(missing, /no service or running container nothing in this swarm$/);
  if (!isDirect) return;
  const socket = await upgradeAtDaemon(
    pathOf("POST /weft/forward", { query: { target: "web", port: 80 } }),
    environment,
    signal,
  );
  socket.write("GET / HTTP/1.0\r\n\r\n");
  assert.match(await text(socket), /host3\n$/);

  await weft("peer", "add", "alice", "--network", "net", "--via", "host3");
  assert.match(await weft("peer", "ls"), /alice +net +host3/);
  await weft("peer", "rm", "alice");
}
