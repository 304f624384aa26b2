import { randomBytes, scrypt } from "node:crypto";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import { aesSeal, type Seal } from "../../../lib/store/mod.ts";
import { fixedChunks } from "./chunks.ts";

// An encrypted file begins with a line, `weft-sealed-backup 1 unlock-key` or `… passphrase`. Then comes the salt, and
// then frames, each with its length (4 bytes, big-endian) and up to 1 MiB of encrypted data. Each frame is bound to its
// position, and the last one is marked, so that none can be moved or left out.
const magic = "weft-sealed-backup 1 ";
const saltBytes = 16;
const frameBytes = 1 << 20;
const maxSealedBytes = frameBytes + 64;
const cost = { N: 1 << 15, r: 8, p: 1, maxmem: 64 << 20 } as const;

/** The kind of key that decrypts a backup. */
export type KeySource = "unlock-key" | "passphrase";

export interface BackupKey {
  readonly opener: KeySource;
  readonly text: Secret<string>;
}

export async function* sealed(source: AsyncIterable<Uint8Array>, key: BackupKey): AsyncGenerator<Uint8Array> {
  const salt = randomBytes(saltBytes);
  const seal = await sealOf(key.text, salt);
  yield Buffer.concat([Buffer.from(`${magic}${key.opener}\n`), salt]);
  const frame = (plain: Uint8Array, at: number, isLast: boolean) => {
    const body = seal.seal(plain, placeOf(at, isLast));
    const length = Buffer.alloc(4);
    length.writeUInt32BE(body.length);
    return Buffer.concat([length, body]);
  };
  let buffered: Uint8Array | undefined;
  let at = 0;
  for await (const piece of fixedChunks(source, frameBytes)) {
    if (buffered !== undefined) yield frame(buffered, at++, false);
    buffered = piece;
  }
  yield frame(buffered ?? Buffer.alloc(0), at, true);
}

/**
 * Decrypts the output of `sealed`. Other files pass unchanged.
 * @throws {EngineError} `unauthenticated` without the right key; `invalid` if the file is truncated or damaged.
 */
export async function* unsealed(
  source: AsyncIterable<Uint8Array>,
  keys: readonly Secret<string>[],
): AsyncGenerator<Uint8Array> {
  const reader = new Reader(source);
  const head = await reader.peek(magic.length);
  if (head.toString("latin1") !== magic) {
    yield* reader.rest();
    return;
  }
  const opener = await reader.line();
  const what = opener === "unlock-key" ? "the unlock key of its swarm" : "its passphrase";
  if (keys.length === 0) throw new EngineError("unauthenticated", `the backup is encrypted: only ${what} opens it`);
  const salt = await reader.take(saltBytes);
  let seals = await Promise.all(keys.map((key) => sealOf(key, salt)));
  for (let at = 0; ; at++) {
    const length = (await reader.take(4)).readUInt32BE();
    if (length > maxSealedBytes) throw damaged();
    const frame = await reader.take(length);
    const isLast = await reader.isAtEnd();
    // The first frame shows which key is the right one.
    if (at === 0)
      seals = seals.filter((one) => opened(one, frame, placeOf(0, isLast)) ?? opened(one, frame, placeOf(0, !isLast)));
    const [seal] = seals;
    if (seal === undefined) {
      throw new EngineError("unauthenticated", `this key does not open the backup; only ${what} does`);
    }
    const plain = opened(seal, frame, placeOf(at, isLast));
    if (plain === undefined) throw damaged();
    yield plain;
    if (isLast) return;
  }
}

function opened(seal: Seal, frame: Uint8Array, place: string): Uint8Array | undefined {
  try {
    return seal.open(frame, place);
  } catch {
    return undefined; // the caller knows which error this means
  }
}

function placeOf(at: number, isLast: boolean): string {
  return `weft-backup/${at}/${isLast ? "last" : "more"}`;
}

function sealOf(key: Secret<string>, salt: Uint8Array): Promise<Seal> {
  return new Promise((resolve, reject) => {
    scrypt(key.reveal(), salt, 32, cost, (error, derived) =>
      error === null ? resolve(aesSeal(derived)) : reject(error),
    );
  });
}

function damaged(): EngineError {
  return new EngineError("invalid", "the backup is truncated or damaged");
}

/** Reads pieces of any length from chunks of other lengths. */
class Reader {
  readonly #source: AsyncIterator<Uint8Array>;
  #buffered = Buffer.alloc(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Returns up to this many bytes without consuming them. */
  async peek(length: number): Promise<Buffer> {
    const chunks = [this.#buffered];
    for (let bytes = this.#buffered.length; bytes < length;) {
      const next = await this.#source.next();
      if (next.done === true) break;
      chunks.push(Buffer.from(next.value));
      bytes += next.value.length;
    }
    if (chunks.length > 1) this.#buffered = Buffer.concat(chunks);
    return this.#buffered.subarray(0, length);
  }

  /** @throws if there are fewer bytes. */
  async take(length: number): Promise<Buffer> {
    const taken = await this.peek(length);
    if (taken.length < length) throw damaged();
    this.#buffered = this.#buffered.subarray(length);
    return taken;
  }

  /** Reads the rest of the line after `magic`. */
  async line(): Promise<string> {
    const head = await this.peek(magic.length + 16);
    const end = head.indexOf("\n");
    if (end < 0) throw damaged();
    return (await this.take(end + 1)).toString("latin1", magic.length, end);
  }

  async isAtEnd(): Promise<boolean> {
    return (await this.peek(1)).length === 0;
  }

  async *rest(): AsyncGenerator<Uint8Array> {
    if (this.#buffered.length > 0) yield this.#buffered;
    for (;;) {
      const next = await this.#source.next();
      if (next.done === true) return;
      yield next.value;
    }
  }
}
