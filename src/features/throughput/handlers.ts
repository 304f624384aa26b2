// A node's side of a measurement. The sender listens and the receiver connects, so no host sends data to an address that
// somebody has only named.
import * as z from "zod";
import type { ContainerList } from "../../core/engine/mod.ts";
import { cardFeatures, isBusy, type Kernel, type Netns, setHopLimit, underlayDevice } from "../../core/kernel/mod.ts";
import { ingressSandboxId, type NetworkInspector, type Networks, probeHopLimit } from "../../core/network/mod.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { anyAddress, familyOf, type IpAddress } from "../../lib/base/ip.ts";
import { OnDispose } from "../../lib/base/on-dispose.ts";
import type { OfferDataRequest, ReceiveDataRequest, ThroughputCalls } from "../../lib/wire/gen/node_throughput_pb.ts";
import { ipField, portField } from "../../lib/wire/json/fields.ts";
import type { NodeHandlers } from "../../swarm/shared/mod.ts";
import { type Card, maxSeconds, type Received } from "./model.ts";
import { startTransfer } from "./transfer.ts";

interface ThroughputHandlersOptions {
  readonly kernel: Pick<Kernel, "openSocket" | "openUnbound" | "links">;
  readonly networks: Pick<Networks, "sandbox">;
  readonly examiner: Pick<NetworkInspector, "claims" | "directPath">;
  readonly containers: Pick<ContainerList, "list">;
  readonly dataPathAddress: () => IpAddress | undefined;
  readonly hasWireGuard: () => boolean;
}

const transfer = z.object({
  networkId: z.string(),
  isPlain: z.boolean(),
  seconds: z.int().min(1).max(maxSeconds),
  token: z.string().regex(/^\w{32,64}$/),
});
const offerRequest = z.object({ transfer, port: portField });
const receiveRequest = z.object({ transfer, host: ipField, address: ipField, port: portField });

/** Where this node's socket is. */
interface End {
  readonly ns: Netns;
  readonly address: IpAddress;
  /** The name of the container that lends its address. */
  readonly container?: string;
}

export class ThroughputHandlers implements NodeHandlers<typeof ThroughputCalls> {
  readonly #options: ThroughputHandlersOptions;
  readonly #running = new Set<{ readonly token: string }>();

  constructor(options: ThroughputHandlersOptions) {
    this.#options = options;
  }

  async *offerData(request: OfferDataRequest, signal: AbortSignal) {
    const { transfer, port } = offerRequest.parse(request);
    const { token, seconds } = transfer;
    using _reservation = this.#reserve(token);

    const host = this.#host();
    const end = this.#endOf(transfer);
    const offer = {
      host,
      address: end.address,
      container: end.container,
      card: this.#cardWith(host),
      hasWireguard: this.#options.hasWireGuard(),
    };

    await using sender = startTransfer({ role: "send", token, seconds }, this.#listen(end, port), signal);
    // The process is our own.
    const listening = (await sender.response) as { readonly port: number };

    yield { ...offer, port: listening.port };
    await sender.ended;
  }

  async receiveData(request: ReceiveDataRequest, signal: AbortSignal) {
    const { kernel, examiner } = this.#options;
    const { transfer, host, address, port } = receiveRequest.parse(request);
    const { networkId, isPlain, token, seconds } = transfer;
    using _reservation = this.#reserve(token);

    const end = this.#endOf(transfer);

    // The addresses come from the other node, which may be a worker.
    const ofHost = examiner.claims(networkId).filter(({ owner }) => "host" in owner && owner.host === host);
    const isKnown = isPlain ? address === host && ofHost.length > 0 : ofHost.some((one) => one.address === address);
    if (!isKnown) {
      throw new EngineError("conflict", `it has not learnt the address ${address} of ${host}; see 'weft doctor' there`);
    }

    const socketFd = kernel.openUnbound(end.ns, `tcp${familyOf(address)}`);
    // The mark keeps this connection out of the rules that are suggested for the container.
    if (!isPlain) setHopLimit(socketFd, probeHopLimit);
    await using receiver = startTransfer({ role: "receive", token, seconds, address, port }, socketFd, signal);
    // The process is our own.
    const received = (await receiver.response) as Received;
    if (isPlain) return received;

    const direct = await examiner.directPath(networkId, { from: end.address, to: address, host });
    return { ...received, direct, container: end.container };
  }

  /** Two measurements would share the card. The transfers of one may overlap while the first is being cancelled. */
  #reserve(token: string): Disposable {
    if (this.#running.values().some((other) => other.token !== token)) {
      throw new EngineError("conflict", "it takes part in another measurement; try again when that has ended");
    }

    const reservation = { token };
    this.#running.add(reservation);
    return new OnDispose(() => void this.#running.delete(reservation));
  }

  #host(): IpAddress {
    const address = this.#options.dataPathAddress();
    if (address === undefined) throw new EngineError("unavailable", "it is not in a swarm");
    return address;
  }

  /** The ingress network has an endpoint of the node itself. On other overlays, a running container lends its own. */
  #endOf({ networkId, isPlain }: z.infer<typeof transfer>): End {
    const { networks, containers } = this.#options;
    if (isPlain) return { ns: "host", address: this.#host() };

    const running = containers.list().filter(({ state }) => state.kind === "running");
    for (const { sandboxId, name } of [{ sandboxId: ingressSandboxId, name: "" }, ...running]) {
      const sandbox = sandboxId === undefined ? undefined : networks.sandbox(sandboxId);
      const ipv4 = sandbox?.endpoints.find((endpoint) => endpoint.networkId === networkId)?.ipv4;
      if (sandbox === undefined || ipv4 === undefined) continue;

      return { ns: { path: sandbox.netnsPath }, address: ipv4.address, container: name };
    }
    throw new EngineError("conflict", "it has no running container on that network");
  }

  #listen({ ns, address }: End, port: number): number {
    const { kernel } = this.#options;
    const link = ns === "host" ? this.#linkWith(address) : undefined;
    if (link === underlayDevice) throw new EngineError("conflict", "only tunnels reach it, so it has no plain path");

    // A host behind a provider's NAT does not have the address that it advertises.
    const isLocal = ns !== "host" || link !== undefined;
    const bound = isLocal ? address : anyAddress[familyOf(address)];

    try {
      return kernel.openSocket(ns, { type: "tcp", address: bound, portHostOrder: port });
    } catch (error) {
      if (!isBusy(error)) throw error;
      throw new EngineError("conflict", `its TCP port ${port} is in use; choose another with --port`);
    }
  }

  #linkWith(address: IpAddress): string | undefined {
    const links = this.#options.kernel.links("host");
    return links.find(({ addresses }) => addresses.some((one) => one.address === address))?.name;
  }

  #cardWith(address: IpAddress): Card | undefined {
    const name = this.#linkWith(address);
    const features = name === undefined ? undefined : cardFeatures(name);
    if (name === undefined || features === undefined) return undefined;

    return {
      name,
      segmentsTcp: features.has("tx-tcp-segmentation"),
      segmentsTunnels: features.has("tx-udp_tnl-segmentation") || features.has("tx-udp_tnl-csum-segmentation"),
    };
  }
}
