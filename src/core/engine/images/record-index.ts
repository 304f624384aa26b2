import { leaveGroup } from "../../../lib/base/groups.ts";
import { type ConfigDocument, chainIds, type Descriptor, type Manifest } from "./codec.ts";
import { isDigest } from "./reference.ts";

/** An image as its manifest describes it. It never changes, because content is named by its digest. */
export interface StoredImage {
  readonly id: string;
  /** The manifest. */
  readonly target: Descriptor;
  readonly layers: readonly Descriptor[];
  /** The size of the manifest, the configuration and the layers as they were pulled. */
  readonly contentBytes: number;
  readonly document: ConfigDocument;
}

/** An image with all its names. */
export interface CatalogEntry extends StoredImage {
  /** The canonical names, sorted. */
  readonly tags: readonly string[];
  readonly digests: readonly string[];
  /** Whether the image has a record by its id, which keeps it when its last name is removed. */
  readonly anchored: boolean;
  /** The time when a record of one of its names was last written; undefined without a name. */
  readonly lastTaggedAt: string | undefined;
  /** The ids that it had in Docker's containerd image store, where they are digests of manifests and indexes. */
  readonly formerIds: readonly string[];
}

/** The prefix of an anchor's labels that end with one of its former ids. */
export const formerIdLabel = "weft/former-id/";

/** Lists the rest of each label's name that begins with the prefix. */
export function labelSuffixes(record: ImageRecord | undefined, prefix: string): readonly string[] {
  const labels = Object.keys(record?.labels ?? {});
  return labels.filter((label) => label.startsWith(prefix)).map((label) => label.slice(prefix.length));
}

/** One of containerd's image records. */
export interface ImageRecord {
  readonly name: string;
  /** The digest of a manifest. In another program's record it may be that of an index. */
  readonly digest: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly updatedMs: number;
  /** Undefined if the record leads to no image for this host. */
  readonly image: StoredImage | undefined;
}

export function storedImage(target: Descriptor, { config, layers }: Manifest, document: ConfigDocument): StoredImage {
  const contentBytes = [target, config, ...layers].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  return { id: config.digest, target, layers, contentBytes, document };
}

/** Image records by name, by image and by snapshot. Only `all` and `entries` cost more where there are more images. */
export class RecordIndex {
  readonly #records = new Map<string, ImageRecord>();
  /** The names of each image's records, by its id. */
  readonly #names = new Map<string, Set<string>>();
  /** The ids of the images that need a snapshot, by its chain id. */
  readonly #users = new Map<string, Set<string>>();

  get(name: string): ImageRecord | undefined {
    return this.#records.get(name);
  }

  all(): readonly ImageRecord[] {
    return [...this.#records.values()];
  }

  set(record: ImageRecord): void {
    const { name, image } = record;
    this.delete(name);
    this.#records.set(name, record);
    if (image === undefined) return;
    if (!this.#names.has(image.id))
      for (const key of chainIds(image.document.diffIds)) join(this.#users, key, image.id);
    join(this.#names, image.id, name);
  }

  delete(name: string): void {
    const image = this.#records.get(name)?.image;
    this.#records.delete(name);
    if (image === undefined) return;
    leaveGroup(this.#names, image.id, name);
    if (this.#names.has(image.id)) return;
    for (const key of chainIds(image.document.diffIds)) leaveGroup(this.#users, key, image.id);
  }

  /** The ids of the images that have this snapshot, at the top or below. */
  usersOf(chainId: string): ReadonlySet<string> {
    return this.#users.get(chainId) ?? new Set();
  }

  /** An image may have several manifests. The entry has that of its first name. */
  entry(id: string): CatalogEntry | undefined {
    const names = [...(this.#names.get(id) ?? [])].sort(byText);
    const image = this.#records.get(names[0] ?? "")?.image;
    if (image === undefined) return undefined;
    const digests = names.filter((name) => name.includes("@"));
    const tags = names.filter((name) => !isDigest(name) && !name.includes("@"));
    const taggedMs = tags.reduce((last, tag) => Math.max(last, this.#records.get(tag)?.updatedMs ?? 0), 0);
    const lastTaggedAt = taggedMs === 0 ? undefined : new Date(taggedMs).toISOString();
    const formerIds = labelSuffixes(this.#records.get(id), formerIdLabel);
    return { ...image, tags, digests, anchored: names.includes(id), lastTaggedAt, formerIds };
  }

  /** All images, in the order of their first names. */
  entries(): readonly CatalogEntry[] {
    const ids = [...this.#records.keys()].sort(byText).flatMap((name) => this.#records.get(name)?.image?.id ?? []);
    return [...new Set(ids)].flatMap((id) => this.entry(id) ?? []);
  }
}

function join(groups: Map<string, Set<string>>, key: string, member: string): void {
  groups.set(key, (groups.get(key) ?? new Set<string>()).add(member));
}

function byText(one: string, other: string): number {
  return one < other ? -1 : 1;
}
