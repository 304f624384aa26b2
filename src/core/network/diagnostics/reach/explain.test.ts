import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr, parseIp } from "../../../../lib/base/ip.ts";
import { effectivePolicy, type Labels } from "../../policy/mod.ts";
import { portWithoutAddress, refusedPort } from "./closed-ports.ts";
import { explainFirewall, type FirewallFacts, type PassedChain, type PublishedPort } from "./explain.ts";
import { parseBaseChains } from "./facts.ts";

const port = (change: Partial<PublishedPort> = {}): PublishedPort => ({
  protocol: "tcp",
  containerPort: 80,
  hostAddress: parseIp("0.0.0.0"),
  hostPort: 8080,
  container: "web",
  network: "front",
  bridge: "br-front",
  target: parseIp("172.18.0.2"),
  isRelayed: false,
  isLoopbackRelayed: false,
  isReserved: true,
  gatewayMode: "nat",
  trustedInterfaces: [],
  ...change,
});

const chain = (change: Partial<PassedChain>): PassedChain => ({
  hook: "forward",
  families: [4],
  name: "nft ip filter FORWARD",
  policy: "drop",
  hasOurRule: true,
  isEmpty: false,
  ...change,
});

/** One line for each port and caller. */
function reported(change: Partial<FirewallFacts>): readonly string[] {
  const facts: FirewallFacts = {
    ports: [port()],
    portsWithPolicy: [],
    chains: [],
    userRules: 0,
    earlierRules: [],
    closedForwarding: [],
    obeyingFamilies: [],
    directRouting: false,
    isForwarding: { 4: true, 6: true },
    ...change,
  };
  return explainFirewall(facts).ports.flatMap(({ publish, reach, warnings }) => [
    ...reach.map(({ who, verdict, why: reason }) => `${publish} ${who}: ${verdict}, ${reason}`),
    ...warnings.map((warning) => `${publish} warning: ${warning}`),
  ]);
}

test("explainFirewall() does not promise a limited port to the containers of a macvlan network", () => {
  const limited = port({ hostAddress: parseIp("10.0.7.2"), isLimited: true });
  assert.equal(
    reported({ ports: [limited] })[2],
    "10.0.7.2:8080/tcp containers: yes, on networks that are not internal, macvlan or ipvlan, at 10.0.7.2 only",
  );
});

test("explainFirewall() of a plain port, and of one on loopback", () => {
  const local = port({ hostAddress: parseIp("127.0.0.1"), hostPort: 9090 });
  assert.deepEqual(reported({ ports: [port(), local] }), [
    "0.0.0.0:8080/tcp outside: yes, at any address of this host",
    "0.0.0.0:8080/tcp host: yes, at any of its addresses",
    "0.0.0.0:8080/tcp containers: yes, on networks that are not internal, at any address of this host",
    "0.0.0.0:8080/tcp direct: no, packets that others route to the container's address are dropped",
    "127.0.0.1:9090/tcp outside: no, published only on 127.0.0.1",
    "127.0.0.1:9090/tcp host: yes, at 127.0.0.1",
    "127.0.0.1:9090/tcp containers: no, inside a container, 127.0.0.1 is the container itself",
    "127.0.0.1:9090/tcp direct: no, packets that others route to the container's address are dropped",
  ]);
});

test("explainFirewall() names the chains that decide, and those that only seem to", () => {
  const unknownClient = chain({ name: "nft inet corp forward", families: [4, 6], hasOurRule: false });
  assert.match(reported({ chains: [chain({})] })[0] ?? "", /yes, at any address/);
  assert.equal(
    reported({ chains: [chain({}), unknownClient], userRules: 2 })[0],
    "0.0.0.0:8080/tcp outside: rules, at any address of this host; if no rule in table inet user-weft drops it, and if nft inet corp forward accepts it (Weft has no rule there)",
  );
  assert.equal(
    reported({ chains: [chain({ ...unknownClient, isEmpty: true })] })[0],
    "0.0.0.0:8080/tcp outside: no, nft inet corp forward drops everything, and Weft has no rule there",
  );
  assert.equal(
    reported({ isForwarding: { 4: false, 6: true } })[0],
    "0.0.0.0:8080/tcp outside: no, IPv4 forwarding is switched off on this host",
  );
});

test("explainFirewall() reports whether input rules count", () => {
  const input = chain({ hook: "input", name: "nft inet filter input", hasOurRule: false });
  assert.deepEqual(
    reported({ chains: [input] }).filter((line) => /outside|warning/.test(line)),
    [
      "0.0.0.0:8080/tcp outside: yes, at any address of this host",
      '0.0.0.0:8080/tcp warning: nft inet filter input does not protect published ports, because "published-ports-obey-input" is false',
    ],
  );
  assert.deepEqual(
    reported({ chains: [input], obeyingFamilies: [4, 6] }).filter((line) => /outside|warning/.test(line)),
    [
      "0.0.0.0:8080/tcp outside: rules, at any address of this host, if the host's input rules allow it; decided by nft inet filter input",
    ],
  );
});

