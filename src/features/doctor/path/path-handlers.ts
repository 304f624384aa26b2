import * as z from "zod";
import type { Netns } from "../../../core/kernel/mod.ts";
import type { NameServer, NetworkInspector, Networks, Sandbox } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import { anyAddress, familyOf, formatCidr, type IpAddress, parseCidr } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import { shortName } from "../../../lib/base/task-name.ts";
import type { Query } from "../../../lib/wire/dns/mod.ts";
import type {
  ConnectRequest,
  DescribeRequest,
  DoctorCalls,
  FindingsRequest,
  ListenRequest,
  ProbeHostRequest,
  ProbeRequest,
  StopListeningRequest,
  TestFirewallRequest,
  TryCallRequest,
} from "../../../lib/wire/gen/node_doctor_pb.ts";
import { ipField, portField } from "../../../lib/wire/json/fields.ts";
import type { NodeHandlers } from "../../../swarm/shared/mod.ts";
import { gatewayOverlapsIn, hasIngressConflict } from "../host/gateway-bridge.ts";
import { readGroupMembers } from "../host/multicast-groups.ts";
import type { LinkMeter } from "../links/meter.ts";
import type { Finding } from "../model.ts";
import { maxFindingsOfHost } from "../nodes/read.ts";
import { efforts, sendSeries, watchStalls } from "../probe-series.ts";
import { icmpEcho, type Listener, listenForProbes, smallProbeBytes, tryConnection, udpEcho } from "../probes.ts";
import { type DescribeOptions, describeHost, endpointOf, findByTerm, linksIn } from "./describe.ts";
import { countFrames } from "./frame-counter.ts";
import { type LimitSources, readLimits } from "./limits.ts";
import { readConnectionsTo } from "./listeners.ts";
import { type Refusals, readRefusals, since } from "./refusals.ts";
import { readHostsEntries, readResolverSettings } from "./resolver-files.ts";
import type { AsSent, HostDescription, Reach, Received } from "./responses.ts";
import { connectToAll, type ProbeSockets, runProbes } from "./run-probes.ts";
import { type TriedCall, tryCall } from "./try-call.ts";

export interface PathHandlersOptions extends DescribeOptions {
  readonly networks: Pick<Networks, "sandbox" | "encryption" | "list" | "firewallWarnings">;
  readonly examiner: NetworkInspector;
  readonly usage: LimitSources["usage"];
  readonly random: Random;
  readonly log: Log;
  readonly links: Pick<LinkMeter, "measure" | "read" | "blockedHosts">;
  /** The findings about this host. */
  readonly findings: (request: FindingsRequest, signal: AbortSignal) => Promise<readonly Finding[]>;
}

// Addresses and tickets go into rules of nftables, and a manager has them from another node.
const ticketField = z.string().regex(/^\w{1,64}$/);
const sides = { container: z.string(), network: z.string(), peer: ipField.optional() };
const listenRequest = z.object({ ...sides, from: ipField.optional() });
const probeHostRequest = z.object({ address: ipField, port: portField, ticket: ticketField });
const targetsField = z.array(z.object({ address: ipField, port: portField })).max(20);
const connectRequest = z.object({ targets: targetsField, isThorough: z.boolean() });
const tryCallRequest = z.object({ container: z.string(), host: z.string().min(1).max(254), port: portField });
const probeRequest = z.object({
  ...sides,
  address: ipField,
  ticket: ticketField,
  probePort: portField,
  name: z.string().max(1000),
  targets: targetsField,
  isTcpOnly: z.boolean(),
  isThorough: z.boolean().default(false),
  usesPings: z.boolean().default(false),
});

/** A listener ends after this time, because the doctor that requested it may not ask again. */
const listenForMs = 15_000;
/** The number of examinations that one host takes part in at the same time. */
const maxListening = 16;

interface Side {
  readonly container: string;
  readonly network: string;
}

interface Receiver {
  readonly listener: Listener;
  /** The process of the container that listens; undefined for the host itself. */
  readonly pid: number | undefined;
  readonly refusedBefore: Refusals;
  readonly frames: Awaited<ReturnType<typeof countFrames>> | undefined;
  readonly stalls: ReturnType<typeof watchStalls>;
  readonly timer: Disposable;
}

