import { closeSync } from "node:fs";
import { Hub } from "../../../lib/base/async.ts";
import { enterGroup, leaveGroup } from "../../../lib/base/groups.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { KernelError, protocolNumbers, SocketGroup } from "../../kernel/mod.ts";
import type { PortBinding } from "../model/model.ts";

export type HostPortNumber = Pick<PortBinding, "protocol" | "hostPort">;

/** One socket that reserves a port of the host. */
export interface Reservation {
  /** The address and port of the socket. */
  readonly binding: PortBinding;
  /** `binding`, after that of 0.0.0.0 if the socket is on [::] and takes IPv4 too. */
  readonly bindings: readonly PortBinding[];
  /** The id of the sandbox that has the port, or the mesh's name for it. */
  readonly holder: string;
  /** Undefined if the kernel has no SCTP sockets or the port was taken during a restart. */
  readonly descriptor: number | undefined;
  /** False while the holder reserves its ports again, until it has taken this one. */
  isWanted: boolean;
  server: PortServer | undefined;
}

/** Accepts the clients that arrive at a socket. Without a `relayTarget` it refuses them. */
export interface PortServer {
  readonly relayTarget: IpAddress | undefined;
  /** Owns the socket. Undefined until the first client. */
  running: Disposable | undefined;
}

/** Most sockets never get a client, because the kernel translates the packets before. */
const unused = new SocketGroup();

/** The reservations of this host, by port and by holder. */
export class Reservations {
  /** Reports a port that was reserved or released. */
  readonly changes = new Hub<HostPortNumber>();
  readonly #byHolder = new Map<string, Set<Reservation>>();
  readonly #byPort = new Map<number, readonly Reservation[]>();
  #count = 0;

  /** The number of reservations, which have a socket each. */
  get size(): number {
    return this.#count;
  }

  all(): readonly Reservation[] {
    return [...this.#byPort.values()].flat();
  }

  of(holder: string): readonly Reservation[] {
    return [...(this.#byHolder.get(holder) ?? [])];
  }

  /** The reservations of a port, at any address. */
  on(port: HostPortNumber): readonly Reservation[] {
    return this.#byPort.get(codeOf(port)) ?? [];
  }

  find(holder: string, wanted: PortBinding): Reservation | undefined {
    const isWanted = ({ hostAddress, containerPort }: PortBinding) =>
      hostAddress === wanted.hostAddress && containerPort === wanted.containerPort;
    return this.on(wanted).find((one) => one.holder === holder && one.bindings.some(isWanted));
  }

  add(reservation: Reservation): void {
    const { holder, binding } = reservation;
    this.#count += 1;
    enterGroup(this.#byHolder, holder, reservation);
    this.#byPort.set(codeOf(binding), this.on(binding).concat(reservation));
    this.changes.emit(binding);
  }

  /** Closes the socket. Idempotent. */
  drop(reservation: Reservation): void {
    const { holder, binding, descriptor, server } = reservation;
    if (!this.on(binding).includes(reservation)) return;

    const others = this.on(binding).filter((one) => one !== reservation);
    if (others.length > 0) this.#byPort.set(codeOf(binding), others);
    else this.#byPort.delete(codeOf(binding));
    leaveGroup(this.#byHolder, holder, reservation);
    this.#count -= 1;
    this.changes.emit(binding);

    if (server?.running !== undefined) {
      server.running[Symbol.dispose]();
    } else if (descriptor !== undefined) {
      unused.delete(descriptor);
      closeSync(descriptor);
    }
  }
}

/**
 * Calls `start` once, when a client has arrived at a reservation's socket, unless that is dropped before.
 * If the kernel cannot watch the socket, it is called at once.
 */
export function onFirstClient(descriptor: number, start: () => void): void {
  try {
    unused.add(descriptor, () => {
      unused.delete(descriptor);
      start();
    });
  } catch (error) {
    if (!(error instanceof KernelError)) throw error;
    start();
  }
}

function codeOf({ protocol, hostPort }: HostPortNumber): number {
  return protocolNumbers[protocol] * 0x10000 + hostPort;
}
