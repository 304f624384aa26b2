import { closeSync, openSync } from "node:fs";
import { type Cidr, familyOf, ipFromBytes, ipToBytes } from "../../../lib/base/ip.ts";
import { unless } from "../../../lib/base/missing.ts";
import { Secret } from "../../../lib/base/secret.ts";
import { AF } from "../ffi/libc.ts";
import { inNamespace } from "../ffi/namespace.ts";
import { isNotFound } from "../kernel.ts";
import type { Netns } from "../model.ts";
import { type Attributes, MessageBuilder, type NetlinkMessage, splitPayload } from "../netlink/codec.ts";
import { flags, type NetlinkSocket, openNetlink } from "../netlink/socket.ts";
import { decodeSocketAddress, socketAddress } from "../sockets.ts";
import type { DeviceChange, DeviceControl, DeviceState, PeerChange, PeerState } from "./model.ts";

/** linux/genetlink.h */
const controller = { ID: 16, GETFAMILY: 3, FAMILY_ID: 1, FAMILY_NAME: 2 } as const;
/** linux/wireguard.h */
const command = { GET: 0, SET: 1 } as const;
const DEVICE = { IFNAME: 2, PRIVATE_KEY: 3, LISTEN_PORT: 6, PEERS: 8 } as const;
const PEER = { PUBLIC_KEY: 1, FLAGS: 3, ENDPOINT: 4, KEEPALIVE: 5, HANDSHAKE: 6, TX_BYTES: 8, ALLOWEDIPS: 9 } as const;
const peerFlags = { remove: 1, replaceAllowed: 2 } as const;
const ALLOWED = { FAMILY: 1, ADDRESS: 2, PREFIX: 3 } as const;
/** Generic netlink refuses nested attributes without this bit. */
const nested = 0x8000;
/** So many peers fit into one attribute. */
const peersPerMessage = 100;

/** Speaks with the kernel's WireGuard device of this name. The device must exist. */
export function controlInKernel(name: string, ns: Netns = "host"): DeviceControl {
  using opened = new DisposableStack();
  const socket = opened.use(openGenericIn(ns));
  const family = familyIn(socket);
  const owned = opened.move();
  return {
    read: async () =>
      decodeDevice(
        socket.dump(`read "${name}"`, () => generic(family, flags.dump, command.GET).string(DEVICE.IFNAME, name)),
      ),
    async apply(change) {
      const begin = () => generic(family, flags.acknowledge, command.SET).string(DEVICE.IFNAME, name);
      for (const message of encodeChange(change, begin)) socket.request(`configure "${name}"`, message);
    },
    [Symbol.dispose]: () => owned.dispose(),
  };
}

function openGenericIn(ns: Netns): NetlinkSocket {
  if (ns === "host") return openNetlink("generic");
  const fd = openSync(ns.path, "r");
  try {
    return inNamespace(fd, () => openNetlink("generic"));
  } finally {
    closeSync(fd);
  }
}

/** Whether the kernel has WireGuard. Asking loads its module. */
export function isInKernel(): boolean {
  using socket = openNetlink("generic");
  return unless(isNotFound, () => familyIn(socket) !== 0) ?? false;
}

function familyIn(socket: NetlinkSocket): number {
  const request = generic(controller.ID, 0, controller.GETFAMILY).string(controller.FAMILY_NAME, "wireguard");
  return attributesOf(socket.get("look for WireGuard", request)).u16(controller.FAMILY_ID) ?? 0;
}

/** struct genlmsghdr: u8 command, u8 version, u16 reserved. */
function generic(family: number, extraFlags: number, requested: number): MessageBuilder {
  return new MessageBuilder(family, flags.request | extraFlags).raw(Uint8Array.of(requested, 1, 0, 0));
}

function attributesOf(message: NetlinkMessage): Attributes {
  return splitPayload(message, "genlmsghdr", 4).attributes;
}

