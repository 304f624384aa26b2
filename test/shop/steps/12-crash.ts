import assert from "node:assert/strict";
import { addCrash } from "../mistakes.ts";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "a release that crashes after eight seconds gets no request, and is rolled back",
  async run(shop) {
    const workerImage = () =>
      shop.lab.ok(
        shop.manager,
        "service",
        "inspect",
        "-f",
        "{{.Spec.TaskTemplate.ContainerSpec.Image}}",
        "shop_worker",
      );
    const before = await workerImage();
    const revert = await addCrash(shop.checkout);
    await shop.deployFails(/No module named 'payments'.*it was rolled back/s);
    assert.equal(await workerImage(), before);
    await revert();
  },
};
