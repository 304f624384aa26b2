// Blobs that weftd puts among containerd's files. containerd's own API is the oracle.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { linkSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { packLayer } from "../../../../../src/core/engine/builds/files/pack-layer.ts";
import type { Containerd } from "../../../../../src/core/engine/containerd/mod.ts";
import { blobFileIn, readBlob } from "../../../../../src/core/engine/images/content.ts";
import { readOnlyMounts } from "../../../../../src/core/engine/images/mod.ts";
import { openBlobFile, openNewBlob } from "../../../../../src/core/engine/images/new-blob.ts";
import { setXattr } from "../../../../../src/core/kernel/files/mod.ts";
import { systemClock } from "../../../../../src/lib/base/clock.ts";
import { openDisk } from "../../../../support/disk.ts";
import { digestOf, never, openImagesWorld } from "../../../../support/images-world.ts";

const contentStore = "io.containerd.content.v1.content";
const maxBytes = 64 << 20;

async function leased(containerd: Containerd): Promise<Containerd> {
  const { lease } = await containerd.leases.create({});
  return containerd.withLease(lease?.id ?? "");
}

async function store(containerd: Containerd, content: Buffer) {
  await using blob = await openNewBlob({ containerd, ref: "test", clock: systemClock }, never);
  for (let at = 0; at < content.length; at += 70_000) await blob.write(content.subarray(at, at + 70_000));
  return await blob.commit();
}

test("new blobs", { timeout: 300_000 }, async (t) => {
  await using world = await openImagesWorld();
  const containerd = await leased(world.containerd);

  const assertStored = async (client: Containerd, content: Buffer) => {
    const stored = await store(client, content);
    assert.deepEqual(stored, { digest: digestOf(content), sizeBytes: content.length });
    assert.ok(content.equals(await readBlob(containerd, stored.digest, maxBytes)));
  };

  await t.test("containerd serves what was written, also if it is empty or stored twice", async () => {
    const large = randomBytes(34 << 20);
    for (const content of [large, large, Buffer.alloc(0), Buffer.from("x")]) await assertStored(containerd, content);
  });

  await t.test("the API is used if containerd's files cannot be reached", async () => {
    await assertStored({ ...containerd, rootOf: async () => join(world.root, "missing") }, randomBytes(1 << 20));
  });

  await t.test("the content is sent if containerd does not find the file", async () => {
    const elsewhere = join(world.root, "elsewhere");
    mkdirSync(elsewhere);
    await assertStored({ ...containerd, rootOf: async () => elsewhere }, randomBytes(1 << 20));
  });

  await t.test("a blob that is not committed has no file", async () => {
    const listFiles = () => readdirSync(join(world.root, "containerd", contentStore), { recursive: true });
    const before = listFiles();
    await using blob = await openNewBlob({ containerd, ref: "test", clock: systemClock }, never);
    for (let count = 0; count < 3; count++) await blob.write(randomBytes(1 << 20));
    assert.deepEqual(listFiles(), before);
  });

  await t.test("a packed layer has the bytes of containerd's archive", async () => {
    const layer = join(world.root, "layer");
    mkdirSync(join(layer, "a/empty"), { recursive: true });
    for (const size of [0, 1, 512, 65_536, 65_537, 3_000_000])
      writeFileSync(join(layer, `a/${size}`), randomBytes(size));
    writeFileSync(join(layer, "a.b"), "sorted after a directory's files", { mode: 0o4755 });
    symlinkSync("/etc/passwd", join(layer, "link"));
    execFileSync("mkfifo", [join(layer, "pipe")]);
    execFileSync("mknod", [join(layer, "device"), "b", "300", "70000"]);
    for (const name of ["a/1", "link", "pipe"]) linkSync(join(layer, name), join(layer, `${name}-again`));
    setXattr(join(layer, "a/512"), "user.left-out", Buffer.from("x"));
    // Older versions of containerd add the names that the host has for the owners.
    execFileSync("chown", ["-hR", "54321:54321", layer]);

    await using file = await openBlobFile({ containerd, ref: "test", clock: systemClock }, never);
    assert.ok(file !== undefined);
    const right = readOnlyMounts([layer]).map((mount) => ({ ...mount, options: [...mount.options] }));
    const { diff } = await containerd.diff.diff({ right, mediaType: "application/vnd.oci.image.layer.v1.tar" });
    assert.equal(packLayer(layer, file.handle.fd), diff?.digest);
  });
});

test("a committed blob is whole after a power cut", async () => {
  using disk = openDisk();
  await using world = await openImagesWorld({}, disk.directory);
  const content = randomBytes(1 << 20);
  const { digest } = await store(await leased(world.containerd), content);
  assert.ok(readFileSync(blobFileIn(join(disk.afterPowerCut(), contentStore), digest)).equals(content));
});

test("a blob that does not fit on the disk is refused, and takes no space", async () => {
  using disk = openDisk();
  await using world = await openImagesWorld({}, disk.directory);
  const containerd = await leased(world.containerd);
  await assert.rejects(store(containerd, Buffer.alloc(maxBytes, "x")), /no space left on device/);

  const content = randomBytes(16 << 20);
  const { digest } = await store(containerd, content);
  assert.ok(content.equals(await readBlob(containerd, digest, maxBytes)));
});
