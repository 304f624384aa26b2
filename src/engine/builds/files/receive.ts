import { DecodeError, EngineError } from "../../../base/errors.ts";
import { frameOf, kindOf, permissionsOf, readPacket } from "../../../wire/buildkit/packets.ts";
import { Packet_Type, type Stat } from "../../../wire/gen/buildkit_session_pb.ts";
import { type Source, TarReader } from "../../files/unpack.ts";
import type { ContextCache, FileWriter } from "./context-cache.ts";
import type { Described } from "./context-index.ts";

/** Each message to the client wakes the main thread. The client lists all files without waiting for requests. */
const requestsAtOnce = 64;

/**
 * Receives a tar. Owners and attributes are left out, and so are devices and pipes.
 * @throws {EngineError} `invalid` if it is no tar.
 */
export function receiveArchive(source: Source, files: ContextCache): void {
  const reader = new TarReader(source);
  try {
    for (let entry = reader.next(); entry !== undefined; entry = reader.next()) {
      const { kind, mode, sizeBytes: size } = entry;
      const modifiedNs = String(BigInt(Math.round(entry.mtimeSeconds * 1000)) * 1_000_000n);
      if (kind === "file" || kind === "directory" || kind === "symlink" || kind === "link") {
        const target = kind === "link" ? relative(entry.linkName) : entry.linkName;
        const file: Described = { kind, mode, modifiedNs, size, target };
        if (kind === "file") {
          using writer = files.write(relative(entry.name), file);
          reader.contents((bytes) => writer.write(bytes));
          writer.end();
        } else files.add(relative(entry.name), file);
      }
      reader.skip();
    }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new EngineError("invalid", `cannot read the build's context: ${error.message}`, { cause: error });
  }
}

/** As tar does it, a path from the root is one below the directory. */
function relative(path: string): string {
  return path.replace(/^\/+/, "") || ".";
}

/**
 * Receives a directory by fsutil's protocol. First the client sends a list of all files, and then the content of those
 * that are requested. Devices and sockets are left out.
 *
 * @param send sends frames to the client.
 * @throws {EngineError} `invalid` for a path that leads out of the directory, and with the client's error.
 */
export function receivePackets(source: Source, files: ContextCache, send: (frame: Uint8Array) => void): void {
  const open = new Map<number, FileWriter>();
  /** They may be listed before the files that they lead to have come. */
  const links: (readonly [string, Described])[] = [];
  const requests: Uint8Array[] = [];
  let listed = 0;
  let isListed = false;
  const take = takeFrom(source);
  try {
    for (let packet = readPacket(take); packet !== undefined; packet = readPacket(take)) {
      const { type, stat, id, data } = packet;
      if (type === Packet_Type.ERROR) {
        throw new EngineError("invalid", `error from sender: ${Buffer.from(data).toString("utf8")}`);
      }
      if (type === Packet_Type.FINISH) break;
      if (type === Packet_Type.STAT && stat !== undefined) {
        const file = describe(stat);
        if (file?.kind === "link") links.push([stat.path, file]);
        else if (file !== undefined && files.add(stat.path, file)) {
          open.set(listed, files.write(stat.path, file));
          requests.push(frameOf({ type: Packet_Type.REQUEST, id: listed }));
        }
        listed += 1;
        if (requests.length >= requestsAtOnce) send(Buffer.concat(requests.splice(0)));
      } else if (type === Packet_Type.STAT) {
        isListed = true;
        if (requests.length > 0) send(Buffer.concat(requests.splice(0)));
      } else if (type === Packet_Type.DATA) {
        const writer = open.get(id);
        if (writer === undefined)
          throw new EngineError("invalid", `the client sent a file that was not requested: ${id}`);
        writer.write(data);
        if (data.length > 0) continue;
        writer.end();
        writer[Symbol.dispose]();
        open.delete(id);
      }
      if (isListed && open.size === 0) {
        // The client only echoes this. Waiting for that would keep the thread from other builds for a round trip.
        send(frameOf({ type: Packet_Type.FINISH }));
        for (const link of links) files.add(...link);
        return;
      }
    }
    throw new EngineError("invalid", "the client stopped before sending all build files");
  } finally {
    for (const writer of open.values()) writer[Symbol.dispose]();
  }
}

function describe({ mode, modifiedNs, size, linkName: target }: Stat): Described | undefined {
  const kind = kindOf(mode);
  if (kind === "other") return undefined;
  return {
    kind: kind === "file" && target !== "" ? "link" : kind,
    mode: permissionsOf(mode),
    modifiedNs: String(modifiedNs),
    size: Number(size),
    target,
  };
}

/** Gives as many bytes as are requested, until the next call; undefined at the end. */
function takeFrom(source: Source): (bytes: number) => Uint8Array | undefined {
  let buffer = new Uint8Array(64 << 10);
  return (bytes) => {
    if (bytes > buffer.length) buffer = new Uint8Array(bytes);
    const taken = buffer.subarray(0, bytes);
    for (let have = 0; have < bytes; ) {
      const got = source(taken.subarray(have));
      if (got === 0) return undefined;
      have += got;
    }
    return taken;
  };
}
