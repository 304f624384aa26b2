import type { Clock } from "../../../../../lib/base/clock.ts";
import type { IpAddress } from "../../../../../lib/base/ip.ts";
import type { Log } from "../../../../../lib/base/log.ts";
import type { Random } from "../../../../../lib/base/random.ts";
import type { Netns } from "../../../../kernel/mod.ts";
import type { Host } from "../../../model/host.ts";
import { ingressSandboxId } from "../../../model/scope.ts";
import type { EchoListener, EchoSocket } from "./echo-socket.ts";
import { secretBytes } from "./members-table.ts";
import type { RemoteEndpoint, RemoteHosts } from "./remote-hosts.ts";

export interface SourceChallengeDeps {
  readonly remoteHosts: Pick<RemoteHosts, "hosts" | "endpointsOn">;
  /** The namespace of an endpoint of this host on the network. */
  readonly ownNamespaceOn: (networkId: string) => string | undefined;
  readonly openEcho: (ns: Netns, listener: EchoListener) => EchoSocket;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** On ingress that is the node's own endpoint, because tasks may not send there. */
export function ownNamespaceOn(networkId: string, host: Pick<Host, "catalogue" | "liveSandboxes">): string | undefined {
  const ids = host.catalogue.endpointsOn(networkId).map(({ sandboxId }) => sandboxId);
  const preferred = ids.includes(ingressSandboxId) ? [ingressSandboxId] : ids;
  return preferred.flatMap((id) => host.liveSandboxes.get(id)?.path ?? [])[0];
}

/** Containers may not answer, so each round tries several of a host, and the next round others. */
const targetsPerHost = 3;
const tokenBytes = 8;
const minPauseMs = 500;
/** An unknown source can cause rounds, so larger clusters have fewer. */
const pausePerHostMs = 20;
/** A slow line answers during a later round. */
const roundsWithValidTokens = 4;

/**
 * Finds the addresses from which members send. Behind NAT or with several addresses, that need not be the one that a
 * member announces. It gets a ping with a random token through an overlay, and its kernel returns that token, whichever
 * daemon it has. Only someone who receives the member's packets can know it.
 */
export class SourceChallenge implements Disposable {
  readonly secret: Uint8Array;
  readonly #deps: SourceChallengeDeps;
  readonly #waiting = new Set<IpAddress>();
  /** The hosts by their tokens, for each of the last rounds. */
  #rounds: readonly ReadonlyMap<string, IpAddress>[] = [];
  #roundNumber = 0;
  /** The sockets of the last round, and the pause after it. */
  #current: DisposableStack | undefined;

  constructor(deps: SourceChallengeDeps) {
    this.#deps = deps;
    this.secret = deps.random.bytes(secretBytes);
  }

  /** Pings these hosts now, or after the pause that follows the last round. */
  ask(hosts: Iterable<IpAddress>): void {
    for (const host of hosts) this.#waiting.add(host);
    if (this.#current === undefined && this.#waiting.size > 0) this.#runRound();
  }

  /** The host to which the ping went that this VXLAN packet answers. The token is at its end. */
  hostOf(packet: Uint8Array): IpAddress | undefined {
    const token = Buffer.from(packet.subarray(-tokenBytes)).toString("hex");
    return this.#rounds.find((round) => round.has(token))?.get(token);
  }

  [Symbol.dispose](): void {
    this.#waiting.clear();
    this.#current?.dispose();
    this.#current = undefined;
  }

  #runRound(): void {
    const { clock, random, openEcho, log } = this.#deps;
    const stack = new DisposableStack();
    const tokens = new Map(
      [...this.#waiting].map((host) => [Buffer.from(random.bytes(tokenBytes)).toString("hex"), host]),
    );
    this.#current = stack;
    this.#rounds = [tokens, ...this.#rounds].slice(0, roundsWithValidTokens);
    this.#roundNumber++;
    this.#waiting.clear();

    const onUnsent = (to: IpAddress, error: unknown) => log.debug("cannot ping a member", { to, error });
    const sockets = new Map<string, EchoSocket>();
    for (const [token, host] of tokens) {
      const data = Buffer.concat([this.secret, Buffer.from(token, "hex")]);
      for (const { path, address } of this.#targetsOn(host)) {
        try {
          const open = () => stack.use(openEcho({ path }, { onReply: () => {}, onUnsent }));
          sockets.getOrInsertComputed(path, open).send(address, data);
        } catch (error) {
          onUnsent(address, error);
        }
      }
    }

    const afterPause = () => {
      stack.dispose();
      this.#current = undefined;
      this.ask([]);
    };
    stack.use(clock.after(Math.max(minPauseMs, tokens.size * pausePerHostMs), afterPause));
  }

  /** A Weft node's own endpoint on ingress always answers, so no container of that node is needed. */
  #targetsOn(host: IpAddress): readonly { readonly path: string; readonly address: IpAddress }[] {
    const { remoteHosts, ownNamespaceOn } = this.#deps;
    const paths = new Map<string, string | undefined>();
    const pathOf = ({ network: { id } }: RemoteEndpoint) => paths.getOrInsertComputed(id, () => ownNamespaceOn(id));
    const reachable = remoteHosts.endpointsOn(host).filter((one) => !one.network.isEncrypted && pathOf(one));
    const entries = reachable.filter(({ peer }) => peer.isEntry === true);
    const candidates = entries.length > 0 ? entries : reachable;

    const start = (this.#roundNumber * targetsPerHost) % Math.max(1, candidates.length);
    return [...candidates.slice(start), ...candidates.slice(0, start)]
      .slice(0, targetsPerHost)
      .map((one) => ({ path: pathOf(one) ?? "", address: one.peer.address.address }));
  }
}
