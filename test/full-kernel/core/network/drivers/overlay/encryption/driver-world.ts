// Hosts on one wire, and an attacker on it, for network/drivers/overlay/encryption/driver.test.ts.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { EncryptionReport, Endpoint, Network, OverlayPeer } from "../../../../../../../src/core/network/mod.ts";
import {
  type IpAddress,
  ipToBytes,
  macFromIpv4,
  macToBytes,
  parseCidr,
  parseIp,
  parseMac,
} from "../../../../../../../src/lib/base/ip.ts";
import { type PingOptions, Pings } from "../../../../../../support/pings.ts";
import type { FromHost, ToHost } from "./driver-host.ts";

const script = fileURLToPath(new URL("driver-host.ts", import.meta.url));

/** An overlay of a cluster store, which goes with its last endpoint. In a swarm, the agent would have to remove it. */
export function testNetwork(number: number, options: Record<string, string>): Network {
  return {
    id: `secret${number}`.padEnd(25, "0"),
    createdAt: "",
    scope: "global",
    spec: {
      name: `secret${number}`,
      driver: "overlay",
      scope: "global",
      ipam: { driver: "default", options: {}, pools: [] },
      enableIpv4: true,
      enableIpv6: false,
      internal: false,
      attachable: true,
      ingress: false,
      configOnly: false,
      configFrom: undefined,
      options,
      labels: {},
    },
    pools: [{ subnet: parseCidr(`10.80.${number}.0/24`), gateway: parseIp(`10.80.${number}.1`), auxiliary: {} }],
    vnis: [4100 + number],
  };
}

export function testEndpoint(network: Network, name: string, last: number): Endpoint {
  const ipv4 = { address: parseIp(`${network.pools[0]?.subnet.address.replace(/0$/, "")}${last}`), prefix: 24 };
  return {
    id: createHash("sha256").update(name).digest("hex"),
    networkId: network.id,
    networkName: network.spec.name,
    sandboxId: `sandbox-${name}`,
    containerId: name,
    containerName: name,
    request: plainEndpoint(network.spec.name),
    mac: macFromIpv4(ipv4.address),
    ipv4,
    ipv6: undefined,
    gateway: undefined,
    gateway6: undefined,
    dnsNames: [],
    interfaceName: "eth0",
    attachmentId: undefined,
    ports: [],
  };
}

export const addressOf = (endpoint: Endpoint): IpAddress => (endpoint.ipv4 as { address: IpAddress }).address;

/** The ring whose youngest key has this Lamport time. Each seed stands for a manager of its own. */
export function keysAt(time: number, seed = 0) {
  return [time - 2, time - 1, time].map((one) => {
    return { key: createHash("sha256").update(`${seed} ${one}`).digest("hex").slice(0, 32), time: one };
  });
}

type Ask = ToHost extends infer M ? (M extends unknown ? Omit<M, "id"> : never) : never;
type Done = FromHost & { kind: "done" };
/** The report as JSON: it has numbers in place of big integers. */
export type Report = {
  [K in keyof EncryptionReport]: EncryptionReport[K];
};

/** A network namespace with an address on the wire, and a process of its own that may be killed. */
export class Host {
  readonly number: number;
  readonly directory: string;
  readonly published = new Map<string, readonly [networkId: string, peer: OverlayPeer]>();
  others: readonly Host[] = [];
  #child: ChildProcess | undefined;
  #next = 1;
  readonly #waiting = new Map<number, { resolve: (done: Done) => void; reject: (error: Error) => void }>();

  constructor(number: number, directory: string) {
    this.number = number;
    this.directory = directory;
  }

  get namespace(): string {
    return `wn330h${this.number}`;
  }

  get address(): IpAddress {
    return parseIp(`192.168.233.${this.number}`);
  }

