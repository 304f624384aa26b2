import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Containerd } from "../containerd/mod.ts";
import type { Progress, RegistryAuth } from "../engine.ts";
import type { Catalog } from "./catalog.ts";
import {
  type Descriptor,
  decodeManifest,
  digestOf,
  encodeIndex,
  encodeManifest,
  type IndexEntry,
  maxManifestBytes,
  mediaTypes,
  shortDigest,
} from "./codec.ts";
import { compressLayer } from "./compress.ts";
import { findBlob, readBlob, recordSource, sourcesOf, streamBlob } from "./content.ts";
import { isWorthAnother, waitToRetry } from "./download.ts";
import type { Leased, WorkLease } from "./lease.ts";
import { ensureArchives } from "./linked-layers.ts";
import type { Platform } from "./platform.ts";
import type { CatalogEntry } from "./record-index.ts";
import {
  defaultTag,
  familiarName,
  familiarString,
  parseReference,
  type Reference,
  repositoryName,
} from "./reference.ts";
import { openRepository, type RegistryOptions, type Repository } from "./registry/client.ts";
import { pushError } from "./registry/errors.ts";
import { beginUpload, hasBlob, putManifest, uploadBlob } from "./registry/upload.ts";
import { Semaphore } from "./transfers.ts";

export interface PushDeps {
  readonly containerd: Containerd;
  readonly clock: Clock;
  readonly catalog: Catalog;
  readonly lease: WorkLease;
  readonly snapshotter: string;
  readonly registry: RegistryOptions;
  readonly semaphore: Semaphore;
  readonly maxAttempts: number;
}

export interface PushRequest {
  /** If it has no tag, all tags of the repository are pushed. */
  readonly reference: Reference;
  /** Set if the client has asked for the image of one platform, which then replaces an index. */
  readonly isForOnePlatform: boolean;
  readonly auth: RegistryAuth | undefined;
  readonly progress: (p: Progress) => void;
}

interface Chosen {
  readonly tag: string;
  readonly entry: CatalogEntry;
}

/**
 * Pushes images: missing layers first, then the configuration, then the manifest, so that an interrupted push is not
 * visible. Reports progress as `docker push` prints it.
 *
 * @throws {EngineError} in dockerd's words.
 */
export async function pushImages(deps: PushDeps, request: PushRequest, signal: AbortSignal): Promise<void> {
  const { reference, progress } = request;
  progress({ status: `The push refers to repository [${repositoryName(reference)}]` });
  const chosen = chooseTags(reference, await deps.catalog.entries());
  await pushing(deps, signal, async (leased) => {
    for (const { entry, tag } of chosen) await new Push(deps, request, leased, entry).run(tag, signal);
  });
}

/**
 * Pushes images by their digests, and then an index of them under the reference's tag, so that the tag never has only
 * some of the platforms.
 *
 * @returns the digest of the index.
 * @throws {EngineError} in dockerd's words.
 */
export function pushIndex(
  deps: PushDeps,
  request: PushRequest,
  members: readonly { readonly entry: CatalogEntry; readonly platform: Platform }[],
  signal: AbortSignal,
): Promise<string> {
  return pushing(deps, signal, async (leased) => {
    using repository = await openForPush(deps, request, signal);
    const entries: IndexEntry[] = [];
    for (const { entry, platform } of members) {
      const pushed = await new Push(deps, request, leased, entry).upload(undefined, signal);
      entries.push({ ...pushed, ...platform });
    }
    const index = { name: request.reference.tag ?? defaultTag, mediaType: mediaTypes.ociIndex };
    return await putManifest(repository, { ...index, bytes: encodeIndex(entries) }, signal);
  });
}

/** Gives an image the name `REPOSITORY@DIGEST`, unless it has been removed during the push. */
export function addPushedName(catalog: Catalog, entry: CatalogEntry, pushed: Reference): Promise<void> {
  return catalog.exclusively(async () => {
    if ((await catalog.named(entry.id)) === undefined) return;
    await catalog.publish(entry, [`${repositoryName(pushed)}@${pushed.digest}`]);
  });
}

async function pushing<T>(deps: PushDeps, signal: AbortSignal, act: (leased: Leased) => Promise<T>): Promise<T> {
  try {
    return await deps.lease.run(act);
  } catch (error) {
    signal.throwIfAborted();
    throw pushError(error);
  }
}

function openForPush(
  { registry }: PushDeps,
  { reference, auth }: PushRequest,
  signal: AbortSignal,
): Promise<Repository> {
  return openRepository(reference, auth, registry, signal, [`repository:${reference.path}:pull,push`]);
}

