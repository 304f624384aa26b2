import assert from "node:assert/strict";
import { test } from "node:test";
import { parseIp } from "../../../lib/base/ip.ts";
import { usualBalancing } from "../model/balancing.ts";
import type { RemoteName } from "../model/swarm.ts";
import { chooseGateway } from "./choose-gateway.ts";

function record(host: number, more: Partial<RemoteName>): RemoteName {
  return {
    ...usualBalancing,
    endpointId: `${host}`,
    name: "task",
    serviceName: "",
    serviceId: "",
    virtualIp: undefined,
    address: parseIp(`10.0.1.${host}`),
    serviceAliases: [],
    taskAliases: [],
    phase: "active",
    ingressPorts: [],
    isWeft: true,
    owner: parseIp("192.0.2.1"),
    ...more,
  };
}

function chosen(names: readonly string[], records: readonly RemoteName[], current?: number): string | undefined {
  return chooseGateway(records, { names, current: current === undefined ? undefined : parseIp(`10.0.1.${current}`) })
    ?.endpointId;
}

test("chooseGateway() takes the latest gateway of an address", () => {
  const name = "egress:192.0.2.50";
  assert.equal(
    chosen([name], [record(2, { name }), record(3, { name }), record(4, { name: "egress-standby:192.0.2.50" })], 2),
    "3",
  );
});

test("chooseGateway() is not misled by aliases, or by containers with a service's name", () => {
  const aliases = ["vpn", "egress:192.0.2.50"];
  const posing = [
    record(2, { name: "vpn", taskAliases: aliases }),
    record(3, { serviceName: "other", serviceAliases: aliases }),
  ];
  assert.equal(chosen(aliases, posing), undefined);
});

test("chooseGateway() prefers the own stack, the current task and then a local one, among healthy ones", () => {
  const vpn = (host: number, more: Partial<RemoteName> = {}) => record(host, { serviceName: "shop_vpn", ...more });
  const names = ["shop_vpn", "vpn"];
  const records = [
    record(2, { serviceName: "vpn" }),
    vpn(3, { phase: "starting" }),
    vpn(4, { phase: "draining" }),
    vpn(5),
    vpn(6, { owner: undefined }),
  ];
  assert.equal(chosen(names, records, 5), "5");
  assert.equal(chosen(names, records, 4), "6");
  assert.equal(chosen(names, records.slice(2, 3)), undefined);
});
