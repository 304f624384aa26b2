import type { Readable } from "node:stream";
import { Hub } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { Containerd } from "../containerd/mod.ts";
import type {
  DistributionInfo,
  EngineEvent,
  FoundRepository,
  HistoryEntry,
  ImagePart,
  ImageReader,
  Images,
  IndexMember,
  LoadOptions,
  Progress,
  RegistryAuth,
} from "../engine.ts";
import { checkFreeSpace, reserveFreeSpace } from "../free-space.ts";
import type { ContainerRecord, ImageDetail, ImageSummary, ImageToRun } from "../model.ts";
import { newestFirst } from "./age.ts";
import { addBuiltLayers, openLayers } from "./built-layers.ts";
import { Catalog, findEntry } from "./catalog.ts";
import { chainIds } from "./codec.ts";
import { commitContainer } from "./commit.ts";
import { thawAll } from "./freeze.ts";
import { historyOf } from "./history.ts";
import { readPart, receiveImage } from "./image-parts.ts";
import { importImage } from "./import.ts";
import { WorkLease } from "./lease.ts";
import { loadImages } from "./load.ts";
import { lookUp } from "./look-up.ts";
import {
  hostPlatform,
  isForPlatform,
  type Platform,
  parsePlatform,
  platformString,
  selectPlatform,
} from "./platform.ts";
import { pullImage } from "./pull.ts";
import { addPushedName, type PushDeps, type PushRequest, pushImages, pushIndex } from "./push.ts";
import type { CatalogEntry } from "./record-index.ts";
import {
  canonicalString,
  familiarName,
  familiarOf,
  familiarString,
  isDigest,
  parseReference,
  type Reference,
  withDefaultTag,
} from "./reference.ts";
import { openAddress } from "./registry/address.ts";
import type { RegistryOptions } from "./registry/client.ts";
import { pullError } from "./registry/errors.ts";
import { type Login, logIn } from "./registry/login.ts";
import { type SearchRequest, searchRegistry } from "./registry/search.ts";
import { listTags } from "./registry/tags.ts";
import { pruneImages, removeImage } from "./remove.ts";
import { chooseImages, type SaveRequest, saveImages } from "./save.ts";
import { containerBytes, snapshotBytes, usageOf } from "./sizes.ts";
import { Semaphore, SharedWork } from "./transfers.ts";
import { Unpacker } from "./unpack.ts";

export interface ImagesDeps {
  readonly containerd: Containerd;
  /** An id of this data root, because several data roots can use one containerd. */
  readonly engineId: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Hosts (`host[:port]`) and CIDRs that need no verified TLS. Loopback never needs it. */
  readonly insecureRegistries?: readonly string[];
  /** A directory with authorities and client certificates by registry; by default `/etc/docker/certs.d`. */
  readonly certsDir?: string;
  /** The variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY; by default from this process's environment. */
  readonly proxyEnv?: Readonly<Record<string, string | undefined>>;
  readonly userAgent?: string;
  /** URLs of mirrors of Docker Hub. */
  readonly registryMirrors?: readonly string[];
  /** The number of layers that may be downloaded in parallel by all pulls together. */
  readonly maxConcurrentDownloads?: number;
  /** The number of layers that may be uploaded in parallel by all pushes together. */
  readonly maxConcurrentUploads?: number;
  /** The number of attempts without progress after which the pull or push of a layer fails. */
  readonly maxTransferAttempts?: number;
  readonly snapshotter?: string;
  /** A path on the disk where images are stored. */
  readonly dataRoot?: string;
}

const defaultConcurrentDownloads = 3;
const defaultConcurrentUploads = 5;
const defaultAttempts = 5;

type Options<M extends keyof Images> = Images[M] extends (a: never, o: infer O, ...rest: never[]) => unknown
  ? O
  : never;

/**
 * Opens the images in containerd. Everything that is acknowledged is in containerd's stores; weftd keeps nothing beside
 * them but a copy in memory. Work that an earlier weftd was killed in is cleaned up or finished here.
 */
export async function openImages(deps: ImagesDeps, signal: AbortSignal): Promise<Images & AsyncDisposable> {
  const images = new OpenImages(deps);
  await images.recover(signal);
  return images;
}

