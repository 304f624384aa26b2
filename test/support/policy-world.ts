// Services and containers with rules on the real kernel, without a daemon, and calls between them.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, Socket } from "node:net";
import dnsPacket from "dns-packet";
import type { Kernel, Netns } from "../../src/core/kernel/mod.ts";
import {
  type FlowEvent,
  type Labels,
  type Network,
  type NetworkSpec,
  plainEndpoint,
  policyDigest,
  type SandboxRequest,
  type ServiceWorkload,
  serviceWorkload,
  usualBalancing,
} from "../../src/core/network/mod.ts";
import { testSpec } from "../../src/core/network/testing/records.ts";
import { type IpAddress, parseCidr, parseIp } from "../../src/lib/base/ip.ts";
import { eventually } from "./lab.ts";
import { hostIp, noSwarm, openWorld, outsideIp, shell } from "./network-world.ts";

const signal = new AbortController().signal;

/** The outside namespace has these addresses too, and the host routes them there. */
export const outside = {
  public: parseIp("203.0.113.5"),
  otherPublic: parseIp("198.51.100.7"),
  private: parseIp("192.168.77.5"),
  metadata: parseIp("169.254.77.5"),
  public6: parseIp("2001:db8:f::5"),
} as const;
export const hostIpv6 = parseIp("2001:db8:f::1");

export type PolicyWorld = Awaited<ReturnType<typeof openPolicyWorld>>;
export type Member = Awaited<ReturnType<PolicyWorld["run"]>>;

export async function openPolicyWorld(options: { readonly keeps?: boolean } = {}) {
  const flows: FlowEvent[] = [];
  const swarm = { ...noSwarm, role: "worker", dataPath: { address: hostIp, portHostOrder: 4789 } } as const;
  const world = await openWorld({ ...options, swarm: () => swarm, onFlows: (events) => flows.push(...events) });
  const { public6, ...ipv4 } = outside;
  shell(`ip addr add ${hostIpv6}/64 dev eth0 nodad; ip -n wn-out addr add ${public6}/64 dev eth0 nodad
    ip route add default via ${outsideIp}; ip -n wn-out route add default via ${hostIp}
    ${Object.values(ipv4)
      .map((address) => `ip -n wn-out addr add ${address}/32 dev eth0`)
      .join("\n")}`);
  const services = new Map<string, ServiceWorkload>();
  const overlays = new Map<string, Network>();
  let tasks = 0;
  const specOf = (name: string, n: number, change: Partial<NetworkSpec>) => {
    const pools = [`10.${n}.0.0/24`, `fd00:${n}::/64`].map((subnet) => ({ subnet: parseCidr(subnet), auxiliary: {} }));
    return testSpec(name, { enableIpv6: true, ipam: { driver: "default", options: {}, pools }, ...change });
  };
  const open = async (request: SandboxRequest) => {
    const { netnsPath: path, endpoints } = await world.room.containers.openSandbox(request, signal);
    const [endpoint] = endpoints;
    if (endpoint?.mac === undefined || endpoint.ipv4 === undefined) throw new Error("the sandbox has no address");
    const { mac, ipv4: cidr, ipv6, networkId } = endpoint;
    // A bridge's new port drops frames for a moment.
    const bridge = overlays.has(endpoint.networkName)
      ? `nsenter --net=${world.execRoot}/netns/1-${networkId.slice(0, 10)} `
      : "";
    await eventually(
      "the ports forward",
      () => !/state (?!forwarding)/.test(shell(`bridge link; ${bridge}bridge link`)),
    );
    return { request, path, link: "eth0", mac, ip: cidr.address, ipv6: ipv6?.address ?? cidr.address, endpoints };
  };
  return Object.assign(world, {
    flows,
    /** Creates a network with the subnets 10.N.0.0/24 and fd00:N::/64. */
    async network(driver: "bridge" | "overlay", name: string, n: number, change: Partial<NetworkSpec> = {}) {
      const spec = specOf(name, n, { ...change, driver });
      if (driver === "bridge") return void (await world.room.networks.create(spec, signal));
      const pools = [
        { subnet: parseCidr(`10.${n}.0.0/24`), gateway: parseIp(`10.${n}.0.1`), auxiliary: {} },
        { subnet: parseCidr(`fd00:${n}::/64`), gateway: parseIp(`fd00:${n}::1`), auxiliary: {} },
      ];
      const id = `${n}`.padEnd(25, "o");
      const network: Network = {
        id,
        createdAt: "",
        spec: { ...spec, scope: "swarm" },
        scope: "swarm",
        pools,
        vnis: [4096 + n],
      };
      overlays.set(name, network);
      await world.room.node.installSwarmNetwork({ network, nodeAddress: undefined }, signal);
    },
    /** Sets the labels of services as a manager would, and waits until the kernel follows them. */
    async setServices(labelsByName: Readonly<Record<string, Labels>>) {
      const changed = Object.entries(labelsByName).map(([name, labels]) => {
        const workload = { ...serviceWorkload(name, name, labels), networks: [], meshPorts: [] };
        services.set(name, workload);
        const gateway = labels["weft.egress"]?.replace("service:", "");
        const task = { ...usualBalancing, ...(gateway !== undefined && { egress: [gateway] }) };
        return { serviceId: name, version: 1, task, namedPorts: [], virtualIps: {}, workload };
      });
      world.room.node.updateServiceSettings({ isComplete: false, changed, removed: [] });
      await world.room.policy.inForce(policyDigest(services.values()), signal);
    },
    /** Starts a plain container on a bridge. */
    run: (name: string, network: string, labels: Labels = {}, change: Partial<SandboxRequest> = {}) =>
      open(world.request(name, network, { labels, ...change })),
    /** Starts a task of a service, on a bridge or an overlay. */
    task(service: string, network: string, change: Partial<SandboxRequest> = {}) {
      tasks += 1;
      const overlay = overlays.get(network);
      const address = parseCidr(`10.${(overlay?.vnis[0] ?? 4096) - 4096}.0.${tasks + 10}/24`);
      const task = {
        ...usualBalancing,
        addresses: [address],
        serviceId: service,
        serviceName: service,
        virtualIp: undefined,
        aliases: [],
        ingressPorts: [],
      };
      const endpoint = overlay === undefined ? plainEndpoint(network) : { ...plainEndpoint(overlay.id), task };
      const request = { endpoints: [endpoint], service: { id: service, hasRules: false }, ...change };
      return open(world.request(`${tasks}.${service}`, network, request));
    },
    close: ({ request }: { readonly request: SandboxRequest }) =>
      world.room.containers.closeSandbox(request.sandboxId, signal),
    open,
  });
}

