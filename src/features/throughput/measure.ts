// A manager's side of a measurement: one transfer through the overlay, then one between the hosts' own addresses.
import { randomBytes } from "node:crypto";
import * as z from "zod";
import { type Network, type Networks, parseOverlayOptions } from "../../core/network/mod.ts";
import { EngineError, hasCode, invalid, messageOf } from "../../lib/base/errors.ts";
import { visible } from "../../lib/base/foreign-text.ts";
import { type DataOffer, ThroughputCalls } from "../../lib/wire/gen/node_throughput_pb.ts";
import { NodeStatus_State } from "../../lib/wire/gen/swarm_types_pb.ts";
import { type NodeClient, nameOfNode, type Swarm } from "../../swarm/shared/mod.ts";
import { adviceFor, type ThroughputFacts } from "./advice.ts";
import { maxSeconds, type Outcome, outcomes } from "./model.ts";

interface ThroughputRequest {
  readonly from: string;
  readonly to: string;
  /** Empty for the ingress network. */
  readonly network: string;
  readonly seconds: number | undefined;
  readonly port: number | undefined;
}

interface Sources {
  readonly swarm: Pick<Swarm, "findNode" | "nodeClient">;
  readonly networks: Pick<Networks, "list" | "findInSwarm">;
}

interface NamedNode {
  readonly id: string;
  readonly name: string;
  readonly client: NodeClient<typeof ThroughputCalls>;
}

interface Plan {
  readonly sender: NamedNode;
  readonly receiver: NamedNode;
  readonly port: number;
  readonly transfer: {
    readonly networkId: string;
    readonly isPlain: boolean;
    readonly seconds: number;
    readonly token: string;
  };
}

interface Rate {
  readonly bitsPerSecond: number | null;
  readonly problem: string | null;
}

const defaultSeconds = 3;
/** It is the port after gossip's, so that one rule of a firewall can cover both. */
const defaultPort = 7947;
/** The time that a transfer may take beyond its seconds, for starting the processes and connecting. */
const marginMs = 20_000;

const receivedData = z.object({
  outcome: z.enum(outcomes),
  bitsPerSecond: z.number().min(0),
  container: z.string(),
  direct: z.object({ state: z.enum(["used", "possible", "unused"]), reason: z.string().max(500) }).optional(),
});

/** @throws {EngineError} if the request is wrong, or a node cannot take part. A blocked path is part of the report. */
export async function measureThroughput(request: ThroughputRequest, sources: Sources, signal: AbortSignal) {
  const { seconds = defaultSeconds, port = defaultPort } = request;
  if (seconds < 1 || seconds > maxSeconds) throw invalid(`invalid time of ${seconds} s: it must be 1 to ${maxSeconds}`);
  if (port < 1 || port > 65535) throw invalid(`invalid port ${port}: it must be 1 to 65535`);
  if (request.from === "" || request.to === "") throw invalid("from and to must name two nodes");

  const sender = await findNode(sources, request.from);
  const receiver = await findNode(sources, request.to);
  if (sender.id === receiver.id) throw invalid(`both ends are ${sender.name}: name two nodes`);
  const network = await findOverlay(sources, request.network);

  const transfer = { networkId: network.id, seconds, token: randomBytes(16).toString("hex") };
  const planOf = (path: "overlay" | "plain"): Plan => {
    const isPlain = path === "plain";
    return { sender, receiver, port: isPlain ? port : 0, transfer: { ...transfer, isPlain } };
  };

  const { offer, direct, rate: overlay } = await runTransfer(planOf("overlay"), signal);
  const plain = await runTransfer(planOf("plain"), signal).then(
    ({ rate }) => rate,
    (error: unknown): Rate => ({ bitsPerSecond: null, problem: messageOf(error) }),
  );
  signal.throwIfAborted();

  const advice = adviceFor({
    sender: sender.name,
    card: offer.card,
    plainBitsPerSecond: plain.bitsPerSecond ?? undefined,
    overlayBitsPerSecond: overlay.bitsPerSecond ?? undefined,
    direct,
    encryption: encryptionOf(network, offer),
  });
  return {
    from: sender.name,
    to: receiver.name,
    network: network.spec.name,
    plain,
    overlay,
    isDirect: direct?.state === "used",
    advice: advice === undefined ? null : visible(advice),
  };
}

