import { ipToBytes, type MacAddress, macFromBytes, macToBytes } from "../../../lib/base/ip.ts";
import { closeAside, raiseDescriptor } from "../ffi/descriptors.ts";
import { AF, bindSocket, openSocketFd, receive, SOCK, sendBytes } from "../ffi/libc.ts";
import { compareText } from "../plan.ts";
import type { ArpRequest, SentProbes } from "./model.ts";

const frameBytes = 42;
const maxFramesRead = 256;
const maxMacs = 8;
const arpReply = 2;

/** Sends an ARP request in the thread's current namespace. announce/codec.ts has the layout of the frame. */
export function sendArpRequest({ linkIndex, linkMac, address, sender }: ArpRequest): SentProbes<readonly MacAddress[]> {
  const step = `send an ARP request for ${address}`;
  const wanted = ipToBytes(address);
  const request = Buffer.alloc(frameBytes).fill(0xff, 0, 6);
  request.set(macToBytes(linkMac), 6);
  request.set([0x08, 0x06, 0, 1, 0x08, 0x00, 6, 4, 0, 1], 12);
  request.set(macToBytes(linkMac), 22);
  if (sender !== undefined) request.set(ipToBytes(sender), 28);
  request.set(wanted, 38);

  const fd = raiseDescriptor(openSocketFd(step, AF.packet, SOCK.raw | SOCK.nonBlocking, 0));
  const close = () => void closeAside(fd); // never rejects
  try {
    bindSocket(step, fd, arpOnLink(linkIndex));
    sendBytes(step, fd, request);
  } catch (error) {
    close();
    throw error;
  }

  const macs = new Set<MacAddress>();
  const read = () => {
    const frame = Buffer.alloc(frameBytes);
    for (let count = 0; count < maxFramesRead && receive(fd, frame, "poll") === frameBytes; count++) {
      const isAnswer = frame.readUInt16BE(20) === arpReply && frame.subarray(28, 32).equals(wanted);
      if (isAnswer && macs.size < maxMacs) macs.add(macFromBytes(frame.subarray(22, 28)));
    }
    return [...macs].sort(compareText);
  };
  return { read, [Symbol.dispose]: close };
}

/** struct sockaddr_ll: u16 family, u16 protocol (network order), i32 link index, 12 further bytes. */
function arpOnLink(linkIndex: number): Uint8Array {
  const bytes = Buffer.alloc(20);
  bytes.writeUInt16LE(AF.packet, 0);
  bytes.writeUInt16BE(0x0806, 2);
  bytes.writeInt32LE(linkIndex, 4);
  return bytes;
}
