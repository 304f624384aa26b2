import assert from "node:assert/strict";
import { test } from "node:test";
import type { ContainerRecord } from "../../core/engine/mod.ts";
import { NetworkConnector } from "./network-connector.ts";

/** Asks for each of 100 networks once, as a new proxy does. */
async function connectHundred(full?: string) {
  const endpoints: { readonly network: string }[] = [];
  let changes = 0;
  const connectAll = async (_id: string, networks: readonly string[]) => {
    changes++;
    if (networks.some((network) => network === full)) throw new Error("no address is free");
    endpoints.push(...networks.map((network) => ({ network })));
  };
  const find = () => ({ spec: { endpoints } }) as unknown as ContainerRecord;
  const connector = new NetworkConnector({ find, connectAll }, "c");
  const wanted = new Set(Array.from({ length: 100 }, (_, index) => `n${index}`));
  const refused: string[] = [];
  for (const id of wanted)
    await connector.ensure(id, wanted, new AbortController().signal).catch(() => refused.push(id));
  return { endpoints: endpoints.length, changes, refused };
}

test("a hundred networks take few changes of the container", async () => {
  assert.deepEqual(await connectHundred(), { endpoints: 100, changes: 8, refused: [] });
});

test("the task's own networks, the default bridge and the operator's are not connected for routes", () => {
  const endpoints = [
    { network: "ingress-id", task: {} },
    { network: "bridge" },
    { network: "debugging", isByName: true },
    { network: "debugging-id" },
    { network: "site-id", isAutomatic: true },
  ];
  const find = () => ({ spec: { endpoints } }) as unknown as ContainerRecord;
  const connector = new NetworkConnector({ find, connectAll: async () => {} }, "c");
  assert.deepEqual([...connector.connectedForRoutes()], ["site-id"]);
});

test("a full network keeps the proxy from no other, and spoils only one batch", async () => {
  assert.deepEqual(await connectHundred("n20"), { endpoints: 99, changes: 30, refused: ["n20"] });
  assert.deepEqual(await connectHundred("n0"), { endpoints: 99, changes: 9, refused: ["n0"] });
});