/** Answers over TCP and UDP at these ports of these addresses. TCP servers greet, and then echo. */
export async function serve(
  kernel: Kernel,
  ns: Netns,
  {
    ports,
    addresses = ["0.0.0.0", "::"],
  }: { readonly ports: readonly number[]; readonly addresses?: readonly string[] },
) {
  const stack = new DisposableStack();
  const accepted: Socket[] = [];
  for (const portHostOrder of ports) {
    for (const address of addresses.map(parseIp)) {
      const tcp = createServer((socket) => {
        accepted.push(socket);
        socket.on("error", () => {});
        socket.write("hello");
        socket.pipe(socket);
      });
      await once(tcp.listen({ fd: kernel.openSocket(ns, { type: "tcp", address, portHostOrder }) }), "listening");
      const udp = createSocket(address.includes(":") ? "udp6" : "udp4");
      udp.on("message", (message, from) => udp.send(message, from.port, from.address));
      udp.bind({ fd: kernel.openSocket(ns, { type: "udp", address, portHostOrder }) });
      stack.defer(() => void [tcp.close(), udp.close()]);
    }
  }
  stack.defer(() => {
    for (const socket of accepted) socket.destroy();
  });
  return { accepted, [Symbol.dispose]: () => stack.dispose() };
}

/** Opens a TCP connection and reads the greeting; undefined if it is refused. */
export async function connect(kernel: Kernel, ns: Netns, address: string, port: number): Promise<Socket | undefined> {
  const socket = new Socket({ fd: kernel.openUnbound(ns, address.includes(":") ? "tcp6" : "tcp4") });
  socket.on("error", () => {});
  socket.connect(port, address);
  const isGreeted = await receives(socket).catch((cause: unknown) => {
    throw new Error(`no answer and no refusal from ${address}:${port}`, { cause });
  });
  if (isGreeted) return socket;
  return void socket.destroy();
}

