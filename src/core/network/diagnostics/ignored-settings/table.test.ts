// Walks the tables: a setting changes what the host does with each driver that it is declared for, and is named in a
// warning with each other driver.
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineError } from "../../../../lib/base/errors.ts";
import { parseCidr, parseIp } from "../../../../lib/base/ip.ts";
import { type KernelObject, openFakeKernel } from "../../../kernel/mod.ts";
import { bridgeOptionKeys } from "../../drivers/bridge/options.ts";
import { overlayOptionKeys } from "../../drivers/overlay/options.ts";
import type { NetworkSpec, Scope } from "../../model/model.ts";
import { withNetworks } from "../../testing/module.ts";
import { testRequest, testSpec } from "../../testing/records.ts";
import { ignoredSettings } from "./mod.ts";
import { type DeclaredDriver, declaredDrivers, type Exception } from "./model.ts";
import { endpointOptions, networkFlags, networkOptions } from "./table.ts";

const signal = new AbortController().signal;
const four = { subnet: parseCidr("192.168.7.0/24"), auxiliary: {} };
const six = { subnet: parseCidr("fd00:7::/64"), auxiliary: {} };
const ipamOf = (...pools: NetworkSpec["ipam"]["pools"]) => ({ driver: "default", options: {}, pools });
const scopeOf = (driver: string): Scope => (driver === "overlay" ? "swarm" : "local");

function warningsOf(change: Partial<NetworkSpec>, scope = scopeOf(change.driver ?? "bridge")): readonly string[] {
  return ignoredSettings({ spec: testSpec("n", change), scope }).map(({ text }) => text);
}

/** The kernel's objects for a network, and for a container with a published port. */
async function outcomeOf(change: Partial<NetworkSpec>, driverOptions: Record<string, string> = {}): Promise<string> {
  const kernel = openFakeKernel();
  kernel.addForeignLink("host", "eth0");
  kernel.addForeignLink("host", "eth1");
  const units = new Map<string, readonly KernelObject[]>();
  const reconcile = kernel.reconcile.bind(kernel);
  kernel.reconcile = (unit, desired, until) => {
    units.set(unit, desired);
    return reconcile(unit, desired, until);
  };

  let outcome = "";
  await withNetworks(
    async ({ module, request }) => {
      await module.networks.create(testSpec("n", change), signal);
      const publish = [
        {
          protocol: "tcp",
          containerPort: 80,
          hostAddress: undefined,
          hostPortFirst: 8080,
          hostPortLast: 8080,
        } as const,
      ];
      const endpoints = [testRequest("n", { driverOptions })];
      await module.containers.openSandbox(request("c", "n", { publish, endpoints }), signal);
      outcome = JSON.stringify([...units]).replace(/weft-fake-networks-\w+/g, "");
    },
    { kernel, hasIpv6: true, config: { userlandProxy: false } },
  );
  return outcome;
}

function plainSpec(driver: DeclaredDriver): Partial<NetworkSpec> {
  const options = driver === "bridge" ? {} : { parent: "eth1" };
  return { driver, options, enableIpv6: true, ipam: ipamOf(four, six) };
}

/** These act over time, or in the place of a flag. The files that read them have their own tests. */
const withoutKernelObjects = [
  "com.docker.network.advertise_addr_nmsgs",
  "com.docker.network.advertise_addr_ms",
  "com.docker.network.enable_ipv4",
  "com.docker.network.enable_ipv6",
];

for (const driver of ["bridge", "macvlan", "ipvlan"] as const) {
  test(`on a ${driver} network, exactly the options without a warning change the kernel`, async () => {
    const plain = plainSpec(driver);
    const usual = await outcomeOf(plain);
    assert.equal(await outcomeOf(plain), usual);

    for (const [key, { example, drivers }] of networkOptions) {
      if (withoutKernelObjects.includes(key)) continue;
      const spec = { ...plain, options: { ...plain.options, [key]: example } };
      const isDeclared = drivers.includes(driver);
      // The default bridge exists already.
      const outcome = await outcomeOf(spec).catch((error: unknown) => {
        const mayRefuse = !isDeclared || key === bridgeOptionKeys.defaultBridge;
        if (error instanceof EngineError && mayRefuse) return undefined;
        throw error;
      });

      if (outcome !== undefined) assert.equal(outcome !== usual, isDeclared, key);
      assert.equal(warningsOf(spec).join().includes(key), !isDeclared, key);
    }

    for (const [key, { example }] of endpointOptions) {
      assert.notEqual(await outcomeOf(plain, { [key]: example }), usual, key);
    }
  });
}

