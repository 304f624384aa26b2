// Turns a lab's switch into an internet: hosts at providers, and behind home routers with real NAT.
import assert from "node:assert/strict";
import { command, type TestLab } from "./lab.ts";

/** A host's own line to the internet. Its addresses are 203.0.LINE.2 and 2001:db8:LINE::2. */
export interface Line {
  readonly line: number;
  readonly families?: readonly (4 | 6)[];
  readonly mtuBytes?: number;
}

export interface Nat {
  /** Whether each destination gets a port of its own. */
  readonly isSymmetric?: boolean;
  /** Whether the router itself takes UDP packets that nobody inside has requested. */
  readonly acceptsUnknown?: boolean;
  /** The address inside to which the ports of WireGuard and of managers are forwarded. */
  readonly forwardsTo?: string;
  /** The only traffic that may leave, such as `tcp dport 443`. */
  readonly only?: string;
}

export const publicAddress = (line: number): string => `203.0.${line}.2`;
export const publicAddress6 = (line: number): string => `2001:db8:${line}::2`;

async function must(words: readonly string[], input?: string): Promise<void> {
  const { code, output } = await command(words, input === undefined ? {} : { input });
  assert.equal(code, 0, `${words.join(" ")}\n${input}: ${output}`);
}

const inside = (namespace: string, ...words: readonly string[]) => [
  "nsenter",
  `--net=/run/netns/${namespace}`,
  ...words,
];
const ip = (namespace: string, ...lines: readonly string[]) =>
  must(["ip", "-n", namespace, "-batch", "-"], lines.join("\n"));

export class Internet implements AsyncDisposable {
  readonly #lab: TestLab;
  readonly #core: string;
  readonly #routers = new Set<string>();

  private constructor(lab: TestLab) {
    this.#lab = lab;
    this.#core = lab.lab.switchNamespace;
  }

  static async open(lab: TestLab): Promise<Internet> {
    const internet = new Internet(lab);
    const settings = ["net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.default.accept_dad=0"];
    await must(inside(internet.#core, "sysctl", "-qw", ...settings));
    return internet;
  }

  /** Gives a host a line of its own, in the place of its former one. */
  async connect(host: number, line: Line): Promise<void> {
    await this.unplug(host);
    await this.#lay(this.#lab.host(host).namespace, line);
  }

  /** Puts a host behind a router, with the address 192.168.1.`last`. */
  async putBehind(host: number, router: string, last: number): Promise<void> {
    const { namespace } = this.#lab.host(host);
    await this.unplug(host);
    await ip(
      this.#routerNamespace(router),
      `link add h${host} master lan up type veth peer name eth0 netns ${namespace}`,
    );
    await ip(
      namespace,
      "link set eth0 up",
      `address add 192.168.1.${last}/24 dev eth0`,
      "route add default via 192.168.1.1",
    );
  }

  async unplug(host: number): Promise<void> {
    await command(["ip", "-n", this.#lab.host(host).namespace, "link", "delete", "eth0"]);
  }

  /** Makes a home router, or restarts it with another line and other habits. It forgets all connections. */
  async setRouter(router: string, line: number, nat: Nat = {}): Promise<void> {
    const namespace = this.#routerNamespace(router);
    if (!this.#routers.has(router)) {
      await command(["ip", "netns", "delete", namespace]);
      await must(["ip", "netns", "add", namespace]);
      this.#routers.add(router);
      // Without an address of its own, a bridge changes it when ports come and go.
      await ip(
        namespace,
        "link add lan address 02:1a:b0:00:01:01 up type bridge",
        "address add 192.168.1.1/24 dev lan",
      );
      await must(inside(namespace, "sysctl", "-qw", "net.ipv4.ip_forward=1"));
    }
    // Masquerading forgets a link's connections when the link goes.
    await command(["ip", "-n", namespace, "link", "delete", "eth0"]);
    await this.setNat(router, nat);
    await this.#lay(namespace, { line, families: [4] });
  }

  /** Changes a router's rules. Its connections stay. */
  async setNat(router: string, { isSymmetric, acceptsUnknown, forwardsTo, only = "" }: Nat): Promise<void> {
    const forwarding =
      forwardsTo === undefined
        ? ""
        : `iifname "eth0" meta l4proto . th dport { udp . 51820, tcp . 2377 } dnat to ${forwardsTo};`;
    const rules = `flush ruleset
      table ip router {
        chain arriving { type nat hook prerouting priority dstnat; ${forwarding} }
        chain leaving { type nat hook postrouting priority srcnat; oifname "eth0" masquerade ${isSymmetric ? "fully-random" : ""}; }
        chain own { type filter hook input priority 0; policy ${acceptsUnknown ? "accept" : "drop"}; }
        chain passing {
          type filter hook forward priority 0; policy drop;
          iifname "lan" oifname "lan" accept
          iifname "lan" ${only} accept
          iifname "eth0" ct state established,related accept
          iifname "eth0" ct status dnat accept
        }
      }`;
    await must(inside(this.#routerNamespace(router), "nft", "-f", "-"), rules);
  }

  /** Replaces the rules by which the internet drops packets. They see each fragment by itself. */
  async drop(...matches: readonly string[]): Promise<void> {
    const rules = matches.map((match) => `${match} drop;`).join(" ");
    const script = `flush ruleset\ntable inet core { chain passing { type filter hook forward priority 0; ${rules} }; }`;
    await must(inside(this.#core, "nft", "-f", "-"), script);
  }

  /** Counts the packets that match while `act` runs. */
  async count(match: string, act: () => Promise<void>): Promise<number> {
    const table = `table inet counting { chain passing { type filter hook forward priority -10; ${match} counter; }; }`;
    await must(inside(this.#core, "nft", table));
    try {
      await act();
      const { stdout } = await command(inside(this.#core, "nft", "list table inet counting"));
      return Number(/counter packets (\d+)/.exec(stdout)?.[1]);
    } finally {
      await must(inside(this.#core, "nft", "delete table inet counting"));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const router of this.#routers) await command(["ip", "netns", "delete", this.#routerNamespace(router)]);
  }

  #routerNamespace(router: string): string {
    return `${this.#lab.lab.name}-${router}`;
  }

  async #lay(namespace: string, { line, families = [4], mtuBytes = 1500 }: Line): Promise<void> {
    const [has4, has6] = [families.includes(4), families.includes(6)];
    await ip(
      this.#core,
      `link add line${line} mtu ${mtuBytes} up type veth peer name eth0 mtu ${mtuBytes} netns ${namespace}`,
      ...(has4 ? [`address add 203.0.${line}.1/24 dev line${line}`] : []),
      ...(has6 ? [`address add 2001:db8:${line}::1/64 dev line${line} nodad`] : []),
    );
    await ip(
      namespace,
      "link set eth0 up",
      ...(has4 ? [`address add ${publicAddress(line)}/24 dev eth0`, `route add default via 203.0.${line}.1`] : []),
      ...(has6
        ? [`address add ${publicAddress6(line)}/64 dev eth0 nodad`, `route add default via 2001:db8:${line}::1`]
        : []),
    );
  }
}