/**
 * Handles the doctor's calls about containers on this host. All that it sets up for an examination is removed, even if the
 * other host does not ask again.
 */
export class PathHandlers implements NodeHandlers<typeof DoctorCalls>, AsyncDisposable {
  readonly #options: PathHandlersOptions;
  readonly #receivers = new Map<string, Receiver>();

  constructor(options: PathHandlersOptions) {
    this.#options = options;
  }

  describe({ term }: DescribeRequest): Promise<HostDescription> {
    return describeHost(this.#options, term);
  }

  readLimits({ term }: DescribeRequest, signal: AbortSignal) {
    return readLimits(this.#findRunning(term).record.id, this.#options, signal);
  }

  async listFailingJobs() {
    const errors = this.#options.swarm.leaderJobs.failures();
    if (errors === undefined) throw new EngineError("unavailable", "the leader is changing");
    return { errors };
  }

  async listFindings(request: FindingsRequest, signal: AbortSignal) {
    const findings = await this.#options.findings(request, signal);
    return { findings: findings.slice(0, maxFindingsOfHost), isThorough: request.isThorough };
  }

  measureLinks() {
    return this.#options.links.measure();
  }

  readLinks() {
    return this.#options.links.read();
  }

  async listBlockedHosts() {
    const { dataPath, links, networks, swarm } = this.#options;
    const overlaps = gatewayOverlapsIn(await networks.list());
    const own = dataPath();
    return {
      dataPath: own?.address,
      isSeparate: own && own.isBehindNat !== true && own.address !== swarm.info().nodeAddress,
      hosts: links.blockedHosts(),
      hasIngressConflict: hasIngressConflict(overlaps),
    };
  }

  async listLanAddresses() {
    const addresses = this.#options.examiner.lanAddresses();
    return { addresses: addresses.map((one) => ({ ...one, subnet: formatCidr(one.subnet) })) };
  }

  async testFirewall({ ports }: TestFirewallRequest, signal: AbortSignal) {
    const planned = ports.map(({ protocol, hostPort, hostRanges }) => ({
      protocol,
      hostPort,
      hostRanges: hostRanges.length === 0 ? undefined : hostRanges.map(parseCidr),
    }));
    return { warnings: [...(await this.#options.networks.firewallWarnings(planned, signal))] };
  }

  async listGroupMembers(_request: unknown, signal: AbortSignal) {
    return { members: await readGroupMembers(this.#options, signal) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#receivers.keys()].map((ticket) => this.#forget(ticket)));
  }

  async listen(request: ListenRequest, signal: AbortSignal) {
    const checked = listenRequest.parse(request);
    const { sandbox, endpoint, pid } = this.#find(checked);
    const ticket = newHexId(this.#options.random).slice(0, 16);
    const inner = checked.from === undefined ? undefined : ([checked.from, endpoint.address] as const);
    const frames = await this.#countFrames(ticket, { ...checked, inner }, signal);
    const receiver = { pid, frames, refusedBefore: await readRefusals(pid) };
    try {
      return await this.#receive(ticket, { path: sandbox.netnsPath }, endpoint.address, receiver);
    } catch (error) {
      throw this.#explain(error, checked);
    }
  }

  async listenOnHost() {
    const dataPath = this.#options.dataPath();
    if (dataPath === undefined) throw new EngineError("unavailable", "this node is not in a swarm");
    const address = dataPath.isBehindNat ? anyAddress[familyOf(dataPath.address)] : dataPath.address;
    const receiver = {
      pid: undefined,
      frames: undefined,
      refusedBefore: { damaged: 0, undecrypted: 0, overflowed: 0 },
    };
    return await this.#receive(newHexId(this.#options.random).slice(0, 16), "host", address, receiver);
  }

  async #receive(
    ticket: string,
    ns: Netns,
    address: IpAddress,
    receiver: Omit<Receiver, "listener" | "stalls" | "timer">,
  ) {
    const { kernel, clock } = this.#options;
    try {
      if (this.#receivers.size >= maxListening)
        throw new EngineError("exhausted", "too many checks at the same time; try again");
      const listener = listenForProbes(kernel, { ns, address, ticket });
      const timer = clock.after(listenForMs, () => void this.#forget(ticket)); // `#forget` logs its own failure
      this.#receivers.set(ticket, { ...receiver, listener, stalls: watchStalls(clock), timer });
      return { ticket, port: listener.port };
    } catch (error) {
      await receiver.frames?.stop();
      throw error;
    }
  }

  async probeHost(request: ProbeHostRequest, signal: AbortSignal): Promise<{ readonly isAnswered: boolean }> {
    const { kernel, clock } = this.#options;
    const openEcho = udpEcho(kernel, { ns: "host", ...probeHostRequest.parse(request) });
    const counts = await sendSeries(openEcho, { sizes: [smallProbeBytes], effort: efforts.quick, clock }, signal);
    return { isAnswered: counts.some(({ answered }) => answered > 0) };
  }

  async connect(request: ConnectRequest, signal: AbortSignal) {
    return { connections: await connectToAll(this.#socketsIn("host"), connectRequest.parse(request), signal) };
  }

  async tryCall(request: TryCallRequest, signal: AbortSignal): Promise<TriedCall> {
    const { container, host, port } = tryCallRequest.parse(request);
    const { dataRoot, examiner } = this.#options;
    const { record, sandbox } = this.#findRunning(container);
    const ns = { path: sandbox.netnsPath };

    const caller = {
      ...this.#socketsIn(ns),
      settings: await readResolverSettings(dataRoot, record),
      hostsEntries: await readHostsEntries(dataRoot, record, host),
      query: (query: Query, server: NameServer) =>
        examiner.query(query, { ...server, portHostOrder: 53, from: ns }, signal),
    };
    // If the container has stopped meanwhile, that is the result, and not what became of its packets.
    return await tryCall(caller, { host, port }, signal).finally(() => this.#findRunning(container));
  }

  #findRunning(term: string) {
    const record = findByTerm(this.#options.containers.list(), term);
    const sandbox = record?.sandboxId === undefined ? undefined : this.#options.networks.sandbox(record.sandboxId);
    if (record?.state.kind !== "running" || sandbox === undefined)
      throw new EngineError("not-found", "it is not running");
    return { record, sandbox };
  }

  #socketsIn(ns: Netns): Omit<ProbeSockets, "openEcho"> {
    const { kernel, clock } = this.#options;
    return { clock, connect: (to, timeoutMs) => tryConnection({ kernel, clock }, { ns, ...to, timeoutMs }) };
  }

  async probe(request: ProbeRequest, signal: AbortSignal): Promise<AsSent<Reach>> {
    const checked = probeRequest.parse(request);
    const { kernel, examiner, networks } = this.#options;
    const { address, ticket, probePort: port, name, targets, peer, isThorough } = checked;
    const { sandbox, endpoint, pid } = this.#find(checked);
    const ns = { path: sandbox.netnsPath };

    const openEcho = checked.usesPings
      ? icmpEcho(kernel, { ns, address })
      : udpEcho(kernel, { ns, address, port, ticket });
    const plan = { mtuBytes: checked.isTcpOnly ? undefined : endpoint.mtuBytes, targets, isThorough };
    const { timeoutMs } = isThorough ? efforts.thorough : efforts.quick;

    const inner = [address, endpoint.address] as const;
    const frames = await this.#countFrames(`${ticket}-out`, { ...checked, inner }, signal);
    const refusedBefore = await readRefusals(pid);
    try {
      const [resolved, probed] = await Promise.all([
        name === "" ? undefined : this.#resolve(sandbox, { name, own: endpoint.names[0] ?? name, timeoutMs }, signal),
        runProbes({ ...this.#socketsIn(ns), openEcho }, plan, signal),
      ]);
      const path = peer === undefined ? undefined : examiner.pathTo(checked.network, address);
      const { networks: sealed } = await networks.encryption();
      const seal = sealed.find(({ id }) => id === checked.network)?.peers.find(({ vtep }) => vtep === peer);
      return {
        lookup: resolved === undefined ? undefined : { isAnswered: resolved !== null, addresses: resolved ?? [] },
        way: path === undefined ? null : { mac: path.mac ?? null, host: path.vtep ?? null },
        direct:
          peer && (await examiner.directPath(checked.network, { from: endpoint.address, to: address, host: peer })),
        sealFault: seal === undefined || seal.isEncrypted ? null : (seal.reason ?? "not encrypted"),
        ...probed,
        crowded: await Promise.all(
          probed.connections
            .filter(({ count }) => count.crowded === count.tried)
            .map(async (to) => ({
              address: to.address,
              port: to.port,
              connections: await readConnectionsTo(pid, to),
            })),
        ),
        frames: (await frames?.read()) ?? null,
        refused: since(refusedBefore, await readRefusals(pid)),
      };
    } catch (error) {
      throw this.#explain(error, checked);
    } finally {
      await frames?.stop();
    }
  }

  /** @returns null if the container's resolver does not answer at all; undefined if the container cannot ask. */
  async #resolve(
    sandbox: Sandbox,
    { name, own, timeoutMs }: { readonly name: string; readonly own: string; readonly timeoutMs: number },
    signal: AbortSignal,
  ): Promise<IpAddress[] | null | undefined> {
    const { examiner, clock } = this.#options;
    const until = AbortSignal.any([signal, clock.timeout(timeoutMs)]);
    const [found, itself] = await Promise.all([name, own].map((one) => examiner.resolve(sandbox, one, until)));
    if (found !== undefined) return [...found];
    if (itself === undefined) return null;
    // The resolver passes unknown names on to outside servers, which may be silent until the time is over. An immediate
    // failure means that the query could not be sent, because all source ports are in use.
    return until.aborted ? [] : undefined;
  }

  async stopListening({ ticket }: StopListeningRequest): Promise<AsSent<Received>> {
    const receiver = this.#receivers.get(ticket);
    if (receiver === undefined) throw new EngineError("not-found", "the listener for these probes has closed");
    const stalledMs = receiver.stalls.longestMs();
    const frames = (await receiver.frames?.read()) ?? null;
    const sizes = [...receiver.listener.sizes];
    const refused =
      receiver.pid === undefined
        ? receiver.refusedBefore
        : since(receiver.refusedBefore, await readRefusals(receiver.pid));
    await this.#forget(ticket);
    return { sizes, frames, refused, stalledMs };
  }

  async #forget(ticket: string): Promise<void> {
    const receiver = this.#receivers.get(ticket);
    this.#receivers.delete(ticket);
    receiver?.timer[Symbol.dispose]();
    receiver?.stalls[Symbol.dispose]();
    receiver?.listener[Symbol.dispose]();
    await receiver?.frames?.stop().catch((error: unknown) => {
      this.#options.log.warn("cannot remove the doctor's nftables table; it remains until weftd restarts", {
        ticket,
        error,
      });
    });
  }

  async #countFrames(
    ticket: string,
    {
      peer,
      network,
      inner,
    }: Pick<z.infer<typeof listenRequest>, "peer" | "network"> & {
      readonly inner: readonly [IpAddress, IpAddress] | undefined;
    },
    signal: AbortSignal,
  ) {
    const { kernel, networks, dataPath } = this.#options;
    const portHostOrder = dataPath()?.portHostOrder;
    if (peer === undefined || portHostOrder === undefined) return undefined;
    const isEncrypted = (await networks.encryption()).networks.some(({ id }) => id === network);
    return await countFrames(kernel, { ticket, peer, portHostOrder, isSealed: isEncrypted, inner }, signal);
  }

  /** If the container has stopped meanwhile, that is the error, and not what the kernel says about its namespace. */
  #explain(error: unknown, side: Side): unknown {
    try {
      this.#find(side);
      return error;
    } catch (stopped) {
      return stopped;
    }
  }

  #find({ container, network }: Side) {
    const record = this.#options.containers.list().find(({ id }) => id === container);
    const sandbox = record?.sandboxId === undefined ? undefined : this.#options.networks.sandbox(record.sandboxId);
    const found = sandbox?.endpoints.find(({ networkId }) => networkId === network);
    const links = sandbox && linksIn(this.#options.kernel, sandbox);
    const endpoint = found && links && endpointOf(found, links);
    if (record?.state.kind !== "running" || sandbox === undefined || endpoint === undefined) {
      const name = record === undefined ? "a container" : shortName(record.name);
      throw new EngineError("not-found", `${name} has just stopped, or left the network`);
    }
    return { sandbox, endpoint, pid: record.state.pid };
  }
}
