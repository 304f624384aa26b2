import koffi from "koffi";
import { errno } from "./errno.ts";
import { socketName } from "./libc.ts";
import { loadLibrary } from "./library.ts";
import { allocateMessageHeader, type MessageHeader } from "./message-header.ts";

const SOL_NETLINK = 270;
const NETLINK_LISTEN_ALL_NSID = 8;
const SOL_SOCKET = 1;
/** linux/sock_diag.h: nine u32, the last is the count of drops. */
const SO_MEMINFO = 55;
const meminfoFields = 9;
const SK_MEMINFO_DROPS = 8;
const MSG_DONTWAIT = 0x40;
const dataBytes = 64 * 1024;
const controlBytes = 64;

interface Native {
  recvmsg(fd: number, header: unknown, flags: number): number | bigint;
  getsockopt(fd: number, level: number, name: number, value: Uint8Array, length: Uint8Array): number;
}

interface Buffers extends MessageHeader {
  readonly native: Native;
}

let buffers: Buffers | undefined;

/** A datagram with the number of its namespace; undefined for the socket's own. */
export interface Datagram {
  /** Valid until the next call. */
  readonly bytes: Uint8Array;
  readonly namespaceNumber: number | undefined;
}

/** Receives a datagram. Never waits: returns the negated errno if there is none. */
export function receiveFromAnywhere(fd: number): Datagram | number {
  buffers ??= open();
  const { native, header, headerView, data, control } = buffers;
  // The kernel writes the received length into msg_controllen.
  headerView.setBigUint64(40, BigInt(controlBytes), true);
  for (;;) {
    const got = Number(native.recvmsg(fd, header, MSG_DONTWAIT));
    if (got >= 0) {
      const written = Number(headerView.getBigUint64(40, true));
      return { bytes: data.subarray(0, got), namespaceNumber: namespaceNumber(control, written) };
    }
    const number = koffi.errno();
    if (number !== errno.EINTR) return -number;
  }
}

/**
 * Finds the number of the sender's namespace. struct cmsghdr: 0 u64 length, 8 i32 level, 12 i32 type; then the i32
 * number.
 */
function namespaceNumber(control: DataView, written: number): number | undefined {
  if (written < 20) return undefined;
  const isIt = control.getInt32(8, true) === SOL_NETLINK && control.getInt32(12, true) === NETLINK_LISTEN_ALL_NSID;
  return isIt ? control.getInt32(16, true) : undefined;
}

/**
 * The number of datagrams that a socket has lost. A netlink socket reports this as an error, after which libuv stops
 * watching it. So that error is switched off (`noOverrunErrors`), and this is called after each read.
 */
export function droppedDatagrams(fd: number): number {
  buffers ??= open();
  const [info, length] = [new Uint8Array(meminfoFields * 4), Uint8Array.of(meminfoFields * 4, 0, 0, 0)];
  if (buffers.native.getsockopt(fd, SOL_SOCKET, SO_MEMINFO, info, length) < 0) return 0;
  return new DataView(info.buffer).getUint32(SK_MEMINFO_DROPS * 4, true);
}

/** The socket option that switches off the error for lost datagrams. */
export const noOverrunErrors: readonly [number, number] = [SOL_NETLINK, 5];

/** The netlink port of a bound socket, which identifies who made a change. */
export function netlinkPort(fd: number): number {
  return socketName(fd).getUint32(4, true);
}

function open(): Buffers {
  const libc = loadLibrary("libc.so.6");
  const native: Native = {
    recvmsg: libc.func("intptr_t recvmsg(int fd, void *header, int flags)") as unknown as Native["recvmsg"],
    getsockopt: libc.func(
      "int getsockopt(int fd, int level, int name, _Out_ uint8_t *value, _Inout_ uint8_t *length)",
    ) as unknown as Native["getsockopt"],
  };
  return { native, ...allocateMessageHeader(dataBytes, controlBytes) };
}