async function runTransfer(plan: Plan, signal: AbortSignal) {
  const { sender, receiver, transfer } = plan;
  const options = { timeoutMs: transfer.seconds * 1000 + marginMs };

  // The sender listens for as long as its call lasts, which is until this loop is left.
  try {
    for await (const offer of sender.client.offerData({ transfer, port: plan.port }, signal, options)) {
      const { host, address, port } = offer;
      const received = await receiver.client
        .receiveData({ transfer, host, address, port }, signal, options)
        .then((response) => receivedData.parse(response))
        .catch((error: unknown) => Promise.reject(new NodeFailure(receiver, error)));

      const { outcome, bitsPerSecond, direct } = received;
      const containers = { connecting: received.container, listening: offer.container };
      const rate: Rate =
        outcome === "measured"
          ? { bitsPerSecond, problem: null }
          : { bitsPerSecond: null, problem: problemOf(outcome, { ...plan, containers }) };
      return { offer, direct, rate };
    }
    throw new Error("it has made no offer");
  } catch (error) {
    throw error instanceof NodeFailure ? error : new NodeFailure(sender, error);
  }
}

/** An error of a call, with the name of the node. */
class NodeFailure extends EngineError {
  constructor({ name }: NamedNode, cause: unknown) {
    const code = cause instanceof EngineError ? cause.code : "unavailable";
    const reason = hasCode(cause, "unsupported")
      ? "it runs dockerd, or it or the leader runs an earlier release of Weft"
      : messageOf(cause);
    super(code, `cannot measure at ${name}: ${reason}`, { cause });
  }
}

interface Attempt extends Plan {
  /** The names are empty for a node's own address. */
  readonly containers: Readonly<Record<"connecting" | "listening", string>>;
}

function problemOf(outcome: Exclude<Outcome, "measured">, attempt: Attempt): string {
  const { sender, receiver, port, transfer, containers } = attempt;
  if (outcome === "broken") return "the connection was closed before the end";
  if (outcome === "stalled") {
    return "the connection opened, but no data came. Large packets may get lost: see 'weft doctor --links'";
  }
  if (containers.listening !== "") {
    const ends = visible(`from ${containers.connecting} to ${containers.listening}`);
    return `no connection ${ends}, whose addresses it uses. Their network policy may forbid it; otherwise see 'weft doctor --links'`;
  }
  if (!transfer.isPlain) return "no connection through the overlay: see 'weft doctor --links'";

  const finding = `${receiver.name} cannot connect to TCP port ${port} of ${sender.name}, which a swarm does not need`;
  return `${finding}. Allow that in the firewalls, or name an open port with --port`;
}

function encryptionOf({ spec }: Network, offer: DataOffer): ThroughputFacts["encryption"] {
  if (offer.hasWireguard) return "WireGuard";
  return parseOverlayOptions(spec.options).encrypted ? "IPsec" : undefined;
}

async function findNode({ swarm }: Sources, term: string): Promise<NamedNode> {
  const node = await swarm.findNode(term);
  const { id, status } = node;
  const name = visible(nameOfNode(node));
  if (status?.state === NodeStatus_State.DOWN) {
    throw new EngineError("unavailable", `cannot measure at ${name}: it is down`);
  }
  return { id, name, client: swarm.nodeClient(ThroughputCalls, id) };
}

async function findOverlay({ networks }: Sources, term: string): Promise<Network> {
  if (term === "") {
    const ingress = (await networks.list()).find(({ spec }) => spec.ingress);
    if (ingress === undefined) throw invalid("the swarm has no ingress network: name an overlay with --network");
    return ingress;
  }

  const network = await networks.findInSwarm(term);
  const { name, driver } = network.spec;
  if (driver !== "overlay") throw invalid(`the network ${name} has the driver ${driver}, expected overlay`);
  return network;
}
