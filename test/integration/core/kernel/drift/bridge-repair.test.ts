// Tests that the daemon restores what somebody destroys. Within a second everything is as before, and a connection
// through a published port goes on all the time.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { Socket } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Kernel, Netns } from "../../../../../src/core/kernel/mod.ts";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import type { Log } from "../../../../../src/lib/base/log.ts";
import { hostIp, inOwnMachine, openWorld, shell, tcpCall, tcpServer } from "../../../../support/network-world.ts";

const signal = new AbortController().signal;
const publishedPort = 18080;
const publish = {
  protocol: "tcp" as const,
  containerPort: 80,
  hostAddress: undefined,
  hostPortFirst: publishedPort,
  hostPortLast: publishedPort,
};
/**
 * Within a second everything must be right again. On a busy machine, where even looking takes long, the test looks as
 * often, but for longer.
 */
let limitMs = 1000;
const looksWaitedFor = 15;

/** A connection that sends something every few milliseconds and counts what comes back. */
class Talk implements AsyncDisposable {
  readonly #socket: Socket;
  readonly #timer: NodeJS.Timeout;
  #sent = 0;
  #received = "";
  fault: string | undefined;

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#timer = setInterval(() => socket.write(`${this.#sent++};`), 5);
    socket.on("data", (data) => (this.#received += String(data)));
    socket.on("error", (error) => (this.fault = error.message));
    socket.on("close", () => (this.fault ??= "closed"));
  }

  static open(kernel: Kernel, ns: Netns, to: { readonly ip: string; readonly port: number }): Promise<Talk> {
    const socket = new Socket({ fd: kernel.openUnbound(ns, "tcp4") });
    return new Promise((resolve, reject) => {
      socket.once("error", reject);
      socket.connect(to.port, to.ip, () => resolve(new Talk(socket)));
    });
  }

  /** Checks that everything that has been sent by now comes back, complete and in order. */
  async goesOn(act: string): Promise<void> {
    const expected = `${Array.from({ length: this.#sent }, (_, i) => i).join(";")};`;
    // TCP sends again after a while, waiting twice as long each time.
    const end = performance.now() + 3 * limitMs;
    while (!this.#said().startsWith(expected)) {
      assert.equal(this.fault, undefined, `${act}: the connection broke`);
      if (performance.now() > end) throw new Error(`${act}: the connection stands still`);
      await sleep(5);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    this.#socket.destroy();
  }

  /** The answers without the server's greeting. */
  #said(): string {
    return this.#received.slice(this.#received.indexOf("\n") + 1);
  }
}

function inNetns(path: string, command: string): string {
  return execFileSync("nsenter", [`--net=${path}`, "sh", "-c", command], { encoding: "utf8" });
}

/** Shows everything that the daemon has made, without numbers and names that the kernel chooses anew. */
function picture(path: string): string {
  const links = "ip -br link; ip -br addr; ip route; ip -6 route";
  const settings = ["ip_forward", "conf/docker0/route_localnet"].map((name) => `/proc/sys/net/ipv4/${name}`).join(" ");
  const host = shell(`${links}; ip -br link show type bridge_slave; cat ${settings}`).replaceAll(
    /([0-9a-f]{2}:){5}[0-9a-f]{2}/g,
    "",
  );
  const tables = ["ip weft", "ip6 weft"].map((table) => sorted(shell(`nft -s list table ${table}`)));
  const inside = inNetns(path, `${links}; nft list ruleset`);
  return [host, ...tables, inside]
    .join("\n--\n")
    .replaceAll(/@if\d+|fe80::\S*|,?(LOWER_UP|M-DOWN)/g, "")
    .replaceAll(/\b(UNKNOWN|UP) +/g, "")
    .split("\n")
    .map((line) => line.trimEnd().replaceAll(/ +/g, " "))
    .filter((line) => !/linkdown|proto kernel metric 256/.test(line))
    .toSorted()
    .join("\n");
}

/** Like `picture`. A machine that is slow to look gets more time for repairs. */
function patientPicture(path: string): string {
  const start = performance.now();
  const found = picture(path);
  limitMs = Math.max(limitMs, looksWaitedFor * (performance.now() - start));
  return found;
}

/** Sorts the elements of a listing, because they have no order of their own. */
function sorted(listing: string): string {
  return listing.replaceAll(/elements = \{([^}]*)\}/g, (_, list: string) =>
    list
      .split(",")
      .map((item) => item.trim())
      .sort()
      .join(", "),
  );
}

