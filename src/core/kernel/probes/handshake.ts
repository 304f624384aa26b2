import type { IpAddress } from "../../../lib/base/ip.ts";
import { errno } from "../ffi/errno.ts";
import { closeFd, connectSocket, socketOption, socketOptionBytes } from "../ffi/libc.ts";
import { KernelError } from "../kernel.ts";
import { socketAddress } from "../sockets.ts";
import type { HandshakeState, SentProbes } from "./model.ts";

const SO_ERROR = [1, 4] as const;
const TCP_INFO = [6, 11] as const;
const TCP_SYN_SENT = 2;
/** struct tcp_info: u8 state at 0, u32 tcpi_total_retrans at 100. */
const info = { bytes: 104, retransmitsAt: 100 } as const;
const answers: readonly unknown[] = [0, errno.ECONNREFUSED, errno.ECONNRESET, errno.EPIPE];

/** @param fd a non-blocking TCP socket, which the result owns. */
export function sendHandshake(fd: number, to: IpAddress, portHostOrder: number): SentProbes<HandshakeState> {
  let state: HandshakeState = "waiting";
  try {
    connectSocket(`connect to ${to}`, fd, socketAddress(to, portHostOrder));
  } catch (error) {
    const number = error instanceof KernelError ? error.errno : undefined;
    if (number === errno.ECONNREFUSED) state = "answered";
    else if (number !== errno.EINPROGRESS) {
      closeFd(fd);
      throw error;
    }
  }

  const read = () => {
    // The kernel reports a socket's error only once.
    if (state === "waiting") state = stateOf(fd);
    return state;
  };
  return { read, [Symbol.dispose]: () => closeFd(fd) };
}

function stateOf(fd: number): HandshakeState {
  const view = socketOptionBytes(fd, TCP_INFO, info.bytes);
  if (view === undefined) return "failed";
  if (view.getUint8(0) === TCP_SYN_SENT) return "waiting";
  if (!answers.includes(socketOption(fd, SO_ERROR))) return "failed";
  return view.getUint32(info.retransmitsAt, true) === 0 ? "answered" : "late";
}