test("an overlay warns of all options of other drivers", () => {
  for (const [key, { example, drivers }] of networkOptions) {
    const warnings = warningsOf({ driver: "overlay", options: { [key]: example } });
    assert.equal(warnings.join().includes(key), !drivers.includes("overlay"), key);
  }
});

test("the drivers read no option that the table lacks", () => {
  const keys = [...Object.values(bridgeOptionKeys), ...Object.values(overlayOptionKeys)];
  assert.deepEqual(
    keys.filter((key) => !networkOptions.has(key)),
    [],
  );
});

test("with --scope swarm, each option that the nodes do not get is named", () => {
  for (const driver of declaredDrivers.filter((one) => one !== "overlay")) {
    for (const [key, { example, reachesNodes }] of networkOptions) {
      const warnings = warningsOf({ driver, scope: "swarm", options: { [key]: example } }, "swarm");
      assert.equal(warnings.join().includes(key), reachesNodes !== true, `${driver} ${key}`);
    }
  }
});

const overlay = { driver: "overlay" };
const onlyIpv6 = { enableIpv4: false, enableIpv6: true };
const routedIpvlan = { driver: "ipvlan", options: { ipvlan_mode: "l3" } };

/** Networks that together fall under every exception, each with the examples of the options that are not its own. */
const oddNetworks: readonly (readonly [Partial<NetworkSpec>, Scope?])[] = [
  [{ ipam: ipamOf({ ...six, ipRange: parseCidr("fd00:7::/80"), gateway: parseIp("fd00:7::1") }) }],
  [{ ...onlyIpv6, ipam: ipamOf({ ...four, ipRange: parseCidr("192.168.7.0/25"), gateway: parseIp("192.168.7.1") }) }],
  [{ enableIpv6: true, internal: true }],
  [{ enableIpv6: true, options: { [bridgeOptionKeys.masquerade]: "false" } }],
  [{ options: { [bridgeOptionKeys.icc]: "false", "weft.source-guard": "false" } }],
  [{ scope: "global", ipam: { ...ipamOf(), options: { key: "value" } } }],
  [{ ...routedIpvlan, ipam: ipamOf({ ...four, gateway: parseIp("192.168.7.1") }) }],
  [{ ...overlay, options: { encrypted: "false", "com.docker.network.enable_ipv4": "false" } }],
  [{ ...overlay, configOnly: true, ipam: { ...ipamOf(), driver: "plugin" } }],
  [{ ...overlay, ingress: true, enableIpv6: true }],
  [{ ...overlay, enableIpv6: true, options: { [overlayOptionKeys.mtu]: "1300" } }],
  [{ ...overlay, enableIpv6: true, ipam: ipamOf(four, { ...six, subnet: parseCidr("fd00:8::/124") }, six) }],
  [{ ...overlay, enableIpv6: true, ipam: ipamOf({ ...six, ipRange: parseCidr("fd00:7::/80") }) }],
  [overlay, "global"],
];

test("each exception in the tables gives a warning for some network", () => {
  const isWarned = (name: string, { when }: Exception, example: Record<string, string>) =>
    oddNetworks.some(([change, scope]) => {
      const plain = { ...change, options: { ...example, ...change.options } };
      return warningsOf(plain, scope).some((warning) => warning.includes(`"${name}`) && warning.includes(when));
    });

  for (const [key, { example, exceptions = [] }] of networkOptions) {
    for (const one of exceptions) assert.ok(isWarned(key, one, { [key]: example }), `${key} ${one.when}`);
  }
  for (const [flag, { exceptions = [] }] of networkFlags) {
    for (const one of exceptions) assert.ok(isWarned(flag, one, {}), `${flag} ${one.when}`);
  }
});
