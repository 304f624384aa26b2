// Gives every unpacker generated sequences of entries. It may refuse them, but must read and change nothing outside its
// folder. `SEED=n` chooses other sequences, and `CASES=n` n times as many.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import * as fc from "fast-check";
import { ContextCache } from "../../../../../src/core/engine/builds/files/context-cache.ts";
import { receiveArchive, receivePackets } from "../../../../../src/core/engine/builds/files/receive.ts";
import { perform } from "../../../../../src/core/engine/builds/files/tasks.ts";
import { Mirror } from "../../../../../src/core/engine/consistent-copies/mirror.ts";
import type { FilesTask } from "../../../../../src/core/engine/files/model.ts";
import { startHelper } from "../../../../../src/core/engine/files/process.ts";
import type { Source } from "../../../../../src/core/engine/files/unpack.ts";
import type { Volume } from "../../../../../src/core/engine/mod.ts";
import { receiveFiles, sendFiles } from "../../../../../src/core/engine/volumes/rsync.ts";
import { withDirectoryCache } from "../../../../../src/core/kernel/files/mod.ts";
import { unpackDirectory } from "../../../../../src/features/backups/host/volume-files.ts";
import type { SwarmBackupDeps } from "../../../../../src/features/backups/swarm/deps.ts";
import { dumpVolume } from "../../../../../src/features/backups/swarm/dump.ts";
import { systemClock } from "../../../../../src/lib/base/clock.ts";
import { searchOf } from "../../../../../src/lib/base/testing-search.ts";
import { frameOf, goModeOf } from "../../../../../src/lib/wire/buildkit/packets.ts";
import { Packet_Type } from "../../../../../src/lib/wire/gen/buildkit_session_pb.ts";
import { DaemonHost, skipReason } from "../../../../support/daemon-host.ts";
import { archivesFor, type Entry, tarOf, UnpackArea } from "../../../../support/generated-entries.ts";

type Unpack = (entries: readonly Entry[], area: UnpackArea) => unknown;

const { seed, count: rounds } = searchOf({ sample: 1, round: 2 });
const options = { skip: skipReason, timeout: 600_000 * rounds };
const { signal } = new AbortController();

async function checkConfined(runs: number, unpack: Unpack): Promise<void> {
  using area = new UnpackArea();
  let accepted = 0;
  let refusal: unknown;
  const property = fc.property(archivesFor(area.outside), async (archives) => {
    area.reset();
    for (const entries of archives) {
      try {
        await unpack(entries, area);
        accepted += 1;
      } catch (error) {
        refusal = error;
      }
      area.check();
    }
  });
  await fc.assert(property, { seed, numRuns: runs * rounds });
  assert.ok(accepted > 0, `every archive was refused: ${refusal}`);
}

function receive(bytes: Buffer, place: string, read: (source: Source, files: ContextCache) => void): void {
  let offset = 0;
  const source: Source = (buffer) => {
    const count = bytes.copy(buffer, 0, offset);
    offset += count;
    return count;
  };
  withDirectoryCache(() => {
    const files = new ContextCache(place);
    read(source, files);
    files.finish();
  });
}

async function runHelper(task: FilesTask, area: UnpackArea, input?: Readable): Promise<void> {
  const request = { task, scratch: area.newDirectory() };
  await startHelper({ request, input, missing: () => assert.fail("the path exists") }, signal).done;
}

const bound = (source: string) => [{ type: "bind", source, options: [] }];
const sha256 = (content: string | Buffer) => createHash("sha256").update(content).digest("hex");

test("a build's context as a tar", options, () =>
  checkConfined(300, (entries, { folder }) => receive(tarOf(entries), folder, receiveArchive)),
);

test("a build's context from buildx", options, () =>
  checkConfined(300, (entries, { folder }) => {
    const types = { file: 0o10, link: 0o10, directory: 0o4, symlink: 0o12, fifo: 0o1, character: 0o2, block: 0o6 };
    const stats = entries.map(({ name, kind, value }) => {
      const stat = { path: name, mode: goModeOf((types[kind] << 12) | 0o751), linkName: kind === "file" ? "" : value };
      return frameOf({ type: Packet_Type.STAT, stat });
    });
    const contents = entries.flatMap(({ kind, value }, id) => {
      const chunks = kind === "file" ? [...value, ""] : [];
      return chunks.map((chunk) => frameOf({ type: Packet_Type.DATA, id, data: Buffer.from(chunk) }));
    });
    const frames = [...stats, frameOf({ type: Packet_Type.STAT }), ...contents, frameOf({ type: Packet_Type.FINISH })];
    receive(Buffer.concat(frames), folder, (source, files) => receivePackets(source, files, () => {}));
  }),
);