  get isRunning(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  async start({ keeps = false } = {}): Promise<void> {
    const ready = this.#wait(0);
    // `ip netns exec` would not do: its own mount namespace would take the sandboxes with it when the process is
    // killed.
    const program = [process.execPath, script, this.directory, this.address, keeps ? "keeps" : "lets"];
    const child = spawn("nsenter", [`--net=/run/netns/${this.namespace}`, "--", ...program], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    this.#child = child;
    child.on("message", (message: FromHost) => this.#receive(message));
    child.on("exit", () => {
      for (const { reject } of this.#waiting.values()) reject(new Error(`${this.namespace} has ended`));
      this.#waiting.clear();
    });
    await ready;
    for (const other of this.others) await other.tellAll(this);
  }

  async kill(): Promise<void> {
    const child = this.#child;
    if (child === undefined || !this.isRunning) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGKILL");
    await ended;
  }

  async ask(message: Ask): Promise<string> {
    const id = this.#next++;
    const done = this.#wait(id);
    this.#child?.send({ ...message, id });
    const answer = await done;
    if (answer.error !== undefined) throw new Error(answer.error);
    return answer.output ?? "";
  }

  join = (network: Network, endpoint: Endpoint) => this.ask({ kind: "join", network, endpoint });
  leave = (network: Network, endpoint: Endpoint) => this.ask({ kind: "leave", network, endpoint });
  keys = (keys: ReturnType<typeof keysAt>) => this.ask({ kind: "keys", keys });
  exec = (...command: readonly string[]) => this.ask({ kind: "exec", command });

  async report(): Promise<Report> {
    return JSON.parse(await this.ask({ kind: "report" })) as Report;
  }

  async heard(): Promise<readonly string[]> {
    return JSON.parse(await this.ask({ kind: "heard" })) as readonly string[];
  }

  async tellAll(to: Host): Promise<void> {
    for (const [endpointId, [networkId, peer]] of this.published) {
      await to.ask({ kind: "peer", networkId, endpointId, peer });
    }
  }

  #wait(id: number): Promise<Done> {
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
  }

  #receive(message: FromHost): void {
    if (message.kind === "done") {
      this.#waiting.get(message.id)?.resolve(message);
      this.#waiting.delete(message.id);
      return;
    }
    const { networkId, endpointId, peer } = message;
    if (peer === undefined) this.published.delete(endpointId);
    else this.published.set(endpointId, [networkId, peer]);
    // A host that is down on purpose is told everything when it comes back.
    for (const other of this.others) {
      if (other.isRunning) other.ask({ kind: "peer", networkId, endpointId, peer }).catch(() => undefined);
    }
  }
}

/**
 * The traffic that has crossed the wire. `clear` counts VXLAN datagrams by VNI, including those quoted in ICMP errors.
 */
export interface Seen {
  /** ESP packets by `SOURCE DESTINATION SPI`. */
  readonly esp: Readonly<Record<string, number>>;
  /** VXLAN datagrams by `SOURCE DESTINATION VNI`. */
  readonly clear: Readonly<Record<string, number>>;
  readonly fragments: number;
  readonly longest: number;
}

/**
 * The wire between the hosts, with a process that hears everything that the hosts send, and can send any frame. It does
 * not hear its own frames.
 */
export class Wire {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  private constructor(child: ChildProcess) {
    this.#child = child;
    if (child.stdout === null) throw new Error("no output");
    this.#lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  }

  static async lay(hosts: readonly Host[]): Promise<Wire> {
    const ip = (...args: readonly string[]) => execFileSync("ip", args);
    ip("netns", "add", wireNamespace);
    ip("-n", wireNamespace, "link", "add", "wire", "type", "bridge");
    ip("-n", wireNamespace, "link", "set", "wire", "up");
    for (const { namespace, number, address } of hosts) {
      ip("netns", "add", namespace);
      const link = ["link", "add", "eth0", "netns", namespace, "address", hostMac(number), "type", "veth"];
      ip(...link, "peer", "name", `p${number}`, "netns", wireNamespace);
      ip("-n", wireNamespace, "link", "set", `p${number}`, "master", "wire", "up");
      ip("-n", namespace, "addr", "add", `${address}/24`, "dev", "eth0");
      for (const name of ["lo", "eth0"]) ip("-n", namespace, "link", "set", name, "up");
    }
    const child = spawn("nsenter", [`--net=/run/netns/${wireNamespace}`, "python3", "-u", "-c", wireScript], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const wire = new Wire(child);
    await wire.#lines.next();
    return wire;
  }

  /** The traffic since `forget`. */
  async seen(): Promise<Seen> {
    return (await this.#ask({ op: "seen" })) as Seen;
  }

  async forget(): Promise<void> {
    await this.#ask({ op: "forget" });
  }

  /** The last ESP frame from one host to another. */
  async last(from: Host, to: Host): Promise<Uint8Array> {
    const hex = (await this.#ask({ op: "last", pair: `${from.address} ${to.address}` })) as string;
    return Uint8Array.from(Buffer.from(hex, "hex"));
  }

  async send(to: Host, ...frames: readonly Uint8Array[]): Promise<void> {
    await this.#ask({
      op: "send",
      port: `p${to.number}`,
      frames: frames.map((one) => Buffer.from(one).toString("hex")),
    });
  }

  cut(hosts: readonly Host[]): void {
    this.#child.kill("SIGKILL");
    for (const name of [wireNamespace, ...hosts.map(({ namespace }) => namespace)]) {
      execFileSync("ip", ["netns", "del", name]);
    }
  }

  async #ask(question: unknown): Promise<unknown> {
    this.#child.stdin?.write(`${JSON.stringify(question)}\n`);
    const { value } = await this.#lines.next();
    return JSON.parse(value as string);
  }
}

const wireNamespace = "wn330wire";

/** The switch's ports are `p1`, `p2`, …. What a port has received is what its host has sent. */
const wireScript = `
import json, queue, select, socket, struct, sys
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
s.setsockopt(socket.SOL_SOCKET, 33, 64 << 20)
def none(): return {"esp": {}, "clear": {}, "fragments": 0, "longest": 0}
seen, last = none(), {}
def look():
    while select.select([s], [], [], 0)[0]:
        f, at = s.recvfrom(70000)
        if at[2] == 4 or not at[0].startswith("p") or f[12:14] != b"\\x08\\x00": continue
        ip = f[14:]; h = (ip[0] & 15) * 4
        pair = socket.inet_ntoa(ip[12:16]) + " " + socket.inet_ntoa(ip[16:20])
        frag = struct.unpack(">H", ip[6:8])[0] & 0x3fff
        if frag: seen["fragments"] += 1
        if ip[9] in (17, 50): seen["longest"] = max(seen["longest"], len(ip))
        if ip[9] == 50 and not frag & 0x1fff:
            key = "%s %d" % (pair, struct.unpack(">I", ip[h:h + 4])[0])
            seen["esp"][key] = seen["esp"].get(key, 0) + 1; last[pair] = f.hex()
        if ip[9] == 17 and not frag & 0x1fff and ip[h + 2:h + 4] == b"\\x12\\xb5":
            key = "%s %d" % (pair, int.from_bytes(ip[h + 12:h + 15], "big"))
            seen["clear"][key] = seen["clear"].get(key, 0) + 1
        quoted = ip[h + 8:]
        if ip[9] == 1 and ip[h] in (3, 11, 12) and quoted[9] == 17 and quoted[22:24] == b"\\x12\\xb5":
            key = "%s %d" % (pair, int.from_bytes(quoted[32:35], "big"))
            seen["clear"][key] = seen["clear"].get(key, 0) + 1
print("ready")
while True:
    ready, _, _ = select.select([s, sys.stdin], [], [])
    look()
    if sys.stdin not in ready: continue
    line = sys.stdin.readline()
    if not line: break
    q = json.loads(line); answer = None
    if q["op"] == "seen": answer = seen
    if q["op"] == "forget": seen = none()
    if q["op"] == "last": answer = last[q["pair"]]
    if q["op"] == "send":
        out = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); out.bind((q["port"], 0))
        for f in q["frames"]: out.send(bytes.fromhex(f))
        out.close()
    print(json.dumps(answer))
`;

import { plainEndpoint } from "../../../../../../../src/core/network/mod.ts";

function hostMac(number: number): string {
  return `02:33:00:00:00:0${number}`;
}

/**
 * A VXLAN datagram in clear, as one host would send it to another. It contains a datagram to port 9 of a container with
 * the word `text`.
 *
 * @param fragmentBytes splits it into fragments with this many bytes of IP payload.
 */
export function cleartext(
  options: Datagram & { readonly from: Host; readonly to: Host; readonly fragmentBytes?: number },
): readonly Uint8Array[] {
  const { from, to, fragmentBytes = 1400 } = options;
  const outer = udp(50000, 4789, vxlanFrame(options));
  const pieces: Uint8Array[] = [];
  for (let at = 0; at < outer.length; at += fragmentBytes) {
    const payload = outer.subarray(at, at + fragmentBytes);
    const more = at + fragmentBytes < outer.length;
    const packet = ip(from.address, to.address, { payload, id: 77, fragment: (more ? 0x2000 : 0) | (at / 8) });
    pieces.push(ethernet(parseMac(hostMac(from.number)), parseMac(hostMac(to.number)), [packet]));
  }
  return pieces;
}

interface Datagram {
  readonly network: Network;
  readonly source: Endpoint;
  readonly target: Endpoint;
  readonly text: string;
}

/** A datagram between two endpoints, behind its VXLAN header. */
export function vxlanFrame({ network, source, target, text }: Datagram): Buffer {
  const inner = ethernet(source.mac, target.mac, [
    ip(addressOf(source), addressOf(target), { payload: udp(1234, 9, Buffer.from(text)) }),
  ]);
  return Buffer.concat([u32(0x08000000), u32((network.vnis[0] as number) << 8), inner]);
}

function ethernet(source: Endpoint["mac"], target: Endpoint["mac"], payload: readonly Uint8Array[]): Uint8Array {
  if (source === undefined || target === undefined) throw new Error("no hardware address");
  return Buffer.concat([macToBytes(target), macToBytes(source), Uint8Array.from([8, 0]), ...payload]);
}

function ip(
  source: IpAddress,
  target: IpAddress,
  { payload, id = 1, fragment = 0 }: { readonly payload: Uint8Array; readonly id?: number; readonly fragment?: number },
): Uint8Array {
  const header = Buffer.alloc(20);
  header[0] = 0x45;
  header.writeUInt16BE(20 + payload.length, 2);
  header.writeUInt16BE(id, 4);
  header.writeUInt16BE(fragment, 6);
  header[8] = 64;
  header[9] = 17;
  header.set(ipToBytes(source), 12);
  header.set(ipToBytes(target), 16);
  let sum = 0;
  for (let i = 0; i < 20; i += 2) sum += header.readUInt16BE(i);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  header.writeUInt16BE(~sum & 0xffff, 10);
  return Buffer.concat([header, payload]);
}

/** A UDP datagram without a checksum, which IPv4 allows. */
function udp(source: number, target: number, payload: Uint8Array): Uint8Array {
  const header = Buffer.alloc(8);
  header.writeUInt16BE(source, 0);
  header.writeUInt16BE(target, 2);
  header.writeUInt16BE(8 + payload.length, 4);
  return Buffer.concat([header, payload]);
}

function u32(value: number): Uint8Array {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value >>> 0);
  return bytes;
}

/** Sends echo requests from one container to another. */
export function pingsFrom(host: Host, from: Endpoint, to: Endpoint, options?: PingOptions): Pings {
  return new Pings(`${host.directory}/${from.sandboxId}`, addressOf(to), options);
}
