import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import type { ContainerRecord, HealthSpec } from "../../../core/engine/mod.ts";
import { KernelError } from "../../../core/kernel/mod.ts";
import { systemClock } from "../../../lib/base/clock.ts";
import { type DescribeOptions, describeHost } from "./describe.ts";

const host = {
  node: "host1",
  dataRoot: "/nowhere",
  clock: systemClock,
  kernel: { links: () => [] },
  networks: { list: async () => [], sandbox: () => undefined },
  gossip: () => undefined,
  dataPath: () => undefined,
  swarm: { underlay: { here: () => undefined } },
};

test("a container whose health check is switched off has none", async () => {
  const healthOf = async (healthcheck: Partial<HealthSpec> | undefined) => {
    const spec = { labels: {}, exposedPorts: [], ...(healthcheck && { healthcheck }) };
    const record = { id: "c1", name: "web", state: { kind: "created" }, spec } as unknown as ContainerRecord;
    const options = { ...host, containers: { list: () => [record] } };
    return (await describeHost(options as unknown as DescribeOptions, "web")).container?.health;
  };
  assert.equal(await healthOf({ test: ["NONE"] }), "none");
  assert.equal(await healthOf({ test: [] }), "none");
  assert.equal(await healthOf(undefined), "none");
  assert.equal(await healthOf({ test: ["CMD", "true"] }), "starting");
});

test("a container whose namespace has just gone does not run", async () => {
  const state = { kind: "running", pid: process.pid };
  const record = { id: "c1", name: "web", sandboxId: "s1", state, spec: { labels: {}, exposedPorts: [] } };
  const endpoint = { networkName: "net", ipv4: { address: "10.0.1.5" }, request: {} };
  const links = (ns: unknown) => {
    if (ns === "host") return [];
    throw new KernelError("open network namespace", constants.errno.ENOENT, "there is no network namespace");
  };
  const options = {
    ...host,
    kernel: { links },
    containers: { list: () => [record] },
    networks: { ...host.networks, sandbox: () => ({ netnsPath: "/nowhere", endpoints: [endpoint] }) },
  };

  const { container } = await describeHost(options as unknown as DescribeOptions, "web");
  assert.deepEqual([container?.isRunning, container?.endpoints], [false, []]);
});
