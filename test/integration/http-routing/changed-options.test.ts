import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../support/app-image.ts";
import { createService, labels, requestFrom, weft } from "../../support/http-routing.ts";
import { eventually, withLab } from "../../support/lab.ts";

test("the only proxy serves while its options change", {
  skip: process.getuid?.() === 0 ? false : "needs root",
}, async () => {
  await withLab("whttpopt", 1, async (lab) => {
    await formSwarm(lab);
    await weft(lab, 1, "http", "enable");
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    await createService(lab, "shop", ["--network", "front", ...labels("hosts=shop.example", "port=80")]);
    const { address } = lab.host(1);
    const ask = (port = 80) =>
      requestFrom(lab, `http://${address}:${port}/cgi-bin/who`, "shop.example", "-H", "X-Forwarded-For: 192.0.2.7");
    await eventually("the route is served", async () => (await ask()).endsWith(" 200"));

    const ranges = [...Array.from({ length: 200 }, (_, index) => `198.18.${index}.0/24`), `${address}/24`];
    await weft(lab, 1, "http", "enable", "--trust", ranges.join());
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

    await weft(lab, 1, "http", "enable", "--http", "8081");
    await eventually("the new port is served", async () => (await ask(8081)).endsWith(" 200"));
  });
});
