// The confined restic with real servers of each kind. find, getfattr and md5sum compare what comes back.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { createServer, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import { repositoryOf } from "../../../../../src/clients/cli/backups-repository.ts";
import { Repository } from "../../../../../src/features/backups/swarm/mod.ts";
import { Restic } from "../../../../../src/features/backups/swarm/restic.ts";
import { type Clock, systemClock } from "../../../../../src/lib/base/clock.ts";
import { openStorage, type Storage, type StorageKind, withoutS3 } from "../../../../support/backup-storage.ts";
import { eventually } from "../../../../support/lab.ts";
import { describeFiles, fillWithFiles, sh } from "../../../../support/volume-files.ts";

/** restic runs in this process's network namespace, so the servers listen on a loopback address of their own. */
const at = {
  namespace: `/proc/${process.pid}/ns/net`,
  address: `127.77.${process.pid % 250}.${1 + (process.pid % 211)}`,
};
const password = "a password of more than 24 characters";

async function open(storage: Storage, clock: Clock = systemClock) {
  const value = (name: string) => storage.options.find((_, index) => storage.options[index - 1] === `--${name}`);
  const environment = Object.fromEntries(storage.variables.map((variable) => variable.split("=")));
  const fields = await repositoryOf(storage.location, { value }, environment);
  const [directory, runDirectory] = [join(storage.scratch, "restic"), join(storage.scratch, "run")];
  const restic = new Restic({ directory, runDirectory, environment: () => ({}), clock });
  return { restic, runDirectory, repository: new Repository({ ...fields, password }).ofVolume("data") };
}

/** Starts a backup that waits for its input. */
async function holdLock(storage: Storage, { repository, hostname }: { repository: Repository; hostname: string }) {
  const { location, password: own } = repository.reveal();
  const env = { PATH: process.env["PATH"], RESTIC_REPOSITORY: location, RESTIC_PASSWORD: own };
  const script = `hostname ${hostname}; exec restic --no-cache backup --stdin`;
  const child = spawn("unshare", ["--uts", "sh", "-c", script], { env, stdio: ["pipe", "ignore", "ignore"] });
  const locks = join(storage.directory, "volume-data/locks");
  await eventually("restic has its lock", () => existsSync(locks) && readdirSync(locks).length > 0);
  return child;
}

