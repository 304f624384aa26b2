import type { Readable } from "node:stream";
import type { BuiltImage, LayerArchive, OpenLayers } from "./images/built-layers.ts";
import type { ContainerRecord, ImageDetail, ImageSummary, ImageToRun, Volume } from "./model.ts";

/** Progress of a pull, load or import, as `docker` prints it. */
export interface Progress {
  readonly id?: string;
  readonly status?: string;
  readonly currentBytes?: number;
  readonly totalBytes?: number;
  readonly stream?: string;
  /** Data for programs that read the progress: an object, or text. */
  readonly aux?: unknown;
}

export interface RegistryAuth {
  readonly username: string;
  readonly password: string;
  readonly identityToken: string;
  /** A token that is sent to the registry as it is. */
  readonly registryToken?: string;
  readonly serverAddress: string;
}

export interface ImagePart {
  /** The image's configuration or one of its layers; empty for its manifest. */
  readonly digest: string;
  readonly offset: number;
}

/** Reads the parts of one image on another host. */
export type ImageReader = (part: ImagePart, signal: AbortSignal) => AsyncIterable<Uint8Array>;

export interface LoadOptions {
  /** If set, only images of this platform are loaded. */
  readonly platform?: string | undefined;
  /** Takes the blobs that this host has in place of the archive's, and stops reading once nothing is missing. */
  readonly skipsStoredBlobs?: boolean;
}