/**
 * Chooses the tags to push. Pure.
 * @throws {EngineError} if there are none.
 */
export function chooseTags(reference: Reference, entries: readonly CatalogEntry[]): readonly Chosen[] {
  const prefix = `${repositoryName(reference)}:`;
  const named = entries.flatMap((entry) =>
    [...entry.tags, ...entry.digests]
      .filter((name) => name.startsWith(prefix) || name.startsWith(`${repositoryName(reference)}@`))
      .map((name) => ({ tag: name.startsWith(prefix) ? name.slice(prefix.length) : "", entry })),
  );
  const tags = named.filter(({ tag }) => tag !== "").sort((a, b) => (a.tag < b.tag ? -1 : 1));
  const wanted = reference.tag === undefined ? tags : tags.filter(({ tag }) => tag === reference.tag);
  if (wanted.length > 0) return wanted;
  // compat: dockerd's words
  if (named.length === 0 || reference.tag === undefined) {
    throw new EngineError(
      "not-found",
      `An image does not exist locally with the tag: ${familiarName({ ...reference, tag: undefined })}`,
    );
  }
  throw new EngineError("not-found", `tag does not exist: ${familiarString(reference)}`);
}

class Push {
  readonly #deps: PushDeps;
  readonly #request: PushRequest;
  readonly #leased: Leased;
  readonly #entry: CatalogEntry;

  constructor(deps: PushDeps, request: PushRequest, leased: Leased, entry: CatalogEntry) {
    this.#deps = deps;
    this.#request = request;
    this.#leased = leased;
    this.#entry = entry;
  }

