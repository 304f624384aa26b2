import assert from "node:assert/strict";
import { test } from "node:test";
import { inputLimits } from "../base/input-limits.ts";
import { checkListSizes } from "./list-sizes.ts";

const listOf = (count: number) => Array.from({ length: count }, () => "");
const mapOf = (count: number) => Object.fromEntries(listOf(count).map((_, index) => [`key${index}`, ""]));

const cases: readonly (readonly [path: string, limit: number, body: (count: number) => unknown])[] = [
  ["Env", inputLimits.entries, (count) => ({ Env: listOf(count) })],
  ["Cmd", inputLimits.words, (count) => ({ Cmd: listOf(count) })],
  ["Labels", inputLimits.labels, (count) => ({ Labels: mapOf(count) })],
  ["ExposedPorts", inputLimits.containerPorts, (count) => ({ ExposedPorts: mapOf(count) })],
  ["Placement.Constraints", inputLimits.placementRules, (count) => ({ Placement: { Constraints: listOf(count) } })],
  ["HostConfig.Tmpfs", inputLimits.mounts, (count) => ({ HostConfig: { Tmpfs: mapOf(count) } })],
  ["hostconfig.BINDS", inputLimits.mounts, (count) => ({ hostconfig: { BINDS: listOf(count) } })],
  ["EndpointSpec.Ports", inputLimits.servicePorts, (count) => ({ EndpointSpec: { Ports: listOf(count) } })],
  ["IPAM.Config", inputLimits.networks, (count) => ({ IPAM: { Config: listOf(count) } })],
  ["Networks.Aliases", inputLimits.entries, (count) => ({ Networks: [{}, { Aliases: listOf(count) }] })],
];

for (const [path, limit, body] of cases) {
  test(`${path} may have ${limit} entries, or as many as are stored`, () => {
    const [full, over] = [body(limit), body(limit + 1)];
    assert.equal(checkListSizes(full), full);
    assert.throws(() => checkListSizes(over), { message: new RegExp(`^${path} has ${limit + 1} entries`) });
    assert.equal(
      checkListSizes(over, () => over),
      over,
    );
    assert.throws(() => checkListSizes(body(limit + 2), () => over), /the limit is/);
  });
}
