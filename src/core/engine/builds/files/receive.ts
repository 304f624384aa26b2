import { DecodeError, EngineError } from "../../../../lib/base/errors.ts";
import { frameOf, kindOf, permissionsOf, readPacket } from "../../../../lib/wire/buildkit/packets.ts";
import { Packet_Type, type Stat } from "../../../../lib/wire/gen/buildkit_session_pb.ts";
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
  const take = takeFrom(source);
  using directory = new IncomingDirectory(files, send);

  while (!directory.isComplete) {
    const packet = readPacket(take);
    if (packet === undefined || packet.type === Packet_Type.FINISH) {
      throw new EngineError("invalid", "the client stopped before sending all build files");
    }

    const { type, stat, id, data } = packet;
    if (type === Packet_Type.ERROR) {
      throw new EngineError("invalid", `error from sender: ${Buffer.from(data).toString("utf8")}`);
    }
    if (type === Packet_Type.STAT) directory.list(stat);
    if (type === Packet_Type.DATA) directory.write(id, data);
  }

  // The client only echoes this. Waiting for that would keep the thread from other builds for a round trip.
  send(frameOf({ type: Packet_Type.FINISH }));
  directory.addLinks();
}

/** A directory while a client sends it. A file's id is its index in the client's list. */
class IncomingDirectory implements Disposable {
  readonly #files: ContextCache;
  readonly #send: (frame: Uint8Array) => void;
  /** The files whose content is still to come, by id. */
  readonly #writers = new Map<number, FileWriter>();
  /** They may be listed before the files that they lead to have come. */
  readonly #links: (readonly [string, Described])[] = [];
  readonly #unsentRequests: Uint8Array[] = [];
  #nextId = 0;
  #isListed = false;

  constructor(files: ContextCache, send: (frame: Uint8Array) => void) {
    this.#files = files;
    this.#send = send;
  }

  get isComplete(): boolean {
    return this.#isListed && this.#writers.size === 0;
  }

  /** Takes the next entry of the list, and requests its content if the cache lacks it. Undefined ends the list. */
  list(stat: Stat | undefined): void {
    if (stat === undefined) {
      this.#isListed = true;
      this.#sendRequests();
      return;
    }

    const id = this.#nextId++;
    const file = describe(stat);
    if (file === undefined) return;
    if (file.kind === "link") {
      this.#links.push([stat.path, file]);
      return;
    }

    const needsContent = this.#files.add(stat.path, file);
    if (!needsContent) return;

    this.#writers.set(id, this.#files.write(stat.path, file));
    this.#unsentRequests.push(frameOf({ type: Packet_Type.REQUEST, id }));
    if (this.#unsentRequests.length >= requestsAtOnce) this.#sendRequests();
  }

  /** Takes the next part of a file's content. An empty one ends the file. */
  write(id: number, data: Uint8Array): void {
    const writer = this.#writers.get(id);
    if (writer === undefined) throw new EngineError("invalid", `the client sent a file that was not requested: ${id}`);

    writer.write(data);
    if (data.length > 0) return;

    writer.end();
    writer[Symbol.dispose]();
    this.#writers.delete(id);
  }

  addLinks(): void {
    for (const link of this.#links) this.#files.add(...link);
  }

  [Symbol.dispose](): void {
    for (const writer of this.#writers.values()) writer[Symbol.dispose]();
  }

  #sendRequests(): void {
    if (this.#unsentRequests.length > 0) this.#send(Buffer.concat(this.#unsentRequests.splice(0)));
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
    for (let have = 0; have < bytes;) {
      const got = source(taken.subarray(have));
      if (got === 0) return undefined;
      have += got;
    }
    return taken;
  };
}
