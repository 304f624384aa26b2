// Faults of a host's network and firewall.
import { existsSync } from "node:fs";
import { command } from "../support/lab.ts";
import { type Fault, pick, type Victim } from "./fault.ts";

type Script = (victim: Victim) => string;

/** A host without power has no namespace, or only its unmounted file. One that boots has no device yet. */
const hostIsOff = /^nsenter: (cannot open|reassociate)|Cannot find device|No such file/m;

/** Scripts in a host's namespace that begin and end a fault. */
const inHost = (name: string, begin: Script, end: Script): Fault => ({
  name,
  part: "network",
  async begin(victim) {
    const { lab, host } = victim;
    const { code, output } = await lab.inHost(host.number, "sh", "-c", begin(victim));
    const isUp = existsSync(host.pidFile) && !hostIsOff.test(output);
    if (code !== 0 && isUp) throw new Error(`${name}: ${output}`);
    return () => lab.inHost(host.number, "sh", "-c", end(victim));
  },
});

/** Rules for the packets that come into a host. */
const filtered = (name: string, rules: Script): Fault =>
  inHost(
    name,
    (victim) =>
      `nft 'table inet shaken { chain in { type filter hook prerouting priority -190; ${rules(victim)}; }; }'`,
    () => "nft delete table inet shaken",
  );

/** Scripts in the switch that begin and end a fault of a host's port. A host without power has none. */
const atSwitch = (name: string, begin: (port: string) => string, end: (port: string) => string): Fault => ({
  name,
  part: "network",
  async begin({ lab, host }) {
    const run = (script: string) =>
      command(["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`, "sh", "-c", script]);
    const { code, output } = await run(begin(`p${host.number}`));
    if (code !== 0 && !/Cannot find device|No such device/.test(output)) throw new Error(`${name}: ${output}`);
    return () => run(end(`p${host.number}`));
  },
});

const otherHost = ({ lab, host, random }: Victim) =>
  pick(
    lab.hosts.filter(({ number }) => number !== host.number),
    random,
  ).address;

const setAddress = (address: string) =>
  `ip -4 address flush dev eth0 && ip address add ${address}/24 dev eth0 &&
  ip route replace default via ${address.replace(/\d+$/, "1")}`;

export const networkFaults: readonly Fault[] = [
  atSwitch(
    "cable unplugged",
    (port) => `ip link set ${port} down`,
    (port) => `ip link set ${port} up`,
  ),
  // Not every kernel has netem. A slow line with a long queue delays packets too.
  atSwitch(
    "packets delayed",
    (port) => `tc qdisc add dev ${port} root netem delay 300ms 200ms ||
      tc qdisc add dev ${port} root tbf rate 100kbit burst 4k latency 1500ms`,
    (port) => `tc qdisc delete dev ${port} root`,
  ),
  {
    // The hosts' links stay up, as behind a second switch.
    ...atSwitch(
      "switch away",
      (port) =>
        `nft 'table bridge away_${port} { chain in { type filter hook prerouting priority 0; iifname "p*" drop; }; }'`,
      (port) => `nft delete table bridge away_${port}`,
    ),
    forMs: 30_000,
  },
  atSwitch(
    "containers' addresses dropped",
    (port) =>
      `nft 'table bridge checked_${port} { chain in { type filter hook prerouting priority -200; iifname ${port} ip saddr 10.0.0.0/16 drop; }; }'`,
    (port) => `nft delete table bridge checked_${port}`,
  ),
  filtered("UDP 4789 blocked", () => "udp dport 4789 drop"),
  filtered("deaf to one other host", (victim) => `ip saddr ${otherHost(victim)} drop`),
  inHost(
    "cut off from one other host",
    (victim) => {
      const other = otherHost(victim);
      const chain = (hook: string, end: string) =>
        `chain ${hook} { type filter hook ${hook} priority 0; ip ${end} ${other} drop; };`;
      return `nft 'table inet shaken { ${chain("input", "saddr")} ${chain("output", "daddr")} }'`;
    },
    () => "nft delete table inet shaken",
  ),
  filtered("a third of all packets lost", () => 'iifname "eth0" numgen random mod 3 == 0 drop'),
  filtered("large packets lost", () => 'iifname "eth0" meta length > 1000 drop'),
  filtered("firewall closed", () => 'iifname "eth0" ct state != established drop'),
  inHost(
    "firewall flushed",
    () => "nft flush ruleset",
    () => "true",
  ),
  inHost(
    "small MTU",
    () => "ip link set eth0 mtu 1280",
    () => "ip link set eth0 mtu 1500",
  ),
  inHost(
    "another address",
    ({ host }) => setAddress(host.address.replace(/\d+$/, `${200 + host.number}`)),
    ({ host }) => setAddress(host.address),
  ),
];