class OpenImages implements Images, AsyncDisposable {
  readonly #deps: ImagesDeps;
  readonly #platform: Platform;
  readonly #lease: WorkLease;
  readonly #unpacker: Unpacker;
  readonly #catalog: Catalog;
  readonly #layers = new SharedWork<void, Progress>();
  readonly #downloads: Semaphore;
  readonly #uploads: Semaphore;
  readonly #events = new Hub<EngineEvent>();
  readonly #closed = new AbortController();
  readonly #running = new Set<Promise<unknown>>();

  constructor(deps: ImagesDeps) {
    const snapshotter = deps.snapshotter ?? "overlayfs";
    this.#deps = deps;
    this.#platform = hostPlatform(process.arch);
    this.#lease = new WorkLease(deps);
    this.#unpacker = new Unpacker({ random: deps.random, snapshotter });
    this.#catalog = new Catalog({ ...deps, snapshotter, platform: this.#platform });
    this.#downloads = new Semaphore(() => deps.maxConcurrentDownloads ?? defaultConcurrentDownloads);
    this.#uploads = new Semaphore(() => deps.maxConcurrentUploads ?? defaultConcurrentUploads);
  }

  async recover(signal: AbortSignal): Promise<void> {
    await thawAll(this.#deps, signal);
    await this.#lease.removeStale(signal);
    await this.#catalog.repair();
  }

  /** Cancels pulls, loads and imports, and waits until they have ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new EngineError("unavailable", "the engine is shutting down"));
    await Promise.allSettled(this.#running);
    this.#catalog[Symbol.dispose]();
  }

  async list(): Promise<readonly ImageSummary[]> {
    const details = await Promise.all((await this.#catalog.entries()).map((entry) => this.#catalog.detail(entry)));
    return newestFirst(details);
  }

  async count(): Promise<number> {
    return (await this.#catalog.entries()).length;
  }

  async find(term: string): Promise<ImageDetail> {
    return await this.#catalog.detail(await this.#catalog.find(term));
  }

  toRun(term: string): Promise<ImageToRun> {
    return this.#catalog.toRun(term);
  }

  ancestorsOf(id: string): Promise<readonly string[]> {
    return this.#catalog.ancestorsOf(id);
  }

  recordParent(id: string, parent: string): Promise<void> {
    const catalog = this.#catalog;
    return catalog.exclusively(async () => await catalog.publish(await catalog.find(id), [], [parent]));
  }

  reportBuilt(id: string): Promise<void> {
    return this.#emitWithLabels("create", id, id);
  }

  async pull(reference: string, options: Options<"pull">, signal: AbortSignal): Promise<void> {
    const named = parseReference(reference);
    if (options.allTags === true && named.tag === undefined && named.digest === undefined) {
      await this.#pullAll(named, options, signal);
      return;
    }
    const parsed = withDefaultTag(named);
    const { platform: wanted = "" } = options;
    const platform = wanted === "" ? this.#platform : parsePlatform(wanted, this.#platform);
    const deps = this.#downloadDeps();
    const request = { reference: parsed, auth: options.auth, platform, progress: options.progress };
    await this.#work((all) => pullImage(deps, request, all), signal);
    const familiar = familiarString(parsed);
    if (wanted !== "") await this.#warnOfPlatform(parsed, platform, options.progress);
    const labels = await this.#labelsOf(parsed);
    this.#emit("pull", familiar, { ...labels, name: familiarName(parsed) });
  }

  readPart(id: string, part: ImagePart, signal: AbortSignal): AsyncIterable<Uint8Array> {
    return readPart(this.#downloadDeps(), { id, ...part }, AbortSignal.any([signal, this.#closed.signal]));
  }

  async receive(id: string, read: ImageReader, signal: AbortSignal): Promise<void> {
    await this.#work((all) => receiveImage(this.#downloadDeps(), { id, read }, all), signal);
    await this.#emitWithLabels("load", id, id);
  }

  #downloadDeps() {
    return { ...this.#registryDeps(), layers: this.#layers, semaphore: this.#downloads };
  }

  async #pullAll(named: Reference, options: Options<"pull">, signal: AbortSignal): Promise<void> {
    const list = (all: AbortSignal) => listTags(named, options.auth, this.#registryOptions(), all);
    const tags = await this.#work(list, signal).catch((error: unknown) => {
      throw pullError(error, named);
    });
    for (const tag of tags) await this.pull(canonicalString({ ...named, tag }), options, signal);
  }

  async load(
    archive: Readable,
    progress: (p: Progress) => void,
    signal: AbortSignal,
    { platform, ...options }: LoadOptions = {},
  ): Promise<void> {
    const wanted = platform === undefined ? undefined : parsePlatform(platform, this.#platform);
    const deps = { ...this.#localDeps(), ...options, wanted };
    const loaded = await this.#work((all) => loadImages(deps, archive, progress, all), signal);
    for (const { id, names } of loaded) {
      const shown = names.length === 0 ? [id] : names.map(familiarOf);
      for (const name of shown) await this.#emitWithLabels("load", id, name);
    }
  }

  addLayers(...[image, signal]: Parameters<Images["addLayers"]>): ReturnType<Images["addLayers"]> {
    return this.#work((all) => addBuiltLayers(this.#localDeps(), image, all), signal);
  }

  openLayers(id: string, signal: AbortSignal): ReturnType<Images["openLayers"]> {
    const onLeased = (leaseEnd: Promise<void>) => {
      const released = leaseEnd
        .catch((error: unknown) =>
          this.#deps.log.debug("the layers of an image were not open to the end", { id, error }),
        )
        .finally(() => this.#running.delete(released));
      this.#running.add(released);
    };
    return openLayers(this.#localDeps(), { id, onLeased }, signal);
  }

  async import(archive: Readable, options: Options<"import">, signal: AbortSignal): Promise<string> {
    const { platform } = options;
    const { dataRoot } = this.#deps;
    const deps = {
      ...this.#localDeps(),
      expect: (fileBytes: number) => dataRoot !== undefined && checkFreeSpace(dataRoot, fileBytes),
      ...(platform === undefined ? {} : { platform: parsePlatform(platform, this.#platform) }),
    };
    const { id, name } = await this.#work((all) => importImage(deps, archive, options, all), signal);
    const familiar = name === undefined ? "" : familiarOf(name);
    if (name !== undefined) await this.#emitWithLabels("tag", id, familiar);
    await this.#emitWithLabels("import", id, familiar);
    return id;
  }

  async save(
    terms: readonly string[],
    options: Options<"save">,
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>> {
    const entries = await this.#catalog.entries();
    const find = (term: string) => findEntry(entries, term);
    const images = chooseImages(terms, entries, find);
    if (images.length === 0) throw new EngineError("invalid", "no image specified to save");
    for (const { entry, names } of images) this.#checkPlatform(entry, names[0] ?? entry.id, options.platform);
    return this.#save({ images, isBaseLast: options.isBaseLast }, signal);
  }

  async saveIndex(members: readonly IndexMember[], signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const images = (await this.#entriesOf(members)).map((member) => ({ ...member, names: [] }));
    return this.#save({ images }, signal);
  }

  #save(request: SaveRequest, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const all = AbortSignal.any([signal, this.#closed.signal]);
    const archive = saveImages(this.#localDeps(), request, all);
    for (const { entry } of request.images)
      this.#emit("save", entry.id, { ...entry.document.config.labels, name: entry.id });
    return archive;
  }

  #entriesOf(members: readonly IndexMember[]) {
    return Promise.all(members.map(async ({ id, platform }) => ({ entry: await this.#catalog.find(id), platform })));
  }

  async push(reference: string, options: Options<"push">, signal: AbortSignal): Promise<void> {
    const request = pushRequest(reference, options);
    const parsed = request.reference;
    if (options.platform !== undefined && parsed.tag !== undefined) {
      this.#checkPlatform(await this.#catalog.find(reference), reference, options.platform);
    }
    await this.#work((all) => pushImages(this.#pushDeps(), request, all), signal);
    const familiar = familiarString(parsed);
    this.#emit("push", familiar, { ...(await this.#labelsOf(parsed)), name: familiarName(parsed) });
  }

  async pushIndex(reference: string, options: Options<"pushIndex">, signal: AbortSignal): Promise<string> {
    const request = pushRequest(reference, options);
    const members = await this.#entriesOf(options.members);
    const digest = await this.#work((all) => pushIndex(this.#pushDeps(), request, members, all), signal);
    // As after a pull, this host's image gets the index's digest, by which other hosts find their platform.
    const own = members.find(({ platform }) => isForPlatform(platform, this.#platform));
    if (own !== undefined) await addPushedName(this.#catalog, own.entry, { ...request.reference, digest });
    this.#emit("push", familiarString(request.reference), { name: familiarName(request.reference) });
    return digest;
  }

  #pushDeps(): PushDeps {
    return { ...this.#registryDeps(), semaphore: this.#uploads };
  }

  async commit(
    container: ContainerRecord,
    options: Options<"commit">,
    signal: AbortSignal,
  ): ReturnType<Images["commit"]> {
    const deps = this.#localDeps();
    const { id, name } = await this.#work((all) => commitContainer(deps, container, options, all), signal);
    const familiar = name === undefined ? "" : familiarOf(name);
    await this.#emitWithLabels("create", id, id);
    if (name !== undefined) await this.#emitWithLabels("tag", id, familiar);
    return { id, reference: familiar };
  }

  async history(term: string, options: Options<"history">): Promise<readonly HistoryEntry[]> {
    const entry = await this.#catalog.find(term);
    this.#checkPlatform(entry, term, options.platform);
    const chain = chainIds(entry.document.diffIds);
    const sizes = await snapshotBytes(this.#localDeps(), chain);
    const image = { id: entry.id, tags: entry.tags.map(familiarOf), document: entry.document };
    return historyOf(
      image,
      chain.map((key) => sizes.get(key) ?? 0),
    );
  }

  async findFor(term: string, platform: string): Promise<ImageDetail> {
    const entry = await this.#catalog.find(term);
    this.#checkPlatform(entry, term, platform);
    return await this.#catalog.detail(entry);
  }

  foreignPlatform(image: ImageToRun): { readonly image: string; readonly host: string } | undefined {
    if (image.architecture === "" || selectPlatform([[image, true]], this.#platform) === true) return undefined;
    return { image: platformString(image), host: platformString(this.#platform) };
  }

  logIn(auth: RegistryAuth, signal: AbortSignal): Promise<Login> {
    return this.#work((all) => logIn(auth, this.#registryOptions(), all), signal);
  }

  search(request: SearchRequest, signal: AbortSignal): Promise<readonly FoundRepository[]> {
    return this.#work((all) => searchRegistry(request, this.#registryOptions(), all), signal);
  }

  openAddress(url: string, signal: AbortSignal): ReturnType<Images["openAddress"]> {
    return openAddress(url, this.#registryOptions(), signal);
  }

  distribution(reference: string, auth: RegistryAuth | undefined, signal: AbortSignal): Promise<DistributionInfo> {
    const parsed = withDefaultTag(parseReference(reference));
    return this.#work((all) => lookUp(parsed, auth, this.#registryOptions(), all), signal);
  }

  prune(options: Parameters<Images["prune"]>[0]): ReturnType<Images["prune"]> {
    return pruneImages(this.#localDeps(), options);
  }

  async usage(): ReturnType<Images["usage"]> {
    return await usageOf(this.#localDeps(), await this.#catalog.entries());
  }

  containerBytes(container: ContainerRecord): ReturnType<Images["containerBytes"]> {
    return containerBytes(this.#localDeps(), container.id);
  }

  async tag(source: string, target: string): Promise<void> {
    const reference = withDefaultTag(parseReference(target));
    // compat: dockerd's words, for both
    if (reference.digest !== undefined) {
      throw new EngineError("invalid", "refusing to create a tag with a digest reference");
    }
    if (familiarName(reference) === "sha256") {
      throw new EngineError("invalid", "refusing to create an ambiguous tag using digest algorithm as name");
    }
    const id = await this.#catalog.exclusively(async () => {
      const image = await this.#catalog.findImage(source);
      await this.#catalog.publish(image, [canonicalString(reference)]);
      return image.id;
    });
    await this.#emitWithLabels("tag", id, familiarString(reference));
  }

  async addDigestNames(id: string, references: readonly string[]): Promise<void> {
    const catalog = this.#catalog;
    await catalog.exclusively(async () => {
      const image = await catalog.find(id);
      for (const name of references.map((reference) => canonicalString(parseReference(reference)))) {
        if ((await catalog.named(name)) === undefined) await catalog.publish(image, [name]);
      }
    });
  }

  remove(term: string, options: Options<"remove">): ReturnType<Images["remove"]> {
    return removeImage(this.#localDeps(), term, options);
  }

  /** compat: dockerd's words; `not-found` makes the CLI pull the image of the other platform. */
  #checkPlatform(entry: CatalogEntry, term: string, platform: string | undefined): void {
    if (platform === undefined || platform === "" || entry.document.architecture === "") return;
    const wanted = parsePlatform(platform, this.#platform);
    if (isForPlatform(entry.document, wanted)) return;
    throw new EngineError(
      "not-found",
      `image with reference ${isDigest(term) ? term : familiarOf(term)} was found but does not match the specified platform: ` +
        `wanted ${platformString(wanted)}, actual: ${platformString(entry.document)}`,
    );
  }

  /** compat: dockerd's words, for an image that has one platform only and not this one. */
  async #warnOfPlatform(reference: Reference, wanted: Platform, progress: (p: Progress) => void): Promise<void> {
    const entry = await this.#catalog.named(canonicalString(reference));
    if (entry === undefined || isForPlatform(entry.document, wanted)) return;
    progress({
      status:
        `\nWARNING: Pulled image with specified platform (${platformString(wanted)}), but the resulting image's configured ` +
        `platform (${platformString(entry.document)}) does not match.\nThis is most likely caused by a bug in the build system ` +
        `that created the fetched image (${familiarString(reference)}).\nPlease notify the image author to correct the configuration.`,
    });
  }

