import { errno } from "./ffi/errno.ts";
import { closeFd, openSocketFd, SOCK, sendBytesTo } from "./ffi/libc.ts";
import { KernelError } from "./kernel.ts";

const AF_UNIX = 1;

const outcomes = new Map<number, "full" | "too-large" | "is-stream">([
  [errno.EAGAIN, "full"],
  [errno.EMSGSIZE, "too-large"],
  [errno.EPROTOTYPE, "is-stream"],
]);

/** Sends datagrams to a unix socket, which Node cannot do. It never waits for the receiver. */
export class UnixDatagrams implements Disposable {
  readonly #step: string;
  readonly #address: Uint8Array;
  readonly #fd: number;

  constructor(path: string) {
    this.#step = `write unixgram ${path}`;
    this.#address = Buffer.concat([Uint8Array.of(AF_UNIX, 0), Buffer.from(path)]);
    this.#fd = openSocketFd(this.#step, AF_UNIX, SOCK.datagram | SOCK.nonBlocking, 0);
  }

  /** @throws {KernelError} if nobody listens there. */
  send(bytes: Uint8Array): "sent" | "full" | "too-large" | "is-stream" {
    try {
      sendBytesTo(this.#step, this.#fd, bytes, this.#address);
      return "sent";
    } catch (error) {
      const outcome = error instanceof KernelError ? outcomes.get(error.errno) : undefined;
      if (outcome === undefined) throw error;
      return outcome;
    }
  }

  [Symbol.dispose](): void {
    closeFd(this.#fd);
  }
}
