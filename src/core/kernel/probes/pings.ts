import { arrivalMs, realTimeMs } from "../ffi/arrival-time.ts";
import { closeFd, receive, sendBytesTo } from "../ffi/libc.ts";
import { setBufferSize } from "../ffi/socket-buffers.ts";
import { setHopLimit, socketAddress } from "../sockets.ts";
import type { PingRequest, SentProbes } from "./model.ts";

const ipHeaderBytes = 20;
/** RFC 792: type 8, code, checksum, identifier, sequence number. The kernel fills in the checksum and the identifier. */
const header = { bytes: 8, echoRequest: 8, sequenceAt: 6 } as const;
/** Some cards take this much of a socket's buffer for a packet, beyond its size. */
const overheadBytes = 4096;
const defaultBufferBytes = 200_000;

const request = Buffer.alloc(65_535);
request[0] = header.echoRequest;
const reply = Buffer.alloc(header.bytes);

/** @param fd an `icmp4` socket, which the result owns. */
export function sendPings(fd: number, { to, sizesBytes, hopLimit }: PingRequest): SentProbes<(number | undefined)[]> {
  const step = `ping ${to}`;
  const sentMs: number[] = [];
  try {
    setHopLimit(fd, hopLimit);
    // An answer that does not fit into the buffer would look like loss.
    const neededBytes = sizesBytes.reduce((sum, bytes) => sum + bytes + overheadBytes, 0);
    if (2 * neededBytes > defaultBufferBytes) {
      setBufferSize(step, fd, "receive", neededBytes);
      setBufferSize(step, fd, "send", neededBytes);
    }

    const address = socketAddress(to, 0);
    for (const [sequence, bytes] of sizesBytes.entries()) {
      request.writeUInt16BE(sequence, header.sequenceAt);
      const packet = request.subarray(0, bytes - ipHeaderBytes);
      sentMs.push(realTimeMs());
      sendBytesTo(step, fd, packet, address);
    }
  } catch (error) {
    closeFd(fd);
    throw error;
  }

  const roundTripsMs = sizesBytes.map((): number | undefined => undefined);
  const read = () => {
    // The limit keeps a flood of answers from holding the thread.
    for (let count = 0; count < 2 * sizesBytes.length && receive(fd, reply, "poll") >= header.bytes; count++) {
      const sequence = reply.readUInt16BE(header.sequenceAt);
      const startMs = sentMs[sequence];
      if (startMs !== undefined) roundTripsMs[sequence] ??= Math.max(0, arrivalMs(fd) - startMs);
    }
    return roundTripsMs;
  };
  return { read, [Symbol.dispose]: () => closeFd(fd) };
}