  events(listener: (event: EngineEvent) => void): Disposable {
    return this.#events.listen(listener);
  }

  /** These options are read for each pull, because the configuration can be reloaded. */
  #registryOptions(): RegistryOptions {
    const { insecureRegistries, registryMirrors, certsDir, proxyEnv, userAgent, clock } = this.#deps;
    return {
      insecureRegistries: insecureRegistries ?? [],
      mirrors: registryMirrors ?? [],
      certsDir: certsDir ?? "/etc/docker/certs.d",
      proxyEnv: proxyEnv ?? process.env,
      userAgent: userAgent ?? "weft",
      clock,
    };
  }

  #localDeps() {
    const { containerd, clock, random, log } = this.#deps;
    return {
      containerd,
      clock,
      random,
      log,
      catalog: this.#catalog,
      lease: this.#lease,
      platform: this.#platform,
      unpacker: this.#unpacker,
      snapshotter: this.#unpacker.snapshotter,
      emit: this.#emit.bind(this),
    };
  }

  #registryDeps() {
    const maxAttempts = this.#deps.maxTransferAttempts ?? defaultAttempts;
    return { ...this.#localDeps(), registry: this.#registryOptions(), maxAttempts };
  }

  async #work<T>(act: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { dataRoot: path, clock } = this.#deps;
    const all = AbortSignal.any([signal, this.#closed.signal]);
    const running = path === undefined ? act(all) : reserveFreeSpace({ path, clock }, act, all);
    this.#running.add(running);
    try {
      return await running;
    } finally {
      this.#running.delete(running);
    }
  }

  /** There are none if the image has been removed again. */
  async #labelsOf(reference: Reference): Promise<Readonly<Record<string, string>>> {
    return (await this.#catalog.imageNamed(canonicalString(withDefaultTag(reference))))?.document.config.labels ?? {};
  }

  async #emitWithLabels(action: string, id: string, name: string): Promise<void> {
    this.#emit(action, id, { ...(await this.#catalog.imageNamed(id))?.document.config.labels, name });
  }

  #emit(action: string, id: string, attributes: Readonly<Record<string, string>>): void {
    this.#events.emit({
      type: "image",
      action,
      id,
      attributes,
      scope: "local",
      timeMs: this.#deps.clock.wall().getTime(),
    });
  }
}

function pushRequest(name: string, { auth, progress, platform }: Options<"push">): PushRequest {
  const reference = parseReference(name);
  // compat: dockerd's words
  if (reference.digest !== undefined) throw new EngineError("invalid", "cannot push a digest reference");
  return { reference, isForOnePlatform: platform !== undefined, auth, progress };
}
