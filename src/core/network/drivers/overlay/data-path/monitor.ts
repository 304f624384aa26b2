import { Hub } from "../../../../../lib/base/async.ts";
import type { Clock, Instant } from "../../../../../lib/base/clock.ts";
import { messageOf } from "../../../../../lib/base/errors.ts";
import type { IpAddress } from "../../../../../lib/base/ip.ts";
import type { LinkTable } from "../../../../../lib/base/link-table.ts";
import type { Log } from "../../../../../lib/base/log.ts";
import type { Netns } from "../../../../kernel/mod.ts";
import type { NetworkSpec } from "../../../model/model.ts";
import type { OverlayPeer } from "../../../model/swarm.ts";
import { parseOverlayOptions } from "../options.ts";
import type { EchoListener, EchoSocket } from "./echo-socket.ts";
import { DataPathMachine } from "./machine.ts";
import { type OverlayNetwork, RemoteHosts, sharesPath } from "./remote-hosts.ts";

interface DataPathMonitorDeps {
  readonly openEcho: (ns: Netns, listener: EchoListener) => EchoSocket;
  readonly links: LinkTable;
  readonly clock: Clock;
  readonly log: Log;
}

interface Overlay {
  readonly id: string;
  readonly spec: Pick<NetworkSpec, "options">;
}

interface ProbedHost {
  readonly targets: readonly IpAddress[];
  /** The target that was probed last, or has replied since. */
  last?: IpAddress;
  hasReplied?: boolean;
}

/**
 * Pings other hosts from this node's endpoint on ingress. The packets take the path of containers' packets, and the
 * other host's kernel replies, whichever daemon it has and whether that runs or not.
 */
export class DataPathMonitor implements Disposable {
  /** Emits the endpoints for which `isBlocked` may have changed. */
  readonly changes = new Hub<readonly { readonly networkId: string; readonly endpointId: string }[]>();
  /** Emits after each step, with the hosts that needed another probe. Others can share the wake-up. */
  readonly steps = new Hub<readonly IpAddress[]>();
  readonly peerChanges = new Hub<void>();
  readonly #deps: DataPathMonitorDeps;
  readonly #machine: DataPathMachine;
  readonly #hosts = new RemoteHosts();
  /** The hosts that the machine has. */
  readonly #probed = new Map<IpAddress, ProbedHost>();
  /** The hosts of the addresses from which a reply is expected. */
  readonly #awaited = new Map<IpAddress, IpAddress>();
  #ingress: (OverlayNetwork & { readonly ns: Netns }) | undefined;
  #socket: EchoSocket | undefined;
  #timer: { readonly at: Instant; readonly handle: Disposable } | undefined;
  /** Whether a probe could not be sent since the last reply. Only the first such failure is logged. */
  #hasSendError = false;

  constructor(deps: DataPathMonitorDeps) {
    this.#deps = deps;
    this.#machine = new DataPathMachine(deps.links);
  }

  get remoteHosts(): Pick<RemoteHosts, "hosts" | "hostsOn" | "endpointsOn"> {
    return this.#hosts;
  }