async function within(limit: number, what: string, look: () => string, wanted: string): Promise<number> {
  const start = performance.now();
  for (;;) {
    const found = look();
    const took = performance.now() - start;
    if (found === wanted) return took;
    if (took > limit) {
      assertSame(found, wanted, what);
      assert.fail(what);
    }
    await sleep(10);
  }
}

/** A log that keeps messages of at least `warn`, and counts repairs. */
function listeningLog(): { readonly log: Log; readonly warnings: string[]; readonly repairs: unknown[] } {
  const warnings: string[] = [];
  const repairs: unknown[] = [];
  const log: Log = {
    error: (message) => void warnings.push(message),
    warn: (message) => void warnings.push(message),
    info: (message, facts) => {
      if (message.startsWith("restored")) repairs.push(facts);
    },
    debug: () => {},
    child: () => log,
  };
  return { log, warnings, repairs };
}

inOwnMachine(import.meta.filename, () => {
  test("whatever is taken away is back within a second, and connections go on", async (t) => {
    const { log, warnings, repairs } = listeningLog();
    await using world = await openWorld({ keeps: true, log });
    const { room, kernel } = world;
    const web = await room.containers.openSandbox(world.request("web", "bridge", { publish: [publish] }), signal);
    const path = web.netnsPath;
    using _server = closing(await tcpServer(kernel, { path }, 80));
    await using talk = await Talk.open(kernel, world.outside, { ip: hostIp, port: publishedPort });
    const veth = shell("ip -o link | grep -o 'veth[0-9a-f]*'").trim();
    await sleep(100);
    const before = patientPicture(path);
    await sleep(100);
    assert.deepEqual(repairs, [], "making it was no drift");

    const acts: readonly (readonly [name: string, act: () => unknown])[] = [
      ["nft flush ruleset", () => shell("nft flush ruleset")],
      ["a table", () => shell("nft delete table ip weft")],
      ["an element", () => shell(`nft 'delete element ip weft everywhere { tcp . ${publishedPort} }'`)],
      ["rules", () => shell("nft flush chain ip weft forward")],
      ["a set's elements", () => shell("nft flush set ip weft bridges")],
      ["a veth", () => shell(`ip link del ${veth}`)],
      ["the container's end", () => inNetns(path, "ip link del eth0")],
      ["a bridge", () => shell("ip link del docker0")],
      ["a bridge's address", () => shell("ip addr flush dev docker0")],
      ["a host's route", () => shell("ip route del 172.17.0.0/16")],
      ["a bridge is down", () => shell("ip link set docker0 down")],
      ["a bridge is down and up", () => shell("ip link set docker0 down; ip link set docker0 up")],
      ["a veth is down", () => shell(`ip link set ${veth} down`)],
      ["a veth is off its bridge", () => shell(`ip link set ${veth} nomaster`)],
      ["a veth is renamed", () => shell(`ip link set ${veth} down; ip link set ${veth} name x0; ip link set x0 up`)],
      ["the container's link is down", () => inNetns(path, "ip link set eth0 down")],
      ["the container's default route", () => inNetns(path, "ip route del default")],
      ["the container's subnet route", () => inNetns(path, "ip route flush dev eth0")],
      ["the container's address", () => inNetns(path, "ip addr flush dev eth0")],
      // The host learns the wrong address at once. This also happens by chance if the container asks for somebody at
      // this moment.
      [
        "the container's hardware address",
        () =>
          inNetns(
            path,
            "ip link set eth0 address 02:11:22:33:44:55; busybox arping -qA -c1 -I eth0 172.17.0.2 || true",
          ),
      ],
      ["the container's loopback", () => inNetns(path, "ip link set lo down")],
      ["forwarding", () => shell("sysctl -qw net.ipv4.ip_forward=0")],
      ["forwarding, all", () => shell("sysctl -qw net.ipv4.conf.all.forwarding=0")],
      ["route_localnet", () => shell("sysctl -qw net.ipv4.conf.docker0.route_localnet=0")],
      ["the namespace's file", () => shell(`umount -l ${path}; rm ${path}`)],
    ];
    for (const [name, act] of acts) {
      await t.test(name, async () => {
        const count = repairs.length;
        patientPicture(path);
        act();
        const took = await within(limitMs, name, () => safely(() => picture(path)), before);
        await talk.goesOn(name);
        const call = { ip: hostIp, port: publishedPort, timeoutMs: limitMs };
        assert.equal(await tcpCall(kernel, world.outside, call), "192.0.2.2", name);
        t.diagnostic(`${name}: ${Math.round(took)} ms, ${repairs.length - count} repairs`);
        await sleep(0);
      });
    }
    assert.deepEqual(warnings, []);
  });

  test("what happened while the daemon was away is put right at its start", async () => {
    await using world = await openWorld({ keeps: true });
    await world.room.networks.create(testSpec("front"), signal);
    const request = world.request("web", "front", { publish: [publish] });
    const { netnsPath: path } = await world.room.containers.openSandbox(request, signal);
    const before = picture(path);
    const veth = shell("ip -o link | grep -o 'veth[0-9a-f]*'").trim();
    const acts = [
      "nft flush ruleset",
      "nft flush chain ip weft forward; nft flush chain ip weft publish; nft flush map ip weft everywhere",
      `ip link del ${veth}`,
      "ip link del $(ip -o link show type bridge | grep -o 'br-[0-9a-f]*')",
      "sysctl -qw net.ipv4.ip_forward=0",
    ];
    for (const act of acts) {
      await world.restart(() => shell(act));
      await world.room.containers.openSandbox(request, signal);
      await world.room.containers.recovered(new Set([request.sandboxId]), signal);
      using _server = closing(await tcpServer(world.kernel, { path }, 80));
      const call = { ip: hostIp, port: publishedPort, timeoutMs: limitMs };
      assert.equal(await tcpCall(world.kernel, world.outside, call), "192.0.2.2", act);
      assertSame(withoutPorts(picture(path)), withoutPorts(before), act);
    }
  });

  test("inside a container: its resolver's redirection is kept, and what somebody else has there is left alone", async () => {
    const { log, repairs } = listeningLog();
    await using world = await openWorld({ keeps: true, log });
    await world.room.networks.create(testSpec("front"), signal);
    const { netnsPath: path } = await world.room.containers.openSandbox(world.request("app", "front"), signal);
    inNetns(path, "ip addr add 10.9.9.9/32 dev eth0; nft add table ip theirs");
    const before = picture(path);
    inNetns(path, "nft delete table ip weft-dns");
    await within(limitMs, "the redirection", () => safely(() => picture(path)), before);
    // Somebody who replaces the default route wants another one, so it stays.
    inNetns(path, "ip route replace default dev eth0; ip addr del 10.9.9.9/32 dev eth0; nft delete table ip theirs");
    await sleep(100);
    assert.match(inNetns(path, "ip route"), /^default dev eth0/m);
    assert.equal(repairs.length, 1);
  });

  test("a container that controls its network is not corrected, but gets back what goes with its link", async () => {
    const { log, repairs } = listeningLog();
    await using world = await openWorld({ keeps: true, log });
    const request = world.request("vpn", "bridge", { controlsNetwork: true });
    const { netnsPath: path } = await world.room.containers.openSandbox(request, signal);
    const before = picture(path);
    inNetns(path, "ip route del default; ip route add default dev lo; ip link set eth0 mtu 1400");
    const changed = inNetns(path, "ip route; ip -o link");
    await sleep(100);
    await world.restart();
    await world.room.containers.openSandbox(request, signal);
    assert.equal(
      inNetns(path, "ip route"),
      changed.slice(0, inNetns(path, "ip route").length),
      "its route outlives us",
    );
    assert.deepEqual(repairs, []);
    inNetns(path, "ip route del default dev lo; ip link del eth0");
    await within(limitMs, "its link", () => safely(() => picture(path)), before);
  });

  test("somebody who keeps taking things away is answered less and less often, and the log says so once", async () => {
    const { log, warnings, repairs } = listeningLog();
    await using world = await openWorld({ keeps: true, log });
    const isThere = () => shell("nft list tables").includes("table ip weft\n");
    const end = performance.now() + 30_000;
    while (warnings.length === 0 && performance.now() < end) {
      if (isThere()) shell("nft delete table ip weft");
      await sleep(10);
    }
    await sleep(100);
    assert.ok(repairs.length >= 2 && repairs.length <= 21, `${repairs.length} repairs`);
    assert.equal(warnings.length, 1, warnings.join());
    await world.room[Symbol.asyncDispose]();
  });
});

/** Checks something. While it is away, the look may fail. */
function safely(look: () => string): string {
  try {
    return look();
  } catch (error) {
    return String(error);
  }
}

/** Removes the resolver's own ports, which every daemon chooses anew. */
function withoutPorts(text: string): string {
  return text.replaceAll(/dport set \d+|sport \d+|comment .*/g, "");
}

function assertSame(found: string, wanted: string, what: string): void {
  const [is, was] = [found.split("\n"), wanted.split("\n")];
  const more = is.filter((line) => !was.includes(line));
  assert.deepEqual({ more, less: was.filter((line) => !is.includes(line)) }, { more: [], less: [] }, what);
}

function closing(server: { close(): unknown }): Disposable {
  return { [Symbol.dispose]: () => void server.close() };
}
