// A swarm mixes with the previous release. From older ones, one stops, installs and starts.
import "../../../support/etcd.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { namespacePath } from "../../../../src/clients/lab/model.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { buildDaemon, unpackRelease } from "../../../support/earlier-release.ts";
import { weftOn } from "../../../support/edge.ts";
import { createService, labels, requestFrom, weft } from "../../../support/http-routing.ts";
import { eventually, restart, type TestLab, withLab } from "../../../support/lab.ts";
import { votersOf } from "../../../support/managers.ts";
import { underLightLoad } from "../../../support/requests.ts";

/** The lab's usual data roots are copies of one that this release has written. */
const emptyRoots = { prepare: async () => {} };
const upgrade = (lab: TestLab, host: number) => restart(lab, host, { environment: { WEFTD_PROGRAM: "" } });
const tasksOf = (lab: TestLab, service: string) =>
  lab.ok(1, "service", "ps", "--format={{.ID}} {{.DesiredState}}", service);

function untilStatus(lab: TestLab, host: number, pattern: RegExp) {
  const words = ["node", "inspect", "-f", "{{.Status.State}} {{.Status.Message}}", lab.host(host).hostname];
  return eventually(`host${host} is ${pattern}`, async () => pattern.test((await lab.docker(1, ...words)).stdout));
}

async function untilServed(lab: TestLab, urls: readonly string[], host: string): Promise<void> {
  for (const url of urls) {
    await eventually(`${url} is served`, async () => (await requestFrom(lab, url, host)).endsWith(" 200"));
  }
}

test("a rolling upgrade from 0.9.0 fails no request and replaces no task", { timeout: 900_000 }, async (t) => {
  using tree = await unpackRelease("3c597170b");
  process.env["WEFTD_PROGRAM"] = await buildDaemon(tree);

  const body = async (lab: TestLab) => {
    await formSwarm(lab);
    for (const host of [2, 3]) await lab.ok(1, "node", "promote", lab.host(host).hostname);
    await eventually("three managers vote", async () => (await votersOf(lab.host(1))) === 3);
    await weft(lab, 1, "http", "enable");
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    const route = [...labels("default_backend=true", "port=80"), "--label=weft.allow.clients=private"];
    await createService(lab, "shop", ["--network=front", "--mode=global", "--publish=8080:80", ...route]);
    const proxies = lab.hosts.map(({ address }) => `http://${address}/`);
    const urls = [...proxies, ...lab.hosts.map(({ address }) => `http://${address}:8080/`)];
    await untilServed(lab, urls, "shop");
    const before = await tasksOf(lab, "shop");

    const upgradeAll = async (more: (count: number) => Promise<unknown>) => {
      // The first is upgraded under a leader of 0.9.0, and the second is that leader.
      for (const number of [2, 1, 3]) {
        await upgrade(lab, number);
        for (const host of lab.hosts) await untilStatus(lab, host.number, /^ready/);
        // A new route must reach the proxies of both releases.
        const name = `after${number}`;
        await createService(lab, name, ["--network=front", ...labels(`hosts=${name}.example`, "port=80")]);
        for (const url of proxies) {
          await eventually(
            `${name} is served`,
            async () => (await requestFrom(lab, url, `${name}.example`)) === `${name} 200`,
          );
        }
        await more(5 * urls.length);
      }
    };
    const { answered, failures } = await underLightLoad(namespacePath(lab.lab.switchNamespace), urls, upgradeAll);

    t.diagnostic(`${answered} requests were answered, and ${failures.length} failed`);
    assert.deepEqual(failures, []);
    assert.equal(await tasksOf(lab, "shop"), before);
  };
  await withLab("wrolling", 3, body, emptyRoots);
});

test("a node of 0.8.0 is refused until it is upgraded", { timeout: 900_000 }, async (t) => {
  using tree = await unpackRelease("65f3210c");
  process.env["WEFTD_PROGRAM"] = await buildDaemon(tree);

  const body = async (lab: TestLab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    const join = ["swarm", "join", "--token", token, `${lab.host(1).address}:2377`];
    await lab.ok(2, ...join);

    await t.test("an upgraded worker names an older leader", async () => {
      const error = () => lab.ok(4, "info", "-f", "{{.Swarm.Error}}");
      await lab.ok(4, ...join);
      await upgrade(lab, 4);
      await eventually("it says so", async () =>
        /leader behind \S+ runs a Weft older than 0\.9\.0/.test(await error()),
      );
      await upgrade(lab, 1);
      await eventually("the leader is upgraded", async () => (await error()) === "");
      assert.equal(await lab.ok(1, "info", "-f", "{{.Swarm.Error}}"), "");
    });

    await t.test("the doctor names a member, and says what to do", async () => {
      await untilStatus(lab, 2, /^down node host2 runs Weft 0\.8\.0/);
      const { stdout } = await weftOn(lab, 1, "doctor");
      assert.match(
        stdout.replace(/\s+/g, " "),
        /host2 runs Weft 0\.8\.0, and this swarm needs 0\.9\.0 or later: run 'weft down'/,
      );
    });

    await t.test("a host cannot join, and leaves no record", async () => {
      const { code, output } = await lab.docker(3, ...join);
      assert.notEqual(code, 0);
      assert.ok(output.includes(`node ${lab.host(3).address} runs a Weft older than 0.9.0`), output);
      assert.equal((await lab.ok(1, "node", "ls", "-q")).split("\n").length, 3);
    });

    await t.test("the member returns when it is upgraded", async () => {
      await upgrade(lab, 2);
      await untilStatus(lab, 2, /^ready\s*$/);
    });
  };
  await withLab("wtooold", 4, body, emptyRoots);
});