/** Whether data comes before an error. @throws if neither comes, because a refusal must not be silent. */
export async function receives(socket: Socket): Promise<boolean> {
  if (socket.destroyed) return false;
  const timeout = AbortSignal.timeout(30_000);
  return await once(socket, "data", { signal: timeout }).then(
    () => true,
    (error: unknown) => (timeout.aborted ? Promise.reject(error) : false),
  );
}

export function echoes(socket: Socket | undefined): Promise<boolean> {
  if (socket === undefined) return Promise.resolve(false);
  socket.write("ping");
  return receives(socket);
}

/** Whether a server answers. Refusals come as a reset or as an ICMP error. */
export async function reaches(
  kernel: Kernel,
  ns: Netns,
  to: { readonly address: string; readonly port: number; readonly protocol?: "tcp" | "udp" },
): Promise<boolean> {
  if (to.protocol !== "udp") {
    const socket = await connect(kernel, ns, to.address, to.port);
    socket?.destroy();
    return socket !== undefined;
  }
  return (await exchange(kernel, ns, to, Buffer.from("ping"))) !== undefined;
}

async function exchange(
  kernel: Kernel,
  ns: Netns,
  to: { readonly address: string; readonly port: number },
  message: Buffer,
) {
  const isIpv6 = to.address.includes(":");
  const socket = createSocket(isIpv6 ? "udp6" : "udp4");
  socket.bind({
    fd: kernel.openSocket(ns, { type: "udp", address: parseIp(isIpv6 ? "::" : "0.0.0.0"), portHostOrder: 0 }),
  });
  socket.connect(to.port, to.address);
  await once(socket, "connect");
  // The kernel limits the rate of ICMP errors.
  const again = setInterval(() => socket.send(message), 200);
  const timeout = AbortSignal.timeout(30_000);
  socket.send(message);
  try {
    const [answer]: Buffer[] = await once(socket, "message", { signal: timeout });
    return answer;
  } catch (error) {
    if (timeout.aborted) throw new Error(`no answer and no refusal from ${to.address}:${to.port}`, { cause: error });
    return undefined;
  } finally {
    clearInterval(again);
    socket.close();
  }
}

/** A name server that answers with these records, and notes the names that it is asked for. */
export function nameServer(
  kernel: Kernel,
  ns: Netns,
  records: Readonly<Record<string, readonly dnsPacket.Answer[]>>,
  address = outsideIp,
) {
  const queried: string[] = [];
  const socket = createSocket("udp4");
  socket.on("message", (bytes, from) => {
    const { id, questions = [] } = dnsPacket.decode(bytes);
    const name = questions[0]?.name ?? "";
    queried.push(name);
    const answer = dnsPacket.encode({ type: "response", id, questions, answers: [...(records[name] ?? [])] });
    socket.send(answer, from.port, from.address);
  });
  socket.bind({ fd: kernel.openSocket(ns, { type: "udp", address, portHostOrder: 53 }) });
  return { queried, [Symbol.dispose]: () => void socket.close() };
}

/** The addresses that a container's resolver gives for a name; undefined if it says that there is no such name. */
export async function lookUp(
  kernel: Kernel,
  ns: Netns,
  name: string,
  type: "A" | "AAAA" = "A",
): Promise<readonly IpAddress[] | undefined> {
  const query = dnsPacket.encode({
    type: "query",
    id: 1,
    flags: dnsPacket.RECURSION_DESIRED,
    questions: [{ name, type }],
  });
  const bytes = await exchange(kernel, ns, { address: "127.0.0.11", port: 53 }, query);
  if (bytes === undefined) throw new Error("the resolver does not listen");
  const { answers = [], flags = 0 } = dnsPacket.decode(bytes);
  if ((flags & 0xf) === 3) return undefined;
  return answers.flatMap((record) => (record.type === "A" || record.type === "AAAA" ? [parseIp(record.data)] : []));
}
