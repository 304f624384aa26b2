// restic spends half a second of processor time on scrypt whenever it opens a repository, which was most of the cost of
// the tests with backups. So each repository gets a second key file, as `restic key add` would write it for the same
// password, but with the lowest cost. The format is in restic's design document, "Keys, Encryption and MAC".
import { createCipheriv, createHmac, hash, randomBytes, scrypt } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import { ifMissing } from "../../src/lib/base/missing.ts";

const keyFileSchema = z.looseObject({
  N: z.number(),
  r: z.number(),
  p: z.number(),
  salt: z.base64(),
  data: z.base64(),
});
type KeyFile = z.infer<typeof keyFileSchema>;

const lowestCost = { N: 2, r: 1, p: 1 };
/** The size of a nonce, of a MAC, and of each half of the MAC's key. */
const blockBytes = 16;
const pollMs = 100;

/** Adds a cheap key to each repository that a swarm with this password makes in `directory`, until it is disposed of. */
export function addCheapKeys(directory: string, password: string): AsyncDisposable {
  const handled = new Set<string>();
  let isOver = false;

  const addToNewRepositories = async () => {
    for (const name of await readdir(directory).catch(ifMissing([]))) {
      // restic writes this file after the key.
      if (handled.has(name) || !existsSync(join(directory, name, "config"))) continue;
      handled.add(name);
      const own = name === "swarm" ? password : createHmac("sha256", password).update(name).digest("hex");
      await addCheapKey(join(directory, name), own).catch(ifMissing(undefined));
    }
  };
  const run = async () => {
    for (; !isOver; await sleep(pollMs)) await addToNewRepositories();
  };

  const running = run();
  // The disposal reports the error.
  running.catch(() => {});
  return {
    [Symbol.asyncDispose]() {
      isOver = true;
      return running;
    },
  };
}

/** Does nothing if the password does not open the repository. */
async function addCheapKey(repository: string, password: string): Promise<void> {
  const [firstName = ""] = (await readdir(join(repository, "keys"))).sort((a, b) => (a < b ? -1 : 1));
  const first = keyFileSchema.parse(JSON.parse(await readFile(join(repository, "keys", firstName), "utf8")));
  const masterKey = decrypt(await deriveKey(password, first), Buffer.from(first.data, "base64"));
  if (masterKey === undefined) return;

  const settings = { ...first, ...lowestCost, salt: randomBytes(64).toString("base64") };
  const key = await deriveKey(password, settings);
  // A file is named by its hash, and restic tries them in the order of the storage's list.
  let text: string;
  do text = JSON.stringify({ ...settings, data: encrypt(key, masterKey).toString("base64") });
  while (hash("sha256", text) > firstName);

  const unfinished = join(repository, "key.new");
  await writeFile(unfinished, text);
  await rename(unfinished, join(repository, "keys", hash("sha256", text)));
}

/** The result has 32 bytes for AES, and then the two halves of the MAC's key. */
function deriveKey(password: string, { N, r, p, salt }: KeyFile): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const options = { N, r, p, maxmem: 256 * 2 ** 20 };
    scrypt(password, Buffer.from(salt, "base64"), 64, options, (error, key) => (error ? reject(error) : resolve(key)));
  });
}

function encrypt(key: Buffer, plain: Buffer): Buffer {
  const nonce = randomBytes(blockBytes);
  const sealed = applyKeyStream(key, nonce, plain);
  return Buffer.concat([nonce, sealed, macOf(key, nonce, sealed)]);
}

function decrypt(key: Buffer, data: Buffer): Buffer | undefined {
  const nonce = data.subarray(0, blockBytes);
  const sealed = data.subarray(blockBytes, -blockBytes);
  if (!macOf(key, nonce, sealed).equals(data.subarray(-blockBytes))) return undefined;
  return applyKeyStream(key, nonce, sealed);
}

function applyKeyStream(key: Buffer, nonce: Buffer, bytes: Buffer): Buffer {
  return createCipheriv("aes-256-ctr", key.subarray(0, 32), nonce).update(bytes);
}

/** Poly1305-AES, which Node does not offer (RFC 8439, section 2.5). */
function macOf(key: Buffer, nonce: Buffer, message: Buffer): Buffer {
  const prime = 2n ** 130n - 5n;
  const r = littleEndian(key.subarray(48)) & 0x0ffffffc0ffffffc0ffffffc0fffffffn;
  const s = littleEndian(createCipheriv("aes-128-ecb", key.subarray(32, 48), null).update(nonce));

  let sum = 0n;
  for (let offset = 0; offset < message.length; offset += blockBytes) {
    const block = Buffer.concat([message.subarray(offset, offset + blockBytes), Buffer.of(1)]);
    sum = ((sum + littleEndian(block)) * r) % prime;
  }

  const digits = BigInt.asUintN(128, sum + s).toString(16);
  return Buffer.from(digits.padStart(2 * blockBytes, "0"), "hex").reverse();
}

function littleEndian(bytes: Buffer): bigint {
  return BigInt(`0x${Buffer.from(bytes).reverse().toString("hex")}`);
}