for (const kind of ["s3", "rest", "sftp"] satisfies StorageKind[]) {
  test(`every kind of file comes back from ${kind}`, { skip: kind === "s3" && withoutS3 }, async ({ signal }) => {
    await using storage = await openStorage(kind, at);
    const { restic, repository, runDirectory } = await open(storage);
    const [source, target] = [join(storage.scratch, "source"), join(storage.scratch, "target")];
    for (const path of [source, target]) await mkdir(path);
    await sh(fillWithFiles, source);
    assert.equal(await restic.idOf(repository, signal), undefined);
    assert.equal(await restic.ensure(repository, signal), true);
    const { id } = await restic.backup(repository, { source: { directory: source } }, signal);
    assert.equal(await restic.ensure(repository, signal), false);
    await restic.checkWritable(repository, signal);
    await restic.restore(repository, { id, directory: target }, signal);
    // restic 0.14 writes holes as zeros.
    const describe = describeFiles.replace(/; \[ \$\(stat -c %b.*$/, "");
    assert.equal(await sh(describe, target), await sh(describe, source));
    assert.deepEqual(readdirSync(runDirectory), []);
    const wrong = new Repository({ ...repository.reveal(), password });
    await assert.rejects(restic.idOf(wrong, signal), { code: "forbidden" });
  });
}

test("failures leave no snapshot, and name their cause without a password", async (t) => {
  await using storage = await openStorage("rest", at);
  const { signal } = t;
  const { restic, repository } = await open(storage);
  const source = (input: AsyncIterable<Uint8Array>) => ({ source: { fileName: "file", input } });
  const some = () => source(Readable.from([randomBytes(100_000)]));
  const locks = join(storage.directory, "volume-data/locks");
  await restic.ensure(repository, signal);

  await t.test("input that breaks off", async () => {
    async function* broken() {
      yield randomBytes(3_000_000);
      throw new Error("the disk is gone");
    }
    await assert.rejects(restic.backup(repository, source(broken()), signal), /the disk is gone/);
    assert.deepEqual(await restic.snapshots(repository, signal), []);
    assert.deepEqual(readdirSync(locks), []);
  });

  await t.test("the lock of a running restic stays, and that of a killed one is removed", async () => {
    const { id } = await restic.backup(repository, some(), signal);
    const hold = (hostname: string) => holdLock(storage, { repository, hostname });
    const running = await hold("elsewhere");
    await assert.rejects(restic.forget(repository, [id], signal), /already locked/);
    running.kill("SIGINT");
    // restic 0.18 ends only when its read returns.
    running.stdin.end();
    await once(running, "exit");
    // restic takes the lock of a missing process of its own host for stale, like one that is 30 minutes old.
    const killed = await hold("weft");
    killed.kill("SIGKILL");
    await once(killed, "exit");
    await restic.forget(repository, [id], signal);
    assert.deepEqual(await restic.snapshots(repository, signal), []);
  });

  await t.test("a list that lacks a damaged snapshot is not taken for complete", async () => {
    await restic.backup(repository, some(), signal);
    await sh('cd "$1/volume-data/snapshots"; seq 100 >$(seq 100 | sha256sum | cut -c1-64)', storage.directory);
    await assert.rejects(restic.snapshots(repository, signal), /restic snapshots on /);
    const reasons: string[] = [];
    assert.equal((await restic.snapshots(repository, signal, (reason) => reasons.push(reason))).length, 1);
    assert.match(reasons.join(), /cannot be read, and are left out/);
  });

  await t.test("a server that never responds", async () => {
    const fast = { ...systemClock, sleep: (ms: number, until: AbortSignal) => systemClock.sleep(ms / 100, until) };
    storage.signal("SIGSTOP");
    await assert.rejects((await open(storage, fast)).restic.backup(repository, some(), signal), /no progress for 5m0s/);
    storage.signal("SIGCONT");
  });

  await t.test("a server that is away is not taken for an empty one", async () => {
    await storage.stop();
    await assert.rejects(restic.ensure(repository, signal), (error: Error) => {
      assert.match(error.message, /^restic cat on rest:http:\/\/shop@.*connection refused/);
      return !error.message.includes(storage.secret);
    });
  });
});

test("storage that forbids deleting takes backups after one that has left its lock", async ({ signal }) => {
  await using storage = await openStorage("rest", at);
  const fast = { ...systemClock, sleep: (ms: number, until: AbortSignal) => systemClock.sleep(ms / 2, until) };
  const { restic, repository: direct } = await open(storage, fast);
  await using front = createServer((incoming, reply) => {
    const { method, url: path, headers } = incoming;
    if (method === "DELETE") return void reply.writeHead(403).end();
    const forward = (response: IncomingMessage) =>
      response.pipe(reply.writeHead(response.statusCode ?? 0, response.headers));
    incoming.pipe(
      request({ host: at.address, port: 8010, method, path, headers }, forward).on("error", () => reply.destroy()),
    );
  });
  await once(front.listen(8011, at.address), "listening");
  const repository = new Repository({
    ...direct.reveal(),
    location: direct.reveal().location.replace(":8010", ":8011"),
  });
  await restic.ensure(repository, signal);
  const killed = await holdLock(storage, { repository: direct, hostname: "weft" });
  killed.kill("SIGKILL");
  await once(killed, "exit");
  await restic.unlock(repository, signal);
  await restic.checkWritable(repository, signal);
  const source = { fileName: "file", input: Readable.from([randomBytes(1000)]) };
  const { id } = await restic.backup(repository, { source }, signal);
  assert.ok((await restic.snapshots(repository, signal))[0]?.id.startsWith(id));
});
