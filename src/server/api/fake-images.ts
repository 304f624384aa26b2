import { Readable } from "node:stream";
import type { ContainerRecord, ImageDetail, Images, Volume, Volumes } from "../../core/engine/mod.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { created } from "./fake-facts.ts";

const mediaType = "application/vnd.oci.image.manifest.v1+json";

export class FakeImages implements Images {
  /** The digest that every name has in the registry. */
  digest = "";
  /** The platform of the last import. */
  importedFor: string | undefined;
  readonly images: ImageDetail[] = [
    {
      id: `sha256:${"1".repeat(64)}`,
      repoTags: ["toolbox:latest"],
      repoDigests: [],
      createdAt: created,
      sizeBytes: 21105382,
      labels: {},
      manifest: { mediaType, digest: `sha256:${"4".repeat(64)}`, sizeBytes: 500, contentBytes: 8_000_500 },
      architecture: "amd64",
      variant: "",
      lastTaggedAt: undefined,
      os: "linux",
      author: "",
      comment: "Imported from -",
      config: {
        env: ["PATH=/bin"],
        entrypoint: undefined,
        command: ["sh"],
        workingDirectory: "",
        user: "",
        exposedPorts: [],
        volumes: [],
        labels: {},
        stopSignal: "",
      },
      diffIds: [`sha256:${"2".repeat(64)}`],
      chainId: "",
      rawConfig: {},
    },
  ];

  async list() {
    return this.images;
  }
  async find(term: string) {
    const found = this.images.find(
      (image) => image.id === term || image.repoTags.includes(`${term.replace(/:latest$/, "")}:latest`),
    );
    if (found === undefined)
      throw new EngineError("not-found", `No such image: ${term.includes(":") ? term : `${term}:latest`}`);
    return found;
  }
  toRun(term: string) {
    return this.find(term);
  }
  async count(): Promise<number> {
    return this.images.length;
  }

  async ancestorsOf(): Promise<readonly string[]> {
    return [];
  }
  async recordParent() {}

  async reportBuilt() {}
  async addDigestNames() {}
  async *readPart() {}
  async receive() {}
  async pull(reference: string, options: Parameters<Images["pull"]>[1]) {
    if (reference.includes("early")) throw new EngineError("not-found", `manifest for ${reference} not found`);
    options.progress({ id: "layer", status: "Downloading", currentBytes: 1, totalBytes: 2 });
    if (reference.includes("late")) throw new EngineError("internal", "the registry went away");
    options.progress({ status: `Status: Downloaded newer image for ${reference}` });
  }
  async load(archive: NodeJS.ReadableStream, progress: Parameters<Images["load"]>[1]) {
    let size = 0;
    for await (const chunk of archive) size += (chunk as Buffer).length;
    progress({ stream: `Loaded ${size} bytes\n` });
  }
  async import(archive: NodeJS.ReadableStream, { platform }: Parameters<Images["import"]>[1]) {
    for await (const _chunk of archive);
    this.importedFor = platform;
    return `sha256:${"3".repeat(64)}`;
  }
  async save(terms: readonly string[]) {
    const images = await Promise.all(terms.map((term) => this.find(term)));
    return (async function* () {
      yield Buffer.from(images.map(({ id }) => id).join("\n"));
    })();
  }
  async push(reference: string, options: Parameters<Images["push"]>[1]) {
    options.progress({ status: `The push refers to repository [${reference}]` });
    options.progress({ aux: { Tag: "latest" } });
  }
  saveIndex(members: Parameters<Images["saveIndex"]>[0]) {
    return this.save(members.map(({ id }) => id));
  }
  async pushIndex() {
    return "";
  }
  async commit(record: ContainerRecord) {
    return { id: record.imageId, reference: "" };
  }
  async history(term: string) {
    const { id, repoTags } = await this.find(term);
    return [{ id, createdAt: created, createdBy: "sh", comment: "", sizeBytes: 1, tags: repoTags }];
  }
  findFor(term: string) {
    return this.find(term);
  }
  foreignPlatform() {
    return undefined;
  }
  async logIn() {
    return { status: "Login Succeeded", identityToken: "" };
  }
  async search({ limit }: Parameters<Images["search"]>[0]) {
    const found = [
      { name: "loom", description: "Weaves", stars: 12, isOfficial: true },
      { name: "team/loom", description: "", stars: 3, isOfficial: false },
    ];
    return limit === 0 ? found : found.slice(0, limit);
  }
  async addLayers() {
    return { id: "", archives: [] };
  }
  async openLayers() {
    return { directories: [], [Symbol.dispose]() {} };
  }
  async openAddress() {
    return { body: Readable.from(["fetched"]), modifiedAt: undefined };
  }
  async distribution() {
    return { mediaType: "", digest: this.digest, sizeBytes: 0, platforms: [], content: { volumes: [], env: [] } };
  }
  async prune() {
    return { removed: [], reclaimedBytes: 0 };
  }
  async usage() {
    return { layersBytes: 1, sharedBytes: new Map<string, number>() };
  }
  async containerBytes() {
    return { writtenBytes: 1, totalBytes: 2 };
  }
  async tag() {}
  async remove(term: string) {
    const image = await this.find(term);
    return [{ untagged: image.repoTags[0] ?? "" }, { deleted: image.id }];
  }
  events() {
    return { [Symbol.dispose]: () => {} };
  }
}

export function fakeVolumes(): Volumes {
  const volumes = new Map<string, Volume>();
  const find = async (name: string) => {
    const found = volumes.get(name);
    if (found === undefined) throw new EngineError("not-found", `get ${name}: no such volume`);
    return found;
  };
  return {
    isKept: () => false,
    list: async () => [...volumes.values()],
    find,
    create: async ({ name = "anonymous", driver, labels, options }) => {
      const volume = { name, driver, labels, options, mountpoint: `/v/${name}`, createdAt: created, anonymous: false };
      volumes.set(name, volume);
      return volume;
    },
    remove: async (name) => {
      await find(name);
      volumes.delete(name);
    },
    prune: async (isWanted) => {
      const deleted = [...volumes.values()].filter(isWanted).map(({ name }) => name);
      for (const name of deleted) volumes.delete(name);
      return { deleted, reclaimedBytes: 0 };
    },
  };
}
