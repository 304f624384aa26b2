// Tests that `weft firewall` tells the truth: every response of "yes" or "no" is tried with packets.
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { test } from "node:test";
import type { Kernel, Netns } from "../../../../../src/core/kernel/mod.ts";
import type { NetworksConfig, PortReport } from "../../../../../src/core/network/mod.ts";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import { familyOf, type IpAddress, isUnspecified, parseCidr, parseIp } from "../../../../../src/lib/base/ip.ts";
import { hostIp, inOwnMachine, openWorld, shell, tcpCall } from "../../../../support/network-world.ts";

const signal = new AbortController().signal;
const host6 = parseIp("2001:db8:2::1");

interface Scenario {
  readonly name: string;
  readonly config?: Partial<NetworksConfig>;
  readonly ipv6: boolean;
  readonly options?: Readonly<Record<string, string>>;
  readonly publish: readonly (readonly [port: number, address?: string])[];
  readonly before: string;
  readonly after: string;
  /** The answers for the first port in each family, as `who verdict`. */
  readonly expected: readonly string[];
}

const chain = (hook: string) =>
  `nft 'add table inet mine; add chain inet mine ${hook} { type filter hook ${hook} priority 5; policy drop; }'`;
const usual =
  "nft 'add rule inet mine input iif lo accept; add rule inet mine input ct state established,related accept; add rule inet mine input meta l4proto ipv6-icmp accept'";
const plain = { ipv6: true, publish: [[18080]], before: "true", after: "true" } as const;

const scenarios: readonly Scenario[] = [
  {
    ...plain,
    name: "both families, and single addresses",
    publish: [[18080], [18081, "127.0.0.1"], [18082, "::1"], [18083, hostIp], [18084, host6]],
    expected: [
      ...["outside yes", "host yes", "containers yes", "direct no"],
      ...["outside yes", "host yes", "containers yes", "direct no"],
    ],
  },
  {
    ...plain,
    name: "a container without IPv6",
    ipv6: false,
    expected: [
      ...["outside yes", "host yes", "containers yes", "direct no"],
      ...["outside yes", "host yes", "containers yes", "direct no"],
    ],
  },
  {
    ...plain,
    name: "no relays",
    ipv6: false,
    config: { userlandProxy: false },
    // Nothing is published in IPv6.
    expected: ["outside yes", "host yes", "containers yes", "direct no"],
  },
  {
    ...plain,
    name: "gateway mode nat-unprotected",
    options: { "com.docker.network.bridge.gateway_mode_ipv4": "nat-unprotected" },
    expected: [
      ...["outside yes", "host yes", "containers yes", "direct yes"],
      ...["outside yes", "host yes", "containers yes", "direct no"],
    ],
  },
  {
    ...plain,
    name: "direct routing",
    config: { directRouting: true },
    expected: [
      ...["outside yes", "host yes", "containers yes", "direct yes"],
      ...["outside yes", "host yes", "containers yes", "direct yes"],
    ],
  },
  {
    ...plain,
    name: "a stranger's closed forward chain",
    before: chain("forward"),
    after: "nft delete table inet mine",
    expected: [
      ...["outside no", "host yes", "containers no", "direct no"],
      ...["outside no", "host yes", "containers no", "direct no"],
    ],
  },
  {
    ...plain,
    name: "a stranger's closed forward chain with a rule for Weft's packets",
    before: `${chain("forward")}; nft 'insert rule inet mine forward meta mark & 0x02000000 == 0x02000000 accept'`,
    after: "nft delete table inet mine",
    expected: [
      ...["outside yes", "host yes", "containers yes", "direct no"],
      ...["outside yes", "host yes", "containers yes", "direct no"],
    ],
  },
  {
    ...plain,
    name: "input rules that are not obeyed",
    config: { publishedPortsObeyInput: false },
    before: `${chain("input")}; ${usual}`,
    after: "nft delete table inet mine",
    expected: [
      ...["outside yes", "host yes", "containers yes", "direct no"],
      ...["outside yes", "host yes", "containers yes", "direct no"],
    ],
  },
  {
    ...plain,
    name: "input rules that are obeyed",
    config: { publishedPortsObeyInput: true },
    before: `${chain("input")}; ${usual}`,
    after: "nft delete table inet mine",
    expected: [
      ...["outside rules", "host yes", "containers rules", "direct no"],
      ...["outside rules", "host yes", "containers rules", "direct no"],
    ],
  },
  {
    ...plain,
    name: "input rules that are obeyed, on a host with a strict reverse path filter",
    config: { publishedPortsObeyInput: true },
    before: "sysctl -qw net.ipv4.conf.all.rp_filter=1",
    after: "sysctl -qw net.ipv4.conf.all.rp_filter=0",
    expected: [
      ...["outside yes", "host yes", "containers yes", "direct no"],
      ...["outside yes", "host yes", "containers yes", "direct no"],
    ],
  },
  {
    ...plain,
    name: "an input chain that drops everything",
    config: { publishedPortsObeyInput: true },
    before: chain("input"),
    after: "nft delete table inet mine",
    expected: [
      ...["outside no", "host no", "containers no", "direct no"],
      ...["outside no", "host no", "containers no", "direct no"],
    ],
  },
];