  /** Called when the ingress sandbox is up, which may be a new namespace at the same path. Idempotent. */
  open(ingress: Overlay, ns: Netns): void {
    if (this.#ingress !== undefined && this.#ingress.id !== ingress.id) this.close(this.#ingress.id);
    this.#closeSocket();
    this.#ingress = { ...overlayNetworkOf(ingress), ns };
    this.#updateHosts(this.#hosts.hosts());
  }

  /** Called before the ingress sandbox is removed. No host is blocked afterwards. Idempotent. */
  close(networkId: string): void {
    if (this.#ingress?.id !== networkId) return;
    this.#ingress = undefined;
    this.#closeSocket();
    this.#awaited.clear();
    this.#updateHosts(this.#hosts.hosts());
  }

  /** Takes a remote endpoint of any overlay; undefined if it has gone. */
  setPeer(network: Overlay, endpointId: string, peer: OverlayPeer | undefined): void {
    const wasBlocked = this.isBlocked(network.id, endpointId);
    this.#updateHosts(this.#hosts.put(overlayNetworkOf(network), endpointId, peer));
    if (this.isBlocked(network.id, endpointId) !== wasBlocked)
      this.changes.emit([{ networkId: network.id, endpointId }]);
    this.peerChanges.emit();
  }

  /** Whether packets to the endpoint, or its replies, are known to get lost. */
  isBlocked(networkId: string, endpointId: string): boolean {
    const { blocked } = this.#machine;
    if (blocked.size === 0 || this.#ingress === undefined) return false;
    const endpoint = this.#hosts.endpoint(networkId, endpointId);
    return endpoint !== undefined && blocked.has(endpoint.peer.vtep) && sharesPath(endpoint, this.#ingress);
  }

  /** The data path addresses of the hosts that do not reply. */
  blockedHosts(): readonly IpAddress[] {
    return [...this.#machine.blocked];
  }

  [Symbol.dispose](): void {
    this.#ingress = undefined;
    this.#closeSocket();
    this.#schedule();
  }

  #updateHosts(hosts: Iterable<IpAddress>): void {
    const unblocked: IpAddress[] = [];
    for (const host of hosts) {
      const targets = this.#ingress === undefined ? [] : this.#hosts.targets(host, this.#ingress);
      if (targets.length > 0) {
        this.#probed.set(host, { ...this.#probed.get(host), targets });
        this.#machine.add(host);
      } else {
        if (this.#machine.blocked.has(host)) unblocked.push(host);
        this.#machine.remove(host);
        this.#probed.delete(host);
      }
    }
    this.#schedule();
    this.#report(unblocked, "stopped probing blocked hosts");
  }

  #schedule(): void {
    const at = this.#ingress === undefined ? undefined : this.#machine.nextDeadline();
    if (at === this.#timer?.at) return;
    this.#timer?.handle[Symbol.dispose]();
    const { clock } = this.#deps;
    const delayMs = Math.max(0, Math.ceil((at ?? 0) - clock.now()));
    this.#timer = at === undefined ? undefined : { at, handle: clock.after(delayMs, () => this.#step()) };
  }

  #step(): void {
    this.#timer = undefined;
    const { probes, blocked } = this.#machine.step(this.#deps.clock.now());
    this.#report(blocked, "overlay packets to these hosts get lost, so other tasks are preferred");
    const missed = probes.filter((host) => this.#probed.get(host)?.hasReplied === false);
    for (const host of probes) this.#probe(host);
    this.#schedule();
    this.steps.emit(missed);
  }

  /** After a probe without a reply the next address is tried, because a task of dockerd may have ended. */
  #probe(host: IpAddress): void {
    const probed = this.#probed.get(host);
    if (probed === undefined || this.#ingress === undefined) return;
    const { targets, last, hasReplied } = probed;
    const index = last === undefined ? 0 : targets.indexOf(last) + (hasReplied ? 0 : 1);
    const address = targets[index] ?? (targets[0] as IpAddress); // a probed host has a target
    probed.last = address;
    probed.hasReplied = false;
    this.#awaited.set(address, host);
    try {
      this.#socket ??= this.#deps.openEcho(this.#ingress.ns, {
        onReply: (from) => this.#onReply(from),
        onUnsent: (to, error) => this.#onUnsent(to, error),
      });
      this.#socket.send(address);
    } catch (error) {
      this.#onUnsent(address, error);
    }
  }

  #onReply(address: IpAddress): void {
    this.#hasSendError = false;
    const host = this.#awaited.get(address);
    if (host !== undefined) this.#deps.links.answered(host);
    this.#markReachable(address, "overlay packets reach these hosts again");
  }

  /** A failure on this side says nothing about the other host. The namespace may have been replaced. */
  #onUnsent(address: IpAddress, error: unknown): void {
    if (!this.#hasSendError) this.#deps.log.info("cannot probe other hosts", { error: messageOf(error) });
    this.#hasSendError = true;
    this.#closeSocket();
    this.#markReachable(address, "cannot probe blocked hosts");
  }

  #markReachable(address: IpAddress, message: string): void {
    const host = this.#awaited.get(address);
    this.#awaited.delete(address);
    const probed = host === undefined ? undefined : this.#probed.get(host);
    if (host === undefined || probed === undefined) return;
    probed.last = address;
    probed.hasReplied = true;
    const wasBlocked = this.#machine.blocked.has(host);
    this.#machine.markReachable(host);
    this.#schedule();
    if (wasBlocked) this.#report([host], message);
  }

  #report(hosts: readonly IpAddress[], message: string): void {
    if (hosts.length === 0) return;
    this.#deps.log.info(message, { hosts: hosts.join() });
    const endpoints = hosts.flatMap((host) => this.#hosts.endpointsOn(host));
    this.changes.emit(endpoints.map(({ network, peer }) => ({ networkId: network.id, endpointId: peer.endpointId })));
  }

  #closeSocket(): void {
    this.#socket?.[Symbol.dispose]();
    this.#socket = undefined;
  }
}

function overlayNetworkOf({ id, spec }: Overlay): OverlayNetwork {
  return { id, isEncrypted: parseOverlayOptions(spec.options).encrypted };
}
