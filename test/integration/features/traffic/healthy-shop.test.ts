// A healthy shop with health checks, scanners, rude clients, a server that always resets, releases and drains has no
// finding about its calls.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { searchOf } from "../../../../src/lib/base/testing-search.ts";
import type { CallsReport } from "../../../../src/server/api/mod.ts";
import { World } from "../../../failing-calls/world.ts";
import { appImage } from "../../../support/app-image.ts";
import { withLab } from "../../../support/lab.ts";

/** A case is a release and a drain. */
const { seed, count: cases } = searchOf({ sample: 1, round: 3 });
const visitsPerSecond = 9;
/** Failures must last this long for a finding, so the shop is left alone for as long before and after each case. */
const pauseMs = 45_000;
const measuringMs = 15_000;

test(`a healthy shop has no finding (seed ${seed})`, { timeout: 600_000 + cases * 180_000 }, async () => {
  await withLab("wcallwell", 3, async (lab) => {
    await using world = await World.open(lab);
    const check = [
      "--health-cmd",
      "curl -sf http://127.0.0.1/health",
      "--health-interval",
      "5s",
      "--health-timeout",
      "20s",
    ];
    const shop = await world.openShop([...check, "--update-order", "start-first"]);
    const [web, api, db] = [shop.service("web"), shop.service("api"), shop.service("db")];

    const scan = `for port in $(seq 70 90); do for name in ${web} ${api} ${db}; do nc -z -w 1 $name $port; done; done`;
    const scanner = ["--name", "scanner", "--network", shop.name, "--stop-signal", "SIGKILL"];
    await lab.ok(
      1,
      "service",
      "create",
      "--detach",
      ...scanner,
      appImage,
      "sh",
      "-c",
      `while :; do ${scan}; sleep 10; done`,
    );
    world.order({ kind: "pay", port: shop.payPort, resetShare: 0, alwaysResets: true });
    world.order({ kind: "scan", port: shop.port });
    world.order({ kind: "visit", port: shop.port, perSecond: visitsPerSecond, isRude: true });

    const release = (service: string) => lab.ok(1, "service", "update", "--quiet", "--force", service);
    const drain = async (node: string) => {
      await lab.ok(1, "node", "update", "--availability", "drain", node);
      await sleep(pauseMs / 2);
      await lab.ok(1, "node", "update", "--availability", "active", node);
    };
    const pick = (names: readonly string[], index: number) => names.at((seed - 1 + index) % names.length) ?? "";

    let isOver = false;
    const live = async () => {
      try {
        for (let index = 0; index < cases; index++) {
          await sleep(pauseMs);
          await release(pick([api, web, db], index));
          await drain(pick(["host2", "host3"], index));
        }
        await sleep(pauseMs - measuringMs);
        return await world.get<CallsReport>(`/weft/traffic/calls?durationMs=${measuringMs}`);
      } finally {
        isOver = true;
      }
    };
    const said = new Set<string>();
    const examine = async () => {
      do {
        await sleep(5000);
        for (const { what, evidence } of await world.findings()) said.add([what, ...evidence].join("; "));
      } while (!isOver);
    };
    const [{ calls }] = await Promise.all([live(), examine()]);
    assert.deepEqual([...said], []);

    const between = (from: string, to: string) =>
      calls.filter((call) => call.from.name === from && call.to.name === to);
    assert.ok(
      between(api, db).some(({ connections }) => connections > 0),
      "the shop has had traffic",
    );
    assert.ok(
      between(api, shop.payName).some(({ reset }) => reset > 0),
      "the payment server has reset",
    );
  });
});
