import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { type FaultyRelay, wrongResponses } from "./faulty-relay.ts";
import { type Kv, type KvEntry, KvError } from "./kv.ts";

const signal = AbortSignal.timeout(600_000);

/**
 * Tests what every store must do. Runs against the fake and the real ones. `open` always connects to the same store.
 */
export async function checkKv(t: TestContext, open: () => Promise<Kv>): Promise<void> {
  const kv = await open();
  const other = await open();
  const root = `contract/${process.pid}-${Math.trunc(performance.now())}`;
  const key = `${root}/a/10.0.0.0/24/`;

  await t.test("a key is made once, and changed by who has seen the last change", async () => {
    assert.equal(await kv.get(key, signal), undefined);
    assert.equal(await kv.put({ key, value: "ä1", version: 0 }, signal), true);
    assert.equal(await other.put({ key, value: "2", version: 0 }, signal), false);
    const first = await other.get(key, signal);
    assert.equal(first?.value, "ä1");
    assert.equal(first.key, `${root}/a/10.0.0.0/24`);
    assert.equal(await other.put({ key, value: "2", version: first.version }, signal), true);
    assert.equal(await kv.put({ key, value: "3", version: first.version }, signal), false);
    assert.equal(await kv.delete(key, first.version, signal), false);
    const second = await kv.get(key, signal);
    assert.equal(second?.value, "2");
    assert.equal(second.createdAt, first.createdAt);
    assert.equal(await kv.delete(key, second.version, signal), true);
    assert.equal(await kv.get(key, signal), undefined);
    assert.equal(await kv.put({ key, value: "4", version: second.version }, signal), false);
    assert.equal(await kv.delete(key, undefined, signal), true);
  });

  await t.test("of many who delete a version, one succeeds, and nobody deletes the next key of that name", async () => {
    const { version } = await create(kv, key);
    const results = await Promise.all([kv, other, kv, other].map((by) => by.delete(key, version, signal)));
    assert.deepEqual(results.filter(Boolean), [true]);
    assert.equal(await other.delete(key, version, signal), false);

    const next = await create(kv, key);
    assert.equal(await other.delete(key, version, signal), false);
    assert.deepEqual(await kv.get(key, signal), next);
  });

  await t.test("of many who count at once, each counts", async () => {
    const count = async (by: Kv) => {
      for (;;) {
        const before = await by.get(`${root}/count/`, signal);
        const value = String(Number(before?.value ?? 0) + 1);
        if (await by.put({ key: `${root}/count/`, value, version: before?.version ?? 0 }, signal)) return;
      }
    };
    await Promise.all(Array.from({ length: 20 }, (_, i) => count(i % 2 === 0 ? kv : other)));
    assert.equal((await kv.get(`${root}/count/`, signal))?.value, "20");
  });

  await t.test("a list has what is below, and not its neighbours", async () => {
    assert.deepEqual(await kv.list(`${root}/list/`, signal), []);
    for (const name of ["list/a/", "list/b/c/", "list2/a/"]) {
      await kv.put({ key: `${root}/${name}`, value: name, version: 0 }, signal);
    }
    const found = await other.list(`${root}/list/`, signal);
    assert.deepEqual(found.map(({ value }) => value).sort(), ["list/a/", "list/b/c/"]);
  });

  await t.test("who follows learns of every change, also of the end", async () => {
    const stop = new AbortController();
    const seen = other.follow(`${root}/follow/`, stop.signal)[Symbol.asyncIterator]();
    const until = async (wanted: readonly string[]) => {
      for (;;) {
        const { value } = await seen.next();
        const values = (value as readonly { readonly value: string }[]).map((entry) => entry.value).sort();
        if (JSON.stringify(values) === JSON.stringify(wanted)) return;
      }
    };
    await until([]);
    await kv.put({ key: `${root}/follow/a/`, value: "1", version: 0 }, signal);
    await until(["1"]);
    await kv.put({ key: `${root}/follow/b/`, value: "2", version: 0 }, signal);
    await until(["1", "2"]);
    await kv.delete(`${root}/follow/a/`, undefined, signal);
    await until(["2"]);
    const deep = await create(kv, `${root}/follow/c/d/e/`);
    await until(["1", "2"]);
    await kv.put({ key: `${deep.key}/`, value: "3", version: deep.version }, signal);
    await until(["2", "3"]);
    await kv.delete(`${deep.key}/`, undefined, signal);
    await kv.delete(`${root}/follow/b/`, undefined, signal);
    await until([]);
    stop.abort(new Error("enough"));
    await assert.rejects(async () => {
      for (;;) await seen.next();
    }, /enough/);
  });

  await t.test("a host's key lives as long as it is kept alive, also by the next process", async () => {
    const entry = { key: `${root}/nodes/192.0.2.1:2376`, value: "192.0.2.1:2376", ttlMs: 20_000 };
    for (const by of [kv, kv, other, kv]) {
      await by.keepAlive(entry, signal);
      assert.equal((await kv.get(entry.key, signal))?.value, entry.value);
    }
    await kv.delete(entry.key, undefined, signal);
    await kv.keepAlive(entry, signal);
    assert.deepEqual(
      (await kv.list(`${root}/nodes/`, signal)).map(({ value }) => value),
      [entry.value],
    );
  });
  await kv[Symbol.asyncDispose]();
  await other[Symbol.asyncDispose]();
}

