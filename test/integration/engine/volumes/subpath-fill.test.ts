import assert from "node:assert/strict";
import { mkdir, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fillVolume } from "../../../../src/engine/volumes/fill.ts";
import { mountAt, mountFlags, unmountAt } from "../../../../src/kernel/files/mod.ts";
import { openDisk } from "../../../support/disk.ts";

test("only a subpath that is an empty, writable directory of the volume gets the image's files", async () => {
  using disk = openDisk();
  const at = (name: string) => join(disk.directory, name);
  const volume = { directory: at("volume"), mountpoint: at("volume/_data") };
  const inVolume = (name: string) => join(volume.mountpoint, name);
  for (const path of [at("image/files"), at("outside"), ...["empty", "used", "readonly"].map(inVolume)]) {
    await mkdir(path, { recursive: true });
  }
  for (const path of [at("image/files/copied"), inVolume("used/own"), inVolume("file")]) await writeFile(path, "");
  await symlink("../../outside", inVolume("link"));
  const rootfs = [{ type: "bind", source: at("image"), options: ["rbind", "ro"] }];
  const request = { rootfs, destination: "/files", volume, scratch: at("scratch"), mountDirectory: at("mounts") };
  mountAt("tmpfs", inVolume("readonly"), { type: "tmpfs", flags: mountFlags.readonly });
  try {
    for (const subpath of ["empty", "used", "readonly", "file", "link", "missing"]) {
      await fillVolume({ ...request, subpath }, new AbortController().signal);
    }
  } finally {
    unmountAt(inVolume("readonly"), "lazily");
  }
  const files = await readdir(volume.mountpoint, { recursive: true });
  assert.deepEqual(files.sort(), ["empty", "empty/copied", "file", "link", "readonly", "used", "used/own"]);
  assert.deepEqual(await readdir(at("outside")), []);
  assert.deepEqual(await readdir(volume.directory), ["_data"]);
  assert.ok(!(await readFile("/proc/mounts", "utf8")).includes(at("mounts")));
});