export interface Images {
  /** Lists the newest image first. */
  list(): Promise<readonly ImageSummary[]>;
  /** The length of `list`, without measuring any layers. */
  count(): Promise<number>;
  /**
   * Finds an image by id, id prefix, `name[:tag]` or `name@digest`.
   * @throws {EngineError} `not-found` `No such image: x:latest`.
   */
  find(term: string): Promise<ImageDetail>;
  /** Finds only what containers need of an image. This costs no more where there are many images. */
  toRun(term: string): Promise<ImageToRun>;
  /** The ids of the images from which `commit` or the classic builder made this one on this host, at any remove. */
  ancestorsOf(id: string): Promise<readonly string[]>;
  /** Notes that an image was made from another one. Both are given by their ids. Idempotent. */
  recordParent(id: string, parent: string): Promise<void>;
  /** Sends the event `create` for the result of a build. */
  reportBuilt(id: string): Promise<void>;
  pull(
    reference: string,
    options: {
      readonly auth?: RegistryAuth;
      readonly platform?: string;
      /** Whether a reference without tag and digest means every tag rather than `latest`. */
      readonly allTags?: boolean;
      readonly progress: (p: Progress) => void;
    },
    signal: AbortSignal,
  ): Promise<void>;
  /** `docker load`: reads a docker-archive or an OCI layout, also with gzip. */
  load(archive: Readable, progress: (p: Progress) => void, signal: AbortSignal, options?: LoadOptions): Promise<void>;
  /**
   * Adds an image that a build has made, without a name.
   * @returns the id, and the archives that the new layers have got, lowest first.
   */
  addLayers(
    image: BuiltImage,
    signal: AbortSignal,
  ): Promise<{ readonly id: string; readonly archives: readonly LayerArchive[] }>;
  /** Opens an image's layers for reading. They stay on the disk until the result is closed. */
  openLayers(id: string, signal: AbortSignal): Promise<OpenLayers>;
  /**
   * `docker import`: one root file system; `changes` are Dockerfile instructions (CMD, ENTRYPOINT, ENV, …). Returns the
   * id.
   */
  import(
    archive: Readable,
    options: {
      readonly reference?: string;
      readonly message: string;
      readonly changes: readonly string[];
      /** The platform of the image; by default the host's. */
      readonly platform?: string;
    },
    signal: AbortSignal,
  ): Promise<string>;
  /** `docker save`: a tar stream. Unknown names are refused before this returns. */
  save(
    terms: readonly string[],
    options: {
      readonly platform?: string;
      /** Writes the documents first and the lowest layer last, so that a reader that has the base can stop early. */
      readonly isBaseLast?: boolean;
    },
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>>;
  /** Writes images as one for several platforms: a tar with an OCI layout. */
  saveIndex(members: readonly IndexMember[], signal: AbortSignal): Promise<AsyncIterable<Uint8Array>>;
  /** Pushes images as one for several platforms. @returns the digest of their index. */
  pushIndex(
    reference: string,
    options: {
      readonly members: readonly IndexMember[];
      readonly auth?: RegistryAuth;
      readonly progress: (p: Progress) => void;
    },
    signal: AbortSignal,
  ): Promise<string>;
  /** A reference without a tag pushes every tag of the repository. */
  push(
    reference: string,
    options: {
      readonly auth?: RegistryAuth;
      readonly platform?: string;
      readonly progress: (p: Progress) => void;
    },
    signal: AbortSignal,
  ): Promise<void>;
  /**
   * `docker commit`. Returns the id and the name as people write it, which is empty if there is none.
   * @throws {EngineError} `invalid` for an invalid name or change.
   */
  commit(
    container: ContainerRecord,
    options: {
      readonly reference?: string;
      readonly author: string;
      readonly comment: string;
      readonly changes: readonly string[];
      readonly pause: boolean;
      /** The client's configuration, as in the API; undefined: the container's. */
      readonly config?: unknown;
    },
    signal: AbortSignal,
  ): Promise<{ readonly id: string; readonly reference: string }>;
  /** Newest step first. */
  history(term: string, options: { readonly platform?: string }): Promise<readonly HistoryEntry[]>;
  /** @throws {EngineError} `not-found` when the image is for another platform than `platform`. */
  findFor(term: string, platform: string): Promise<ImageDetail>;
  /** The names of both platforms if the image only runs here by emulation; undefined if it runs without. */
  foreignPlatform(image: ImageToRun): { readonly image: string; readonly host: string } | undefined;
  /** `docker login`. @throws {EngineError} `unauthenticated` in dockerd's words. */
  logIn(auth: RegistryAuth, signal: AbortSignal): Promise<{ readonly status: string; readonly identityToken: string }>;
  /** `docker search`. A limit of 0 is Docker's default. */
  search(
    request: { readonly term: string; readonly limit: number; readonly auth: RegistryAuth | undefined },
    signal: AbortSignal,
  ): Promise<readonly FoundRepository[]>;
  /** Fetches the content of an http address that a user named, by the proxies for registries. */
  openAddress(url: string, signal: AbortSignal): Promise<FetchedContent>;
  /** Asks a registry what it has for a name, without pulling it. */
  distribution(reference: string, auth: RegistryAuth | undefined, signal: AbortSignal): Promise<DistributionInfo>;
  /**
   * Reads a part of an image for another host's `receive`. A chunk is overwritten when the next one is requested.
   * @throws {EngineError} `not-found`
   */
  readPart(id: string, part: ImagePart, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Stores another host's image without a name, and checks it against its id. */
  receive(id: string, read: ImageReader, signal: AbortSignal): Promise<void>;
  /** Removes unused images that `isWanted` accepts, with all their names. */
  prune(options: {
    readonly isWanted: (image: ImageSummary) => boolean;
    /** Whether an image in use loses the tags that none of its containers names. */
    readonly removesUnusedTags: boolean;
    readonly usedBy: (imageId: string) => readonly ContainerRecord[];
  }): Promise<{
    readonly removed: readonly ({ readonly untagged: string } | { readonly deleted: string })[];
    readonly reclaimedBytes: number;
  }>;
  /** Bytes on disk: of the layers of all images together, and for each image of the layers it shares. */
  usage(): Promise<{ readonly layersBytes: number; readonly sharedBytes: ReadonlyMap<string, number> }>;
  /** Bytes that the container has written, and all of its file system's. */
  containerBytes(container: ContainerRecord): Promise<{ readonly writtenBytes: number; readonly totalBytes: number }>;
  tag(source: string, target: string): Promise<void>;
  /**
   * Adds registry names (`app@sha256:…`) that no image has yet. Archives do not include them, but services refer to
   * images by them. Idempotent.
   */
  addDigestNames(id: string, references: readonly string[]): Promise<void>;
  /** Returns what `docker rmi` prints. @throws {EngineError} `conflict` when a container uses it. */
  remove(
    term: string,
    options: {
      readonly force: boolean;
      readonly noPrune: boolean;
      /** The name of a service that needs the image. Without `force` such an image is not deleted. */
      readonly serviceUsing?: (imageId: string) => string | undefined;
      readonly usedBy: (imageId: string) => readonly ContainerRecord[];
    },
  ): Promise<readonly ({ readonly untagged: string } | { readonly deleted: string })[]>;
  events(listener: (event: EngineEvent) => void): Disposable;
}

/** One line of `docker history`. */
export interface HistoryEntry {
  /** `<missing>` for the steps below the image itself. */
  readonly id: string;
  readonly createdAt: string;
  readonly createdBy: string;
  readonly comment: string;
  readonly sizeBytes: number;
  readonly tags: readonly string[];
}

/** A repository that `docker search` found. */
export interface FoundRepository {
  readonly name: string;
  readonly description: string;
  readonly stars: number;
  readonly isOfficial: boolean;
}

export interface DistributionInfo {
  readonly mediaType: string;
  readonly digest: string;
  readonly sizeBytes: number;
  readonly platforms: readonly { readonly os: string; readonly architecture: string; readonly variant: string }[];
  /** The `VOLUME`s of an image, or for an index the digest of the member that suits this host best. */
  readonly content:
    | { readonly volumes: readonly string[]; readonly env: readonly string[] }
    | { readonly member: string | undefined };
}

export interface Volumes {
  list(): Promise<readonly Volume[]>;
  find(name: string): Promise<Volume>;
  /** Returns an existing volume with the same name. */
  create(options: {
    readonly name: string | undefined;
    readonly driver: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly options: Readonly<Record<string, string>>;
  }): Promise<Volume>;
  remove(name: string, force: boolean): Promise<void>;
  /** Whether a service keeps this volume, so that it counts as used without a container. */
  isKept(name: string): boolean;
  /** Removes unused volumes that `isWanted` accepts. */
  prune(
    isWanted: (volume: Volume) => boolean,
  ): Promise<{ readonly deleted: readonly string[]; readonly reclaimedBytes: number }>;
}

/** One line of `docker events`. */
export interface EngineEvent {
  readonly type:
    | "container"
    | "image"
    | "volume"
    | "network"
    | "daemon"
    | "node"
    | "service"
    | "secret"
    | "config"
    | "task";
  readonly action: string;
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly scope: "local" | "swarm";
  readonly timeMs: number;
}

/** An image as a part of one for several platforms. */
export interface IndexMember {
  readonly id: string;
  readonly platform: { readonly os: string; readonly architecture: string; readonly variant: string };
}

export interface FetchedContent {
  readonly body: Readable;
  /** When the content was last changed, if the server says it. */
  readonly modifiedAt: Date | undefined;
}