test("COPY, and a build's outputs", options, () =>
  checkConfined(100, (entries, area) => {
    const tree = [area.treeOf(entries)];
    const layer = { upper: area.folder, lower: [area.treeOf(entries.toReversed())] };
    perform({ kind: "link", from: area.folder, to: area.newDirectory() });
    perform({ kind: "flatten", tree: [...tree, ...layer.lower], to: area.newDirectory(), links: "always" });
    perform({ kind: "pack", directory: area.folder, to: join(area.newDirectory(), "tar") });
    for (const { name, value } of [{ name: "/", value: "" }, ...entries]) {
      const selection = { tree, sources: [name], excluded: [], ignored: [], hasParents: false };
      const destination = value || name;
      perform({ kind: "digest", selection, index: undefined });
      perform({
        kind: "copy",
        ...layer,
        selection,
        destination,
        owner: { uid: 7, gid: 7 },
        mode: "700",
        links: "once",
      });
    }
  }),
);

test("docker cp and ADD", options, () =>
  checkConfined(8, (entries, area) => {
    const view = { kind: "stopped", rootfs: bound(area.folder), mounts: [], isReadonly: false } as const;
    const guards = { isReadonlyRootfs: false, mounts: [] };
    const task = { kind: "extract", view, path: "/", keepsKinds: false, user: "", guards } as const;
    return runHelper(task, area, Readable.from([tarOf(entries)]));
  }),
);

test("a volume that is filled from an image", options, () =>
  checkConfined(5, (entries, area) => {
    const image = area.newDirectory();
    area.treeOf(entries, join(image, "data"));
    return runHelper({ kind: "fill", rootfs: bound(image), destination: "/data", volumePath: area.folder }, area);
  }),
);

test("a deployed folder", options, () =>
  checkConfined(8, (entries, area) => {
    const image = area.newDirectory();
    area.treeOf(entries, join(image, "content"));
    const listed = [{ name: "", kind: "directory", value: "" }, ...entries].map(({ name, kind, value }) => {
      const common = { path: name, mode: 0o751, uid: 7, gid: 7 };
      if (kind === "directory") return { ...common, kind, value };
      return kind === "symlink"
        ? { ...common, kind: "link", value }
        : { ...common, kind: "file", value: sha256(value) };
    });
    writeFileSync(join(image, "manifest.json"), JSON.stringify({ entries: listed, overwrite: [], versions: [] }));
    const use = { image, user: "web", canOverwrite: false };
    const work = { kind: "update", use, layers: [image], isInUse: false } as const;
    return runHelper({ kind: "content", volumePath: area.folder, work }, area);
  }),
);

test("a volume from a backup file", options, () =>
  checkConfined(30, (entries, { folder }) => unpackDirectory(folder, Readable.from([tarOf(entries)]), signal)),
);

test("a service's dump", options, () =>
  checkConfined(10, (entries, area) => {
    const execs = {
      create: async () => "",
      start: async () => ({ stdout: Readable.from([tarOf(entries)]), close() {} }),
      find: () => ({ exitCode: 0 }),
      kill: async () => {},
    };
    const deps = { clock: systemClock, containers: { execs } } as unknown as SwarmBackupDeps;
    const volume = { name: "data", mountpoint: area.treeOf(entries) } as Volume;
    const directory = area.treeOf([], join(area.newDirectory(), "data"));
    return dumpVolume(deps, { containerId: "", command: "", volume, directory }, signal);
  }),
);

test("a volume that moves here", options, () =>
  checkConfined(5, async (entries, area) => {
    const root = area.newDirectory();
    const list = join(area.newDirectory(), "changed");
    writeFileSync(list, entries.map(({ name }) => `${name}\0`).join(""));
    const directory = area.treeOf(entries);
    for (const pass of ["changed", "tree"] as const) {
      const forth = new PassThrough();
      const back = new PassThrough();
      const sent = sendFiles({ directory, root, list, input: back, output: forth }, signal).finally(() => forth.end());
      try {
        await receiveFiles({ directory: area.folder, root, pass, isLive: true, input: forth, output: back }, signal);
      } finally {
        back.end();
        await sent;
      }
    }
  }),
);

test("a consistent copy", options, () =>
  checkConfined(8, (entries, area) => new Mirror(area.treeOf(entries), area.folder).update({ isLive: false }, signal)),
);

test("docker load: the archive, and its layers", options, async () => {
  await using host = await DaemonHost.open();
  writeFileSync(join(host.directory, "daemon.json"), "{}");
  await host.start();
  await checkConfined(10, async (entries, area) => {
    const layers = [tarOf(entries.slice(0, 2)), tarOf(entries.slice(2))];
    const rootfs = { type: "layers", diff_ids: layers.map((layer) => `sha256:${sha256(layer)}`) };
    const file = (name: string, value: string): Entry => ({ kind: "file", name, value });
    const manifest = (config: string) =>
      file("manifest.json", JSON.stringify([{ Config: config, Layers: ["0", "1"] }]));
    const image = [
      ...layers.map((layer, index) => file(String(index), layer.toString("latin1"))),
      file("config", JSON.stringify({ architecture: "amd64", os: "linux", config: {}, rootfs })),
    ];
    const path = join(area.newDirectory(), "image.tar");
    writeFileSync(path, tarOf([...entries, ...image, manifest("a/f")]));
    await host.docker("load", "-i", path).catch(() => {});
    writeFileSync(path, tarOf([...image, manifest("config")]));
    await host.docker("load", "-i", path);
  });
});
