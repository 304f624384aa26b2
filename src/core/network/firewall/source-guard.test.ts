import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLog } from "../../../lib/base/log.ts";
import type { KernelObject } from "../../kernel/mod.ts";
import { testEndpoint, testNetwork, testRequest } from "../testing/records.ts";
import { checksOf, SourceGuard } from "./source-guard.ts";

test("a container that has run since 0.9.0 keeps what its network's option said, and the next start is guarded", () => {
  const networks = [{}, { "weft.source-guard": "true" }, { "weft.source-guard": "false" }];
  const guardedWith = (endpoint: { readonly beganGuarded?: true }) =>
    networks.map((options) => checksOf({ options }, endpoint));
  assert.deepEqual(guardedWith({}), ["none", "strict", "none"]);
  assert.deepEqual(guardedWith({ beganGuarded: true }), ["usual", "strict", "none"]);
});

/** The addresses that each port of a container on three networks may send from. */
async function allowedAddresses({ hasAutomatic }: { readonly hasAutomatic: boolean }): Promise<readonly string[]> {
  const networks = [1, 2, 3].map((number) => testNetwork(`net${number}`, {}, `10.${number}.0.0/16`));
  const endpoints = networks.map((network, at) => {
    const request = testRequest(network.id, hasAutomatic && at > 0 ? { isAutomatic: true } : {});
    return testEndpoint(network, `10.${at + 1}.0.2`, { id: `endpoint${at}`, request });
  });
  const allowed: string[] = [];
  const reconcile = async (_unit: string, objects: readonly KernelObject[]) => {
    const elements = JSON.stringify(objects.filter(({ kind }) => kind !== "nft-table"));
    const addresses = new Set(elements.match(/10\.\d\.0\.2/g));
    if (addresses.size > 0) allowed.push([...addresses].sort((a, b) => a.localeCompare(b)).join());
  };
  const guard = new SourceGuard({
    kernel: { reconcile, tableError: () => undefined },
    catalogue: { network: (id) => networks.find((one) => one.id === id), endpointsOf: () => endpoints },
    liveSandboxes: new Map(),
    log: silentLog,
  });
  for (const endpoint of endpoints) {
    await guard.ensure(endpoint, { ns: "host", port: endpoint.id, checks: "usual" }, new AbortController().signal);
  }
  return allowed;
}

test("a port passes the container's other addresses, but none on the networks of a proxy's routes", async () => {
  assert.deepEqual(await allowedAddresses({ hasAutomatic: false }), Array(3).fill("10.1.0.2,10.2.0.2,10.3.0.2"));
  assert.deepEqual(await allowedAddresses({ hasAutomatic: true }), ["10.1.0.2", "10.2.0.2", "10.3.0.2"]);
});