  async run(tag: string, signal: AbortSignal): Promise<void> {
    const { reference, progress } = this.#request;
    const { digest, sizeBytes } = (await this.#pushIndexAgain(tag, signal)) ?? (await this.upload(tag, signal));
    await addPushedName(this.#deps.catalog, this.#entry, { ...reference, digest });
    progress({ status: `${tag}: digest: ${digest} size: ${sizeBytes}` });
    progress({ aux: { Tag: tag, Digest: digest, Size: sizeBytes } });
  }

  /**
   * Pushes the index that the tag has in the registry, if this image is part of it. The image would replace it by this
   * one platform, and older versions of buildx, such as Debian 13's, push each image again after `--push`.
   */
  async #pushIndexAgain(
    tag: string,
    signal: AbortSignal,
  ): Promise<Pick<Descriptor, "digest" | "sizeBytes"> | undefined> {
    const prefix = `${repositoryName(this.#request.reference)}@`;
    const known = this.#entry.digests.filter((name) => name.startsWith(prefix));
    if (known.length === 0 || this.#request.isForOnePlatform) return undefined;

    using repository = await openForPush(this.#deps, this.#request, signal);
    // If the registry has a problem, the upload reports it.
    const found = await repository.fetchManifest(tag, signal).catch(() => undefined);
    if (found === undefined || !known.includes(`${prefix}${found.digest}`)) return undefined;
    const { kind, mediaType } = decodeManifest(found.bytes, found.contentType);
    if (kind !== "index") return undefined;

    // It changes nothing, but fails as any push does if the user may only read.
    const digest = await putManifest(repository, { name: tag, mediaType, bytes: found.bytes }, signal);
    return { digest, sizeBytes: found.bytes.length };
  }

  /** Brings the image to the registry, under a tag or only by its digest. @returns its manifest there. */
  async upload(tag: string | undefined, signal: AbortSignal): Promise<Descriptor> {
    const { target, document } = this.#entry;
    const stored = await this.#readDocument(target, signal);
    const manifest = decodeManifest(stored, target.mediaType);
    if (manifest.kind !== "manifest") throw new EngineError("internal", "an image's record points at an index");
    await ensureArchives(this.#leased, { diffIds: document.diffIds, layers: manifest.layers }, this.#deps, signal);
    for (const blob of [...manifest.layers, manifest.config]) await this.#keep(blob, signal);
    using repository = await openForPush(this.#deps, this.#request, signal);
    const layers = await this.#uploadLayers(repository, manifest.layers, document.diffIds, signal);
    await this.#bring(repository, manifest.config, () => {}, signal);
    // The manifest is the stored one, unless a layer had to be compressed.
    const isStored = manifest.layers.every(({ mediaType }) => mediaType !== mediaTypes.ociLayer);
    const bytes = isStored ? stored : encodeManifest(manifest.config, layers);
    const { mediaType } = manifest;
    const digest = await putManifest(repository, { name: tag ?? digestOf(bytes), mediaType, bytes }, signal);
    crashPoint("push.manifest");
    return { mediaType, digest, sizeBytes: bytes.length, annotations: {} };
  }

  /**
   * Uploads the layers. The top layer comes first, as `docker push` lists them. Duplicate layers are pushed once. They are
   * compressed one after the other, so that one is sent while the next is compressed.
   * @returns the layers as the registry has them.
   */
  async #uploadLayers(
    repository: Repository,
    layers: readonly Descriptor[],
    diffIds: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly Descriptor[]> {
    const { semaphore, clock } = this.#deps;
    const turns = new Semaphore(() => 1);
    const compressed = new Map<string, Descriptor>();
    const { progress } = this.#request;
    const byDigest = new Map(layers.map((layer, i) => [layer.digest, { layer, id: shortDigest(diffIds[i] ?? "") }]));
    const uploads = [...byDigest.values()].reverse();
    for (const { id } of uploads) progress({ id, status: "Preparing" });
    const stop = new AbortController();
    const all = AbortSignal.any([signal, stop.signal]);
    const results = await Promise.allSettled(
      uploads.map(async ({ layer, id }) => {
        const say = (p: Progress) => {
          if (!all.aborted) progress({ id, ...p });
        };
        try {
          const blob = await compressLayer(this.#leased, layer, { clock, turns }, all);
          if (blob !== layer) compressed.set(layer.digest, blob);
          if (semaphore.full) say({ status: "Waiting" });
          await semaphore.run(() => this.#bring(repository, blob, say, all), all);
          crashPoint("push.layer");
        } catch (error) {
          // Only the first failure is reported, because the others were cancelled by it.
          stop.abort(error);
          throw error;
        }
      }),
    );
    signal.throwIfAborted();
    if (results.some(({ status }) => status === "rejected")) throw stop.signal.reason;
    return layers.map((layer) => compressed.get(layer.digest) ?? layer);
  }

  async #keep({ digest }: Descriptor, signal: AbortSignal): Promise<void> {
    await this.#leased.keep({ id: digest, type: "content" });
    if ((await findBlob(this.#deps.containerd, digest, signal)) === undefined) {
      throw new EngineError("internal", `the content of ${digest} is not on this host: pull the image again`);
    }
  }

  /** Finds another repository of the registry that has the blob. */
  async #originOf({ digest }: Descriptor, signal: AbortSignal): Promise<string | undefined> {
    const { domain, path } = this.#request.reference;
    const sources = await sourcesOf(this.#deps.containerd, digest, domain, signal);
    return sources.includes(path) ? undefined : sources[0];
  }

  /** Makes sure that the registry has a blob. */
  async #bring(
    repository: Repository,
    blob: Descriptor,
    say: (p: Progress) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, maxAttempts } = this.#deps;
    const origin = await this.#originOf(blob, signal);
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#bringOnce(repository, blob, origin, say, signal);
        return;
      } catch (error) {
        signal.throwIfAborted();
        if (attempt >= maxAttempts || !isWorthAnother(error)) throw error;
        await waitToRetry(attempt, clock, say, signal);
      }
    }
  }

  async #bringOnce(
    repository: Repository,
    blob: Descriptor,
    origin: string | undefined,
    say: (p: Progress) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const { containerd, clock } = this.#deps;
    const { domain } = this.#request.reference;
    const { digest, sizeBytes } = blob;
    if (await hasBlob(repository, digest, signal)) {
      say({ status: "Layer already exists" });
    } else {
      const mount = origin === undefined ? undefined : { digest, from: origin };
      const place = await beginUpload(repository, mount, signal);
      if (place === undefined) {
        say({ status: `Mounted from ${familiarName(parseReference(`${domain}/${origin}`))}` });
      } else {
        const sent = (bytes: number) => say({ status: "Pushing", currentBytes: bytes, totalBytes: sizeBytes });
        const open = () => streamBlob(containerd, digest, signal);
        await uploadBlob(repository, place, { digest, sizeBytes, open, sent, clock }, signal);
        say({ status: "Pushed" });
      }
    }
    await recordSource(containerd, digest, this.#request.reference, signal);
  }

  async #readDocument(target: Descriptor, signal: AbortSignal): Promise<Uint8Array> {
    await this.#leased.keep({ id: target.digest, type: "content" });
    signal.throwIfAborted();
    const bytes = await readBlob(this.#deps.containerd, target.digest, maxManifestBytes);
    if (digestOf(bytes) !== target.digest)
      throw new EngineError("internal", `the content of ${target.digest} is damaged`);
    return bytes;
  }
}
