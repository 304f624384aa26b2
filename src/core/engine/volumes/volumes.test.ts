import assert from "node:assert/strict";
import { cp, mkdtemp, mkdtempDisposable, readdir, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../lib/base/clock.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { aesSeal, Collection, MemoryStore } from "../../../lib/store/mod.ts";
import type { LiveContainer } from "../lifecycle/container.ts";
import { resolveMounts, wantedMounts } from "../lifecycle/mounts.ts";
import { planForget } from "../lifecycle/plan.ts";
import { upgradeContainer } from "../lifecycle/record-migrations.ts";
import { type StepContext, StepRunner } from "../lifecycle/steps.ts";
import type { ContainerRecord, ContainerSpec, ImageConfig, MountPoint } from "../model.ts";
import type { HostVolumes } from "./host-volumes.ts";
import { volumeCodec, volumeWarnings } from "./model.ts";
import { openVolumes } from "./open.ts";

const never = new AbortController().signal;
const seal = aesSeal(new Uint8Array(32));
const sources = { seal, clock: systemClock, random: seededRandom(1) };
const unnamed = { name: undefined, driver: "local", labels: {}, options: {} };

async function withVolumes(
  act: (volumes: HostVolumes, store: MemoryStore) => Promise<void>,
  log = silentLog,
): Promise<void> {
  const dataRoot = await mkdtemp(join(tmpdir(), "weft-volumes-"));
  try {
    const store = new MemoryStore();
    await act(await openVolumes({ ...sources, store, dataRoot, log }, never), store);
  } finally {
    await rm(dataRoot, { recursive: true, force: true });
  }
}

/** The mounts of a container with these volumes, given by place. An empty name makes an anonymous volume. */
async function mountsOf(
  volumes: HostVolumes,
  wanted: Readonly<Record<string, string>>,
  others: readonly MountPoint[] = [],
): Promise<readonly MountPoint[]> {
  const mounts = Object.entries(wanted).map(([target, source]) => ({ type: "volume", source, target }));
  const host = { mounts, tmpfs: {}, volumesFrom: ["other"] };
  const spec = { host, anonymousVolumes: [] } as unknown as ContainerSpec;
  let made = 0;
  const newName = () => `${Object.keys(wanted).join("").replaceAll("/", "")}-${made++}`;
  const image = { volumes: ["/image"] } as unknown as ImageConfig;
  return (
    await resolveMounts(
      wantedMounts(spec, image, newName, () => others),
      volumes,
      noImages,
      never,
    )
  ).mounts;
}

const noImages = () => assert.fail("no image is mounted");

/** Does the same as `docker rm -v` for the container's volumes. */
async function removeWithVolumes(volumes: HostVolumes, id: string, mounts: readonly MountPoint[]): Promise<void> {
  const record = { id, mounts, removeVolumes: true } as unknown as ContainerRecord;
  const container = { id, record } as LiveContainer;
  await new StepRunner({ volumes } as StepContext).applyAll(planForget(record), { container }, never);
}

test("a volume keeps the options it was made with, which the log says to who asks for others", async () => {
  const reported: unknown[] = [];
  const log = { ...silentLog, warn: (_: string, facts?: object) => void reported.push(facts) };
  await withVolumes(async (volumes) => {
    const request = (name: string, options: Readonly<Record<string, string>>) =>
      volumes.create({ ...unnamed, name, options });
    const options = { type: "tmpfs", device: "tmpfs" };
    await request("plain", {});
    await request("mounted", options);
    for (const again of [{ ...options }, {}]) assert.deepEqual((await request("mounted", again)).options, options);
    assert.equal(reported.length, 0);
    using _listener = volumes.events(({ action, id }) => void reported.push(`${action} ${id}`));
    assert.deepEqual((await request("plain", options)).options, {});
    assert.deepEqual(reported, [{ volume: "plain" }, "options_ignored plain"]);
  }, log);
});

test("a container's mounts show which volumes have other options than it requests", async () => {
  await withVolumes(async (volumes) => {
    const driverOptions = { type: "tmpfs", device: "tmpfs" };
    await volumes.create({ ...unnamed, name: "plain" });
    const mounts = ["plain", "fresh", "plain"].map((source, i) => ({
      type: "volume",
      source,
      target: `/${i}`,
      driverOptions,
    }));
    const wanted = { mounts, inherited: [], anonymous: [] } as unknown as Parameters<typeof resolveMounts>[0];
    const resolved = await resolveMounts(wanted, volumes, noImages, never);
    const remark = 'volume "plain" has different driver options than requested, and keeps them until it is removed';
    assert.deepEqual(volumeWarnings(resolved.mounts), [remark]);
  });
});

const namesOf = async (volumes: HostVolumes) => (await volumes.list()).map(({ name }) => name);

test("a container takes the volumes along that were made for it, not one that was mounted by name", async () => {
  await withVolumes(async (volumes) => {
    const { name } = await volumes.create(unnamed);
    const mounts = await mountsOf(volumes, { "/data": name, "/own": "" });
    assert.equal((await namesOf(volumes)).length, 3);
    await removeWithVolumes(volumes, "c", mounts);
    assert.deepEqual(await namesOf(volumes), [name]);
  });
});

test("--volumes-from: an unnamed volume goes with the last container that has it, one mounted by name stays", async () => {
  await withVolumes(async (volumes) => {
    const { name } = await volumes.create(unnamed);
    const first = await mountsOf(volumes, { "/data": name, "/own": "" });
    const second = await mountsOf(volumes, {}, first);
    assert.deepEqual(
      second.map(({ name }) => name),
      first.map(({ name }) => name),
    );
    await removeWithVolumes(volumes, "c", second);
    assert.deepEqual(await namesOf(volumes), [name]);
  });
});

test("whose a volume is, is known without the containers' records, and the last one takes it along", async () => {
  await withVolumes(async (volumes, store) => {
    store.list = () => assert.fail("read all records");
    const mounts = await mountsOf(volumes, { "/data": "cloth", "/own": "" });
    const names = mounts.map(({ name }) => name);
    for (const id of ["one", "two"]) volumes.claim(names, id);
    await assert.rejects(volumes.remove("cloth", false), { message: "remove cloth: volume is in use - [one, two]" });
    assert.deepEqual((await volumes.prune(() => true)).deleted, []);
    // Both are removed at the same time, as by `docker rm -v one two`.
    await Promise.all(["one", "two"].map((id) => removeWithVolumes(volumes, id, mounts)));
    assert.deepEqual(await namesOf(volumes), ["cloth"]);
    volumes.unclaim(names, "one");
    assert.deepEqual((await volumes.prune(() => true)).deleted, []);
    volumes.unclaim(names, "two");
    assert.deepEqual((await volumes.prune(() => true)).deleted, ["cloth"]);
  });
});

test("a volume is recorded before its directory is made, which would be a volume without its options", async () => {
  await withVolumes(async (volumes, store) => {
    const { mountpoint } = await volumes.create({ ...unnamed, name: "first" });
    store.commit = () => Promise.reject(new Error("the disk is full"));
    await assert.rejects(volumes.create({ ...unnamed, name: "second" }), /the disk is full/);
    assert.deepEqual(await readdir(join(mountpoint, "../..")), ["first"]);
  });
});

test("a directory that was never made is made at the next start, but not one that has vanished", async () => {
  await withVolumes(async (volumes, store) => {
    const lost = await volumes.create({ ...unnamed, name: "lost" });
    const { isDirectoryMade: _, ...unfinished } = await volumes.create({ ...unnamed, name: "unfinished" });
    await new Collection({ store, seal, prefix: "volume", codec: volumeCodec }).put("unfinished", unfinished);
    const dataRoot = join(lost.mountpoint, "../../..");
    const reopen = async () => {
      await rm(join(dataRoot, "volumes"), { recursive: true });
      return await openVolumes({ ...sources, store, dataRoot, log: silentLog }, never);
    };
    const second = await reopen();
    await second.acquire("unfinished", "user");
    await assert.rejects(second.acquire("lost", "user"), /get lost: no such volume/);
    await assert.rejects((await reopen()).acquire("unfinished", "user"), /no such volume/);
  });
});

test("a directory that is unpacked on another host is the same volume, but a copy under another name has no identity", () =>
  withVolumes(async (volumes) => {
    const identity = { id: "data", generation: 3 };
    const { mountpoint } = await volumes.create({ ...unnamed, name: "rows", labels: { team: "shop" } });
    await volumes.identify("rows", () => identity);
    const dataRoot = join(mountpoint, "../../..");
    await cp(join(dataRoot, "volumes/rows"), join(dataRoot, "volumes/copy"), { recursive: true });
    await cp(join(dataRoot, "volumes/rows"), join(dataRoot, "volumes/damaged"), { recursive: true });
    await writeFile(join(dataRoot, "volumes/damaged/weft-volume.json"), "{");

    const other = await openVolumes({ ...sources, store: new MemoryStore(), dataRoot, log: silentLog }, never);
    assert.deepEqual(
      (await other.list()).map((volume) => [volume.name, volume.labels, volume.identity]),
      [
        ["copy", { team: "shop" }, undefined],
        ["rows", { team: "shop" }, identity],
      ],
    );
  }));

test("a rename that is cut off leaves one volume, under the name of its directory", () =>
  withVolumes(async (volumes, store) => {
    const { mountpoint } = await volumes.create({ ...unnamed, name: "before" });
    const dataRoot = join(mountpoint, "../../..");
    const commit = store.commit.bind(store);
    store.commit = (changes) => (changes[0]?.kind === "delete" ? Promise.reject(new Error("killed")) : commit(changes));
    await assert.rejects(volumes.rename("before", { name: "after", labels: {} }), /killed/);

    const namesAfterStart = async () => {
      const reopened = await openVolumes({ ...sources, store, dataRoot, log: silentLog }, never);
      return (await reopened.list()).map(({ name }) => name);
    };
    assert.deepEqual(await namesAfterStart(), ["after"]);
    await rename(join(dataRoot, "volumes/after"), join(dataRoot, "volumes/before"));
    assert.deepEqual(await namesAfterStart(), ["before"]);
  }));

test("an earlier release did not mark volumes: those that may have been mounted by name stay", () => {
  const volume = (destination: string) => ({ type: "volume", name: "v", destination });
  const marked = (mounts: readonly object[], volumesFrom?: readonly string[]) => {
    const stored = {
      mounts: ["/data", "/own", "/image"].map(volume),
      spec: { host: { mounts, volumesFrom, resources: {} } },
    };
    return upgradeContainer(stored, 2).mounts.flatMap((mount) => (mount.anonymous ? [mount.destination] : []));
  };
  const requested = [
    { type: "volume", source: "v", target: "/data" },
    { type: "volume", source: "", target: "/own" },
  ];
  assert.deepEqual(marked(requested), ["/own", "/image"]);
  assert.deepEqual(marked(requested, ["other"]), []);
});

test("prune spares a kept volume and its superseded copy, also after a restart", () =>
  withVolumes(async (volumes, store) => {
    await volumes.create({ ...unnamed, name: "data" });
    await volumes.rename("data", { name: "data.old-1", labels: {}, setAsideFrom: "data" });
    for (const name of ["data", "other"]) await volumes.create({ ...unnamed, name });
    await volumes.keep(["data"]);
    const dataRoot = join((await volumes.find("data")).mountpoint, "../../..");
    const restarted = await openVolumes({ ...sources, store, dataRoot, log: silentLog }, never);
    assert.deepEqual((await restarted.prune(() => true)).deleted, ["other"]);
    await restarted.keep([]);
    assert.deepEqual((await restarted.prune(() => true)).deleted, ["data", "data.old-1"]);
  }));

test("an anonymous volume with an identity outlives its container", () =>
  withVolumes(async (volumes) => {
    const { name } = await volumes.create(unnamed);
    await volumes.identify(name, () => ({ id: "a", generation: 1 }));
    await volumes.releaseAnonymous(name, "container");
    const { anonymous, labels, identity } = await volumes.find(name);
    assert.deepEqual([anonymous, labels, identity], [false, {}, { id: "a", generation: 1 }]);
  }));

test("an adopted volume outlives its container, and loses the label by which prune finds it", async () => {
  await withVolumes(async (volumes) => {
    const mounts = await mountsOf(volumes, { "/data": "" });
    for (const name of ["data-0", "missing"]) await volumes.adopt(name);
    await removeWithVolumes(volumes, "task", mounts);
    assert.deepEqual(
      (await volumes.list()).map(({ name, labels }) => [name, labels]),
      [["data-0", {}]],
    );
  });
});

test("no helper is started to fill a volume at a path that the image does not have", async () => {
  await using layer = await mkdtempDisposable(join(tmpdir(), "weft-layer-"));
  await withVolumes(async (volumes) => {
    await volumes.create({ ...unnamed, name: "data" });
    const rootfs = [{ type: "bind", source: layer.path, options: [] }];
    const scratch = join(layer.path, "scratch");
    await volumes.fill("data", { rootfs, destination: "/data", subpath: "", scratch, mountDirectory: scratch });
    assert.deepEqual(await readdir(layer.path), [], "a helper has made its directory");
  });
});