inOwnMachine(import.meta.filename, () => {
  for (const scenario of scenarios) {
    test(`the report is true: ${scenario.name}`, async () => {
      await using world = await openWorld(scenario.config === undefined ? {} : { config: scenario.config });
      const { kernel, room } = world;
      // Without duplicate detection, new addresses can be used at once.
      shell(`for ns in "" "ip netns exec wn-out"; do
          $ns ip link set eth0 down; $ns sysctl -qw net.ipv6.conf.eth0.accept_dad=0; $ns ip link set eth0 up
        done
        ip -6 addr add ${host6}/64 dev eth0 nodad; ip -n wn-out -6 addr add 2001:db8:2::2/64 dev eth0 nodad
        ip -n wn-out route add 172.16.0.0/12 via ${hostIp}; ip -n wn-out -6 route add fd00::/8 via ${host6}`);
      await room.networks.create(spec("front", 1, scenario.ipv6, scenario.options), signal);
      await room.networks.create(spec("back", 2, true), signal);
      const publish = scenario.publish.map(([port, address]) => ({
        protocol: "tcp" as const,
        containerPort: 80,
        hostAddress: address === undefined ? undefined : parseIp(address),
        hostPortFirst: port,
        hostPortLast: port,
      }));
      const web = await room.containers.openSandbox(world.request("web", "front", { publish }), signal);
      const other = await room.containers.openSandbox(world.request("other", "back"), signal);
      const servers = [
        await serve(kernel, { path: web.netnsPath }, "0.0.0.0"),
        await serve(kernel, { path: web.netnsPath }, "::"),
      ];
      // A bridge that has just come up may need a moment until neighbours can find each other.
      const web6 = web.endpoints[0]?.ipv6?.address;
      if (web6 !== undefined) {
        for (let i = 0; i < 40; i++) {
          if ((await tcpCall(kernel, "host", { ip: web6, port: 80, timeoutMs: 100 })) !== undefined) break;
        }
      }
      shell(scenario.before);
      try {
        const { ports } = await room.networks.firewall(signal);
        assert.deepEqual(
          [
            ports.find(({ publish: at }) => !at.includes("[")),
            ports.find(({ publish: at }) => at.includes("[")),
          ].flatMap((port) => port?.reach.map(({ who, verdict }) => `${who} ${verdict}`) ?? []),
          scenario.expected,
        );
        // The rules of the "obeyed" scenario refuse everybody.
        const tried = ports.flatMap((port) => tries(port).map((one) => ({ port, ...one })));
        const found = await Promise.all(
          tried.map(async ({ port, who, to }) => {
            const from: Netns =
              who === "host" ? "host" : who === "containers" ? { path: other.netnsPath } : world.outside;
            // An answer that is due may take long on a busy machine.
            const timeoutMs = verdictOf(port, who) === "yes" ? 10_000 : 500;
            const answer = await tcpCall(kernel, from, { ...to, timeoutMs });
            return `${port.publish} ${who} at ${to.ip}: ${answer === undefined ? "no" : "yes"}`;
          }),
        );
        assert.deepEqual(
          found,
          tried.map(({ port, who, to }) => `${port.publish} ${who} at ${to.ip}: ${verdictOf(port, who)}`),
        );
      } finally {
        shell(scenario.after);
        for (const server of servers) server.close();
      }
    });
  }
});

function verdictOf(port: PortReport, who: string): string | undefined {
  const verdict = port.reach.find((one) => one.who === who)?.verdict;
  return verdict === "rules" ? "no" : verdict;
}

/** The addresses at which each caller would try. */
function tries({ publish, target }: PortReport) {
  const at = /^\[?([^\]]+?)\]?:(\d+)\/tcp$/.exec(publish);
  const [address, port] = [parseIp(at?.[1] ?? ""), Number(at?.[2])];
  const own: IpAddress = familyOf(address) === 4 ? hostIp : host6;
  const loopback = parseIp(familyOf(address) === 4 ? "127.0.0.1" : "::1");
  const here = isUnspecified(address) ? [own, loopback] : [address];
  const direct = /^\[?([^\]]+?)\]?:(\d+)$/.exec(target);
  return [
    { who: "outside", to: { ip: own, port } },
    { who: "containers", to: { ip: own, port } },
    ...here.map((ip) => ({ who: "host", to: { ip, port } })),
    ...(direct === null ? [] : [{ who: "direct", to: { ip: parseIp(direct[1] ?? ""), port: Number(direct[2]) } }]),
  ] as const;
}

function spec(name: string, at: number, ipv6: boolean, options: Readonly<Record<string, string>> = {}) {
  const pools = [`172.${20 + at}.0.0/16`, ...(ipv6 ? [`fd00:${at}::/64`] : [])].map((subnet) => ({
    subnet: parseCidr(subnet),
    auxiliary: {},
  }));
  return testSpec(name, { enableIpv6: ipv6, ipam: { driver: "default", options: {}, pools }, options });
}

async function serve(kernel: Kernel, ns: Netns, at: string): Promise<{ close(): unknown }> {
  const fd = kernel.openSocket(ns, { type: "tcp", address: parseIp(at), portHostOrder: 80 });
  const server = createServer((socket) => {
    socket.unref().on("error", () => {});
    socket.write("here\n");
  });
  await new Promise<void>((listening) => server.listen({ fd }, listening));
  server.unref();
  return server;
}
