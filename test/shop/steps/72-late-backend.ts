import assert from "node:assert/strict";
import { eventually } from "../../support/lab.ts";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "nginx starts while its backend has no task, and serves it when it is back",
  outage: "web has no task",
  async run(shop) {
    const docker = (...words: readonly string[]) => shop.lab.ok(shop.manager, ...words);
    const untilAllGet = (status: number) =>
      eventually(`visitors get ${status}`, async () =>
        (await shop.visitor.get("/")).every((one) => one.status === status),
      );
    const nginxTask = () => docker("service", "ps", "--quiet", "--filter=desired-state=running", "shop_nginx");
    await docker("service", "scale", "shop_web=0");
    await docker("service", "update", "--force", "shop_nginx");
    const started = await nginxTask();
    await untilAllGet(502);
    await docker("service", "scale", "--detach", "shop_web=1");
    await untilAllGet(200);
    assert.equal(await nginxTask(), started);
  },
};
