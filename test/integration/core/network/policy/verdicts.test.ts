// The kernel must decide as `decide` does, which also answers `weft policy check` and `weft doctor`.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { Netns } from "../../../../../src/core/kernel/mod.ts";
import {
  classOf,
  decide,
  effectivePolicy,
  type Labels,
  type Party,
  type Side,
  serviceWorkload,
} from "../../../../../src/core/network/mod.ts";
import { type IpAddress, parseIp } from "../../../../../src/lib/base/ip.ts";
import { hostIp, inOwnMachine, outsideIp, shell } from "../../../../support/network-world.ts";
import {
  hostIpv6,
  lookUp,
  nameServer,
  openPolicyWorld,
  outside,
  reaches,
  serve,
} from "../../../../support/policy-world.ts";

const ports = [80, 81, 5432];
const published = { containerPort: 80, hostPort: 8080 };
const names = { "api.example.com": outside.public, "in.example.com": outside.private };
const stack = "com.docker.stack.namespace";
const services: Readonly<Record<string, Labels>> = {
  shop_web: { [stack]: "shop", tier: "front" },
  shop_db: { [stack]: "shop" },
  db: { tier: "front" },
};

const memberPeers = [
  "web",
  "db",
  "shop_db",
  "service:db",
  "stack:shop",
  "label:tier=front",
  "nobody",
  "any",
  "10.1.0.0/28",
  "10.1.0.12",
  "fd00:1::/64",
];
const addressPeers = [
  "internet",
  "private",
  "host",
  "any",
  "203.0.113.0/24",
  "203.0.113.5",
  "192.0.2.0/24",
  "0.0.0.0/0",
  "2001:db8::/32",
];
const portTexts = ["", ":80", ":81", ":80/udp", ":80-81", ":1-5432", ":81-6000/udp", ":8080"];

function ruleList(peers: readonly string[]) {
  const rule = fc
    .tuple(fc.constantFrom(...peers), fc.constantFrom(...portTexts))
    .map(([peer, port]) => (peer.includes("::") ? `[${peer}]${port}` : `${peer}${port}`));
  return fc.array(rule, { maxLength: 5 }).map((rules) => rules.join(", ") || "none");
}

const policy = fc.record(
  {
    "weft.allow.from": ruleList(memberPeers),
    "weft.allow.to": ruleList([...memberPeers, ...addressPeers, "api.example.com", "in.example.com", "*.example.com"]),
    "weft.allow.clients": ruleList(addressPeers),
    "weft.policy": fc.constantFrom("enforce", "enforce", "audit"),
  },
  { requiredKeys: [] },
);