/** A folder whose only entry has the key `key`. */
interface Folder {
  readonly prefix: string;
  readonly key: string;
  readonly entry: KvEntry;
}

/** Calls `kv`, and asserts the true result. `direct` reaches the store without any fault. */
type Operation = (kv: Kv, folder: Folder, direct: Kv) => Promise<void>;

const operations: Readonly<Record<string, Operation>> = {
  async get(kv, { key, entry }) {
    assert.deepEqual(await kv.get(key, signal), entry);
  },
  async list(kv, { prefix, entry }) {
    assert.deepEqual(await kv.list(prefix, signal), [entry]);
  },
  async follow(kv, { prefix, key, entry }, direct) {
    let isChanged = false;
    for await (const entries of kv.follow(prefix, signal)) {
      assert.equal(entries.length, 1);
      if (isChanged) return;
      isChanged = await direct.put({ key, value: "2", version: entry.version }, signal);
    }
    assert.fail("it has ended");
  },
  async create(kv, { prefix }, direct) {
    assert.equal(await kv.put({ key: `${prefix}new/`, value: "2", version: 0 }, signal), true);
    assert.equal((await direct.get(`${prefix}new/`, signal))?.value, "2");
  },
  async change(kv, { key, entry }, direct) {
    assert.equal(await kv.put({ key, value: "2", version: entry.version }, signal), true);
    assert.equal((await direct.get(key, signal))?.value, "2");
  },
  async "delete a version"(kv, { key, entry }, direct) {
    assert.equal(await kv.delete(key, entry.version, signal), true);
    assert.equal(await direct.get(key, signal), undefined);
  },
  async delete(kv, { key }, direct) {
    assert.equal(await kv.delete(key, undefined, signal), true);
    assert.equal(await direct.get(key, signal), undefined);
  },
  async keepAlive(kv, { prefix }, direct) {
    const entry = { key: `${prefix}host`, value: "2", ttlMs: 600_000 };
    await kv.keepAlive(entry, signal);
    await kv.keepAlive(entry, signal);
    assert.equal((await direct.get(entry.key, signal))?.value, "2");
  },
};

let folderCount = 0;

/** Makes a folder below `docker/`, where a token for dockerd has its rights. */
export async function createFolder(kv: Kv): Promise<Folder> {
  const prefix = `docker/contract/${folderCount++}/`;
  const key = `${prefix}a/`;
  return { prefix, key, entry: await create(kv, key) };
}

async function create(kv: Kv, key: string): Promise<KvEntry> {
  assert.equal(await kv.put({ key, value: "1", version: 0 }, signal), true);
  return (await kv.get(key, signal)) ?? assert.fail(`${key} is missing`);
}

/** Tests that each operation has its true result. */
export async function checkUsable(kv: Kv, direct: Kv): Promise<void> {
  for (const operation of Object.values(operations)) await operation(kv, await createFolder(direct), direct);
}

/** Tests that each operation throws the expected error, for a store that cannot be used. */
export async function checkUnusable(
  kv: Kv,
  folder: Folder,
  expected: { readonly code: string; readonly message: RegExp },
): Promise<void> {
  for (const [name, operation] of Object.entries(operations)) {
    await assert.rejects(operation(kv, folder, kv), expected, name);
  }
}

/**
 * Replaces the response to each request of each operation by each wrong one. The operation must throw, or still have
 * its true result. `open` connects through `relay`. Returns the number of cases.
 */
export async function checkWrongResponses(open: () => Promise<Kv>, relay: FaultyRelay, direct: Kv): Promise<number> {
  await using kv = await open();
  const firstCall: Operation = async (_kv, { key, entry }) => {
    await using fresh = await open();
    assert.deepEqual(await fresh.get(key, signal), entry);
  };
  const believed: string[] = [];
  let count = 0;
  await checkUsable(kv, direct);
  for (const [name, operation] of Object.entries({ ...operations, firstCall })) {
    const requests = await relay.record(async () => operation(kv, await createFolder(direct), direct));
    for (const [at, request] of requests.entries()) {
      for (const response of wrongResponses) {
        const folder = await createFolder(direct);
        count++;
        try {
          await relay.replace(at, response, () => operation(kv, folder, direct));
        } catch (error) {
          if (!(error instanceof KvError)) believed.push(`${name}: ${request}: ${JSON.stringify(response)}`);
        }
      }
    }
  }
  assert.deepEqual(believed, [], `${believed.length} of ${count} wrong responses were believed`);
  return count;
}