test("explainFirewall() of relays, gateway modes and trusted interfaces", () => {
  const six = { hostAddress: parseIp("::"), target: undefined };
  assert.match(
    reported({ ports: [port({ ...six, isRelayed: true })] })[0] ?? "",
    /^\[::\]:8080\/tcp outside: yes, .*through weftd/,
  );
  assert.match(reported({ ports: [port(six)] })[0] ?? "", /outside: no, the container has no IPv6 address, /);
  const direct = (change: Partial<PublishedPort>, facts: Partial<FirewallFacts> = {}) =>
    reported({ ...facts, ports: [port(change)] }).find((line) => line.includes("direct"));
  assert.match(direct({ gatewayMode: "nat-unprotected" }) ?? "", /yes, the network's gateway mode is nat-unprotected/);
  assert.match(direct({}, { directRouting: true }) ?? "", /yes, --allow-direct-routing/);
  assert.match(direct({ trustedInterfaces: ["eth1"] }) ?? "", /rules, only through eth1/);
  assert.deepEqual(reported({ ports: [port({ gatewayMode: "routed", hostPort: 0 })] }), [
    "routed/tcp direct: yes, the network's gateway mode is routed",
  ]);
  assert.match(reported({ ports: [port({ isReserved: false })] }).at(-1) ?? "", /another program can take this port/);
});

test("explainFirewall() names the clients that network policy admits", () => {
  const withLabels = (labels: Labels, hostPort = 8080) => {
    const workload = { identity: { kind: "service", id: "1", name: "web", labels: [] } as const, labels };
    const policy = effectivePolicy(workload, [], undefined);
    assert.ok(policy);
    const portsWithPolicy = [{ ...port(), hostPort, workload, policy, targetPort: 80 }];
    return reported({ portsWithPolicy }).map((line) => line.replace("0.0.0.0:8080/tcp ", ""));
  };
  const open = reported({}).map((line) => line.replace("0.0.0.0:8080/tcp ", ""));
  assert.deepEqual(withLabels({ "weft.allow.clients": "203.0.113.0/24:80, private:81" }).slice(0, 3), [
    "outside: rules, at any address of this host; network policy admits only 203.0.113.0/24",
    "host: yes, at any of its addresses",
    "containers: rules, on networks that are not internal, at any address of this host; network policy admits only 203.0.113.0/24",
  ]);
  assert.equal(
    withLabels({ "weft.allow.from": "api" })[2],
    "containers: no, network policy admits only internet, private, and containers count as host",
  );
  assert.equal(withLabels({ "weft.allow.clients": "host" })[2], open[2]);
  assert.equal(withLabels({ "weft.allow.clients": "any:81" })[0], "outside: no, network policy admits no client");
  assert.deepEqual(withLabels({ "weft.allow.clients": "any" }), open);
  assert.deepEqual(withLabels({ "weft.allow.to": "none" }), open);
  assert.deepEqual(withLabels({ "weft.allow.clients": "none", "weft.policy": "audit" }), open);
  assert.deepEqual(withLabels({ "weft.allow.clients": "none" }, 8081), open);
});

test("parseBaseChains() reads what nft 1.0.6 lists", () => {
  const listing = `table ip filter {
	chain FORWARD {
		type filter hook forward priority filter; policy drop;
	}
	chain DOCKER-USER {
	}
}
table inet mine {
	chain input {
		type filter hook input priority filter + 5; policy accept;
	}
	chain nat {
		type nat hook input priority 100; policy accept;
	}
}
`;
  assert.deepEqual(parseBaseChains(listing), [
    { family: "ip", table: "filter", chain: "FORWARD", hook: "forward", policy: "drop" },
    { family: "inet", table: "mine", chain: "input", hook: "input", policy: "accept" },
  ]);
});

test("a closed port is listed with its limit, not with the first address of the subnet", () => {
  const headingOf = (closed: PublishedPort) => reported({ ports: [closed] })[0]?.split(" ")[0];
  const limitedTo = (...ranges: readonly string[]) => ({ ...port(), hostRanges: ranges.map((one) => parseCidr(one)) });

  assert.equal(headingOf(portWithoutAddress(limitedTo("10.0.7.0/24"))), "10.0.7.0/24:8080/tcp");
  assert.equal(
    headingOf(refusedPort(limitedTo("127.0.0.1/32", "fd00:7::/64"), "in use")),
    "127.0.0.1:8080/tcp,[fd00:7::/64]:8080/tcp",
  );
  assert.equal(headingOf(refusedPort({ ...port(), hostRanges: undefined }, "in use")), "0.0.0.0:8080/tcp");
});
