import { fromBinary } from "@bufbuild/protobuf";
import type { Log } from "../../../lib/base/log.ts";
import { ImageDeleteSchema } from "../../../lib/wire/gen/github.com/containerd/containerd/api/events/image_pb.ts";
import type { Image } from "../../../lib/wire/gen/github.com/containerd/containerd/api/services/images/v1/images_pb.ts";
import { type Containerd, isNotFound } from "../containerd/mod.ts";
import {
  type Descriptor,
  DocumentError,
  decodeConfig,
  decodeManifest,
  maxConfigBytes,
  maxManifestBytes,
} from "./codec.ts";
import { readBlob } from "./content.ts";
import { type Platform, selectPlatform } from "./platform.ts";
import { type ImageRecord, RecordIndex, type StoredImage, storedImage } from "./record-index.ts";

export interface RecordsDeps {
  readonly containerd: Containerd;
  readonly log: Log;
  readonly platform: Platform;
}

type Written = { readonly image?: Image | undefined };

/**
 * A copy of containerd's image records in memory. Our own writes change both. The next reader lists all records again
 * if the copy may be wrong: after an event that we did not cause, a write that failed, or a gap in the events.
 */
export class Records implements Disposable {
  readonly #deps: RecordsDeps;
  readonly #closed = new AbortController();
  /** For each name, the number of our own writes whose events have not come yet. */
  readonly #expected = new Map<string, number>();
  #copy: Promise<RecordIndex> | undefined;
  /** The copy that was made last. Even if it is out of date, its documents need not be read again. */
  #last = new RecordIndex();
  #isWatching = false;

  constructor(deps: RecordsDeps) {
    this.#deps = deps;
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
  }

  current(): Promise<RecordIndex> {
    if (this.#copy !== undefined) return this.#copy;
    // It handles all its errors.
    if (!this.#isWatching) void this.#watch();
    this.#copy = this.#list().catch((error: unknown) => {
      this.#copy = undefined;
      throw error;
    });
    return this.#copy;
  }

  /** Runs a call that creates or updates a record of this image. */
  async write(name: string, image: StoredImage, call: () => Promise<Written>): Promise<void> {
    await this.#change(name, async (index) => {
      const { image: written } = await call();
      if (written?.target?.digest === image.target.digest) index.set(recordOf(written, image));
      else this.#copy = undefined;
    });
  }

  /** @param sync whether to wait until containerd has deleted what nothing needs any more. */
  async delete(name: string, { sync }: { readonly sync: boolean }): Promise<void> {
    await this.#change(name, async (index) => {
      // Nobody must find the image while its layers are being deleted.
      index.delete(name);
      await this.#deps.containerd.images.delete({ name, sync });
    });
  }

  async #change(name: string, act: (index: RecordIndex) => Promise<void>): Promise<void> {
    const copy = this.current();
    const index = await copy;
    this.#expected.set(name, (this.#expected.get(name) ?? 0) + 1);
    try {
      await act(index);
    } catch (error) {
      this.#doubt();
      throw error;
    }
    // A list that began meanwhile may lack this change.
    if (this.#copy !== copy) this.#copy = undefined;
  }

  #doubt(): void {
    this.#copy = undefined;
    this.#expected.clear();
  }

  /** If another program's event is taken for ours, then ours is taken for the other's. So none goes unnoticed. */
  async #watch(): Promise<void> {
    const { containerd, log } = this.#deps;
    const filters = [`topic~="^/images/",namespace==${JSON.stringify(containerd.namespace)}`];
    this.#isWatching = true;
    try {
      for await (const { event } of containerd.events.subscribe({ filters }, { signal: this.#closed.signal })) {
        // All events about images have the name in the same field.
        const { name } = fromBinary(ImageDeleteSchema, event?.value ?? new Uint8Array());
        const count = this.#expected.get(name) ?? 0;
        if (count === 0) this.#copy = undefined;
        if (count > 1) this.#expected.set(name, count - 1);
        else this.#expected.delete(name);
      }
    } catch (error) {
      if (!this.#closed.signal.aborted) log.debug("the image event stream failed", { error });
    }
    this.#isWatching = false;
    this.#doubt();
  }

  async #list(): Promise<RecordIndex> {
    const { images } = await this.#deps.containerd.images.list({});
    const known = new Map<string, StoredImage | Promise<StoredImage | undefined>>();
    // An image that could not be resolved is tried again.
    for (const { digest, image } of this.#last.all()) if (image !== undefined) known.set(digest, image);
    const index = new RecordIndex();
    const add = async (record: Image) => {
      const digest = record.target?.digest ?? "";
      const image = known.getOrInsertComputed(digest, () => this.#resolve(record));
      index.set(recordOf(record, await image));
    };
    await Promise.all(images.map(add));
    this.#last = index;
    return index;
  }

  async #resolve({ name, target }: Image): Promise<StoredImage | undefined> {
    if (target === undefined) return undefined;
    const { mediaType, digest, size, annotations } = target;
    try {
      return await this.#read({ mediaType, digest, sizeBytes: Number(size), annotations });
    } catch (error) {
      // This record belongs to another program in our namespace, or was just deleted.
      if (!isNotFound(error) && !(error instanceof DocumentError)) throw error;
      this.#deps.log.debug("cannot resolve an image record", { name, error });
      return undefined;
    }
  }

  async #read(target: Descriptor): Promise<StoredImage | undefined> {
    const { containerd, platform } = this.#deps;
    const found = decodeManifest(await readBlob(containerd, target.digest, maxManifestBytes), target.mediaType);
    if (found.kind === "manifest") {
      return storedImage(target, found, decodeConfig(await readBlob(containerd, found.config.digest, maxConfigBytes)));
    }
    const chosen = selectPlatform(
      found.manifests.map((entry) => [entry, entry] as const),
      platform,
    );
    return chosen === undefined ? undefined : await this.#read(chosen);
  }
}

function recordOf({ name, target, labels, updatedAt }: Image, image: StoredImage | undefined): ImageRecord {
  return { name, digest: target?.digest ?? "", labels, updatedMs: Number(updatedAt?.seconds ?? 0n) * 1000, image };
}
