import { errno } from "./errno.ts";
import { closeFd, connectSocket, receive, sendBytes } from "./libc.ts";
import { watchUrgent } from "./urgent-sockets.ts";

/** A UDP socket with one peer. Disposing closes it. It does not keep the process alive. */
export interface ConnectedDatagrams extends Disposable {
  /** @throws {KernelError} */
  send(bytes: Uint8Array): void;
}

/** The bytes are valid only during the call. Undefined if the kernel reports an error, such as a closed port. */
type Listener = (bytes: Uint8Array | undefined) => void;

const datagram = Buffer.allocUnsafeSlow(1 << 16);

/**
 * Connects a UDP socket for a short exchange, which costs less than making and closing a socket of Node's. Owns the
 * descriptor, also if it throws.
 * @param peer a struct sockaddr.
 * @throws {KernelError} for example if there is no route.
 */
export function connectDatagrams(fd: number, peer: Uint8Array, listener: Listener): ConnectedDatagrams {
  let watch: Disposable;
  try {
    connectSocket("connect a UDP socket", fd, peer);
    watch = watchUrgent(fd, () => {
      const length = receive(fd, datagram, "poll");
      if (length !== -errno.EAGAIN) listener(length < 0 ? undefined : datagram.subarray(0, length));
    });
  } catch (error) {
    closeFd(fd);
    throw error;
  }
  let isOpen = true;
  return {
    send(bytes) {
      if (isOpen) sendBytes("send a datagram", fd, bytes);
    },
    [Symbol.dispose]() {
      if (!isOpen) return;
      isOpen = false;
      watch[Symbol.dispose]();
      closeFd(fd);
    },
  };
}