function encodeChange({ own, remove, put }: DeviceChange, begin: () => MessageBuilder): readonly MessageBuilder[] {
  const messages: MessageBuilder[] = [];
  if (own !== undefined) {
    messages.push(begin().bytes(DEVICE.PRIVATE_KEY, own.privateKey.reveal()).u16(DEVICE.LISTEN_PORT, own.port));
  }
  const peers = [...remove.map((key) => ({ key, isRemoved: true })), ...put];
  for (let at = 0; at < peers.length; at += peersPerMessage) {
    const some = peers.slice(at, at + peersPerMessage);
    messages.push(
      begin().nest(DEVICE.PEERS | nested, (list) => {
        for (const peer of some) list.nest(nested, (item) => encodePeer(item, peer));
      }),
    );
  }
  return messages;
}

function encodePeer(message: MessageBuilder, peer: PeerChange & { readonly isRemoved?: boolean }): void {
  const { key, isRemoved, endpoint, keepaliveS, allowed } = peer;
  message.bytes(PEER.PUBLIC_KEY, Buffer.from(key, "hex"));
  message.u32(PEER.FLAGS, isRemoved ? peerFlags.remove : allowed?.how === "replace" ? peerFlags.replaceAllowed : 0);
  if (endpoint !== undefined) message.bytes(PEER.ENDPOINT, socketAddress(endpoint.address, endpoint.port));
  if (keepaliveS !== undefined) message.u16(PEER.KEEPALIVE, keepaliveS);
  message.nest(PEER.ALLOWEDIPS | nested, (list) => {
    for (const { address, prefix } of allowed?.subnets ?? []) {
      const family = familyOf(address) === 4 ? AF.inet : AF.inet6;
      list.nest(nested, (item) =>
        item.u16(ALLOWED.FAMILY, family).bytes(ALLOWED.ADDRESS, ipToBytes(address)).u8(ALLOWED.PREFIX, prefix),
      );
    }
  });
}

/** A peer whose addresses do not fit into one message is continued in the next. @throws {DecodeError} */
function decodeDevice(messages: readonly NetlinkMessage[]): DeviceState {
  const parts = messages.map(attributesOf);
  const peers = new Map<string, PeerState>();
  for (const peer of parts.flatMap((part) => part.items(DEVICE.PEERS)).map(decodePeer)) {
    const begun = peers.get(peer.key);
    peers.set(peer.key, begun === undefined ? peer : { ...begun, allowed: [...begun.allowed, ...peer.allowed] });
  }
  const privateKey = parts[0]?.sized(DEVICE.PRIVATE_KEY, 32);
  return {
    privateKey: privateKey && new Secret(privateKey),
    port: parts[0]?.u16(DEVICE.LISTEN_PORT) ?? 0,
    peers: [...peers.values()],
  };
}

function decodePeer(peer: Attributes): PeerState {
  const endpoint = peer.bytes(PEER.ENDPOINT);
  // The time is a struct __kernel_timespec, which begins with the seconds.
  const u64 = (bytes: Uint8Array | undefined) => (bytes ? Number(Buffer.from(bytes).readBigUInt64LE()) : 0);
  return {
    key: Buffer.from(peer.sized(PEER.PUBLIC_KEY, 32) ?? []).toString("hex"),
    endpoint: endpoint && decodeSocketAddress(endpoint),
    keepaliveS: peer.u16(PEER.KEEPALIVE) ?? 0,
    handshakeMs: u64(peer.sized(PEER.HANDSHAKE, 16)) * 1000,
    sentBytes: u64(peer.sized(PEER.TX_BYTES, 8)),
    allowed: peer.items(PEER.ALLOWEDIPS).flatMap((item): readonly Cidr[] => {
      const address = item.sized(ALLOWED.ADDRESS, 4, 16);
      return address === undefined ? [] : [{ address: ipFromBytes(address), prefix: item.u8(ALLOWED.PREFIX) ?? 0 }];
    }),
  };
}
