import assert from "node:assert/strict";
import { test } from "node:test";
import { inGroups, partOf } from "./element-groups.ts";
import type { KernelObject } from "./model.ts";
import { type Appliers, type NftStep, withoutGroups } from "./ops.ts";
import { Reconciler } from "./reconciler.ts";

const signal = new AbortController().signal;

function groupOf(...keys: readonly string[]): readonly KernelObject[] {
  const inSet = { family: "ip", table: "weft", set: "s" } as const;
  const objects = keys.map((key): KernelObject => ({ kind: "nft-element", ns: "host", element: { ...inSet, key } }));
  return inGroups("g", new Map([["all", partOf(objects)]]));
}

test("a group's former elements are removed after a change that failed before or after its commit", async () => {
  for (const failure of ["before", "after"]) {
    for (const last of [["b"], ["a"], ["c"], []]) {
      const inKernel = new Set<string>();
      let failing = "";
      const apply = (step: NftStep) => {
        if (failing === "before") throw new Error("refused");
        const { removeElements, ensureElements } = withoutGroups(step);
        for (const { key } of removeElements) inKernel.delete(key);
        for (const { key } of ensureElements) inKernel.add(key);
        if (failing === "after") throw new Error("refused");
      };
      const reconciler = new Reconciler({ "nft.apply": apply } as unknown as Appliers);

      await reconciler.reconcile("u", groupOf("a"), signal);
      failing = failure;
      await assert.rejects(reconciler.reconcile("u", groupOf("b"), signal), /refused/);
      failing = "";
      await reconciler.reconcile("u", groupOf(...last), signal);
      assert.deepEqual([...inKernel], last);
    }
  }
});