inOwnMachine(import.meta.filename, () => {
  for (const driver of ["bridge", "overlay"] as const) {
    test(`with random rules on a network of the driver ${driver}, the kernel passes what the verdict allows`, async () => {
      await using world = await openPolicyWorld();
      using servers = new DisposableStack();
      const { kernel } = world;
      await world.network(driver, "net", 1);
      const records = Object.entries(names).map(([name, data]) => [name, [{ type: "A", name, data }]] as const);
      servers.use(nameServer(kernel, world.outside, Object.fromEntries(records)));
      servers.use(await serve(kernel, world.outside, { ports, addresses: Object.values(outside) }));
      servers.use(await serve(kernel, "host", { ports, addresses: [hostIp, hostIpv6] }));
      const publish = (["tcp", "udp"] as const).map((protocol) => ({
        protocol,
        containerPort: published.containerPort,
        hostAddress: undefined,
        hostPortFirst: published.hostPort,
        hostPortLast: published.hostPort,
      }));
      const dns = { servers: [outsideIp], search: [], options: [] };
      const tasks = [];
      await world.setServices(
        Object.fromEntries(Object.entries(services).map(([name, own]) => [name, { ...own, "weft.policy": "audit" }])),
      );
      for (const service of ["shop_web", "shop_db", "db", "db"]) {
        const task = await world.task(service, "net", { dns, publish: service === "shop_web" ? publish : [] });
        servers.use(await serve(kernel, task, { ports }));
        for (const name of Object.keys(names)) await lookUp(kernel, task, name);
        tasks.push({ ...task, service });
      }
      const unlimited = "sysctl -qw net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0";
      shell(
        `${unlimited}; for ns in ${world.execRoot}/netns/1-*; do [ ! -e $ns ] || nsenter --net=$ns ${unlimited}; done`,
      );
      const members = tasks;
      const seen = { allowed: 0, refused: 0 };

      const property = fc.property(fc.tuple(policy, policy, policy), async (policies) => {
        const labels = Object.fromEntries(
          Object.entries(services).map(([name, own], at) => [name, { ...own, ...policies[at] }]),
        );
        await world.setServices(labels);
        const workloadOf = (service: string) => serviceWorkload(service, service, labels[service] ?? {});
        const outsideParty = (address: IpAddress, known: readonly string[] = []): Party => ({
          kind: "outside",
          class: classOf(address, (one) => one === hostIp || one === hostIpv6),
          address,
          names: known,
        });
        const calls: Promise<string | undefined>[] = [];
        const call = (
          from: Netns,
          address: IpAddress,
          port: number,
          judges: readonly (readonly [string, Side, Party, number])[],
        ) => {
          for (const protocol of ["tcp", "udp"] as const) {
            const isAllowed = judges.every(([service, side, party, judgedPort]) => {
              const connection = { side, party, target: { protocol, port: judgedPort } };
              return (
                decide(effectivePolicy(workloadOf(service), [], undefined), connection, world.room.policy.exists)
                  .verdict !== "refused"
              );
            });
            seen[isAllowed ? "allowed" : "refused"] += 1;
            const text = `${judges[0]?.[0]} ${judges[0]?.[1]}: ${address}:${port}/${protocol} should be ${isAllowed ? "allowed" : "refused"}`;
            calls.push(
              reaches(kernel, from, { address, port, protocol }).then((has) => (has === isAllowed ? undefined : text)),
            );
          }
        };
        for (const from of members) {
          const asMember = (task: typeof from, address: IpAddress): Party => ({
            kind: "member",
            identity: workloadOf(task.service).identity,
            address,
          });
          for (const port of ports) {
            for (const to of members.filter((other) => other !== from)) {
              for (const family of ["ip", "ipv6"] as const) {
                call(from, to[family], port, [
                  [from.service, "to", asMember(to, to[family]), port],
                  [to.service, "from", asMember(from, from[family]), port],
                ]);
              }
            }
            // Without weft.ipv6-egress, overlays have no way out for IPv6.
            for (const address of [...Object.values(outside), hostIp, hostIpv6].filter(
              (one) => driver === "bridge" || !one.includes(":"),
            )) {
              const known = Object.entries(names).flatMap(([name, one]) => (one === address ? [name] : []));
              call(from, address, port, [[from.service, "to", outsideParty(address, known), port]]);
            }
          }
          const gateway =
            from.endpoints.find((endpoint) => endpoint.gateway !== undefined)?.ipv4?.address ?? parseIp("0.0.0.0");
          call(from, hostIp, published.hostPort, [
            [from.service, "to", outsideParty(hostIp), published.hostPort],
            [
              "shop_web",
              "clients",
              { kind: "outside", class: "host", address: gateway, names: [] },
              published.containerPort,
            ],
          ]);
          await Promise.all(calls);
        }
        call(world.outside, hostIp, published.hostPort, [
          ["shop_web", "clients", outsideParty(outsideIp), published.containerPort],
        ]);
        call(world.outside, hostIpv6, published.hostPort, [
          ["shop_web", "clients", outsideParty(outside.public6), published.containerPort],
        ]);
        assert.deepEqual((await Promise.all(calls)).filter(Boolean), []);
      });
      await fc.assert(property, { numRuns: 25, endOnFailure: true });
      assert.ok(seen.allowed > 1000 && seen.refused > 1000, JSON.stringify(seen));
    });
  }
});
