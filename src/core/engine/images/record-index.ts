import { IndexedTable, type KeysOf } from "../../../lib/store/mod.ts";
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

function isTag(name: string): boolean {
  return !isDigest(name) && !name.includes("@");
}

function repositoryOf(name: string): string {
  return name.replace(/@.*|:[^:/]*$/, "");
}

const byImage: KeysOf<ImageRecord> = ({ image }) => (image === undefined ? [] : [image.id]);

/** Tags and digests are each found by their image, and by their image and repository. */
const byKindOfName: KeysOf<ImageRecord> = ({ name, image }) => {
  if (image === undefined || isDigest(name)) return [];
  const key = `${isTag(name) ? "tag" : "digest"} ${image.id}`;
  return [key, `${key} ${repositoryOf(name)}`];
};

const bySnapshot: KeysOf<StoredImage> = ({ document }) => chainIds(document.diffIds);

/** Image records by name, by image and by snapshot. Only `all` and `entries` cost more where there are more images. */
export class RecordIndex {
  readonly #records = new IndexedTable<ImageRecord>();
  /** The images that have a record, by their ids. */
  readonly #images = new IndexedTable<StoredImage>();

  get(name: string): ImageRecord | undefined {
    return this.#records.get(name);
  }

  all(): readonly ImageRecord[] {
    return this.#records.values().toArray();
  }

  set(record: ImageRecord): void {
    const { name, image } = record;
    this.delete(name);
    this.#records.set(name, record);
    if (image !== undefined && this.#images.get(image.id) === undefined) this.#images.set(image.id, image);
  }

  delete(name: string): void {
    const id = this.#records.get(name)?.image?.id;
    this.#records.set(name, undefined);
    if (id !== undefined && this.#records.count(byImage, id) === 0) this.#images.set(id, undefined);
  }

  /** The image that has a record of exactly this name, or this id. */
  image(name: string): StoredImage | undefined {
    return this.#records.get(name)?.image ?? this.#images.get(name);
  }

  /** The ids of up to `limit` images that have this snapshot, at the top or below. */
  usersOf(chainId: string, limit: number): readonly string[] {
    return this.#images.find(bySnapshot, chainId, limit).map(({ id }) => id);
  }

  /**
   * Enough of an image's names to plan the removal of this one: the digests of its repository, one digest of another, two
   * tags of its repository, and two of any.
   */
  namesAround(name: string): readonly string[] {
    const id = this.#records.get(name)?.image?.id;
    const inRepository = `${id} ${repositoryOf(name)}`;
    const namesOf = (key: string, limit?: number) =>
      this.#records.find(byKindOfName, key, limit).map((one) => one.name);
    const digests = namesOf(`digest ${inRepository}`);
    const names = new Set([
      name,
      ...digests,
      ...namesOf(`digest ${id}`, digests.length + 1),
      ...namesOf(`tag ${inRepository}`, 2),
      ...namesOf(`tag ${id}`, 2),
    ]);
    return [...names].sort(byText);
  }

  /** An image may have several manifests. The entry has that of its first name. */
  entry(id: string): CatalogEntry | undefined {
    const names = [...this.#records.ids(byImage, id)].sort(byText);
    const image = this.#records.get(names[0] ?? "")?.image;
    if (image === undefined) return undefined;
    const digests = names.filter((name) => name.includes("@"));
    const tags = names.filter(isTag);
    const taggedMs = tags.reduce((last, tag) => Math.max(last, this.#records.get(tag)?.updatedMs ?? 0), 0);
    const lastTaggedAt = taggedMs === 0 ? undefined : new Date(taggedMs).toISOString();
    const formerIds = labelSuffixes(this.#records.get(id), formerIdLabel);
    return { ...image, tags, digests, anchored: names.includes(id), lastTaggedAt, formerIds };
  }

  /** All images, in the order of their first names. */
  entries(): readonly CatalogEntry[] {
    const ids = this.all()
      .map(({ name }) => name)
      .sort(byText)
      .flatMap((name) => this.#records.get(name)?.image?.id ?? []);
    return [...new Set(ids)].flatMap((id) => this.entry(id) ?? []);
  }
}

function byText(one: string, other: string): number {
  return one < other ? -1 : 1;
}
