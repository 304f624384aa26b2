import { createWriteStream } from "node:fs";
import { mkdir, mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import * as z from "zod";
import { KeyedMutex } from "../../../lib/base/async.ts";
import { hasCode } from "../../../lib/base/errors.ts";
import { builderArgument, formatImageSource } from "../../../lib/base/image-source.ts";
import type { Images, IndexMember, Progress } from "../engine.ts";
import {
  type BuiltImage,
  canonicalString,
  digestOf,
  hostPlatform,
  parseReference,
  withDefaultTag,
} from "../images/mod.ts";
import { cacheField } from "./cache-images.ts";
import { type BuildListener, during, internalTask, transfersOf } from "./events.ts";
import type { FilesThreads } from "./files/threads.ts";
import { type ImageContents, imageDocument, sourceDateEpoch } from "./image.ts";
import { builtLayerOf, findChanges, mountsToCompare, type RunTask, type StageLayer } from "./layer-archives.ts";
import type { Plan } from "./plan/plan.ts";
import type { BuildRequest, CacheExport, FilesOutput } from "./request.ts";
import type { BuiltStage, HistoryLine, StageFiles } from "./stages.ts";
import { archiveVersion, hashOf, type StepStore } from "./step-store.ts";
import { TemporaryImages } from "./temporary-images.ts";

/** The last progress of a push, as Docker's clients read it. */
const pushedSchema = z.object({ Digest: z.string() });

/** The result of a build, while its files are still open. */
export interface BuiltOutput {
  readonly plan: Plan;
  readonly target: BuiltStage;
  /** All stages that the target needs, and the target. */
  readonly stages: readonly BuiltStage[];
  /** A directory for temporary files. */
  readonly work: string;
  readonly request: BuildRequest;
  readonly report: BuildListener;
}

export interface OutputsDeps {
  readonly images: Images;
  readonly store: StepStore;
  readonly threads: FilesThreads;
}

/** Makes images and files of what a build has made. */
export class Outputs {
  readonly #deps: OutputsDeps;

  constructor(deps: OutputsDeps) {
    this.#deps = deps;
  }

  /** Adds the target to the images, without a name. @returns its id. */
  async addImage(made: BuiltOutput, signal: AbortSignal): Promise<string> {
    const id = await this.#addTarget(made, signal);
    await this.#deps.images.reportBuilt(id);
    for (const to of made.request.cacheTo ?? []) if (to.kind === "registry") await this.#exportCache(made, to, signal);
    return id;
  }

  /**
   * Writes the target into a directory, or into one file.
   * @returns its path in the build's own directory.
   */
  async files(made: BuiltOutput, { form, isOneOfSeveral = false }: FilesOutput, signal: AbortSignal): Promise<string> {
    const { threads } = this.#deps;
    const { target, work } = made;
    const [place, file] = [join(work, "output"), join(work, "output.tar")];
    if (form === "oci") {
      await this.#save(made, file, signal);
      return file;
    }
    const to = isOneOfSeveral ? join(place, (made.plan.stages.at(-1)?.platform ?? "").replaceAll("/", "_")) : place;
    await mkdir(to, { recursive: true });
    await threads.run({ kind: "flatten", tree: await target.files.tree(), to, links: "always" }, signal);
    if (form === "local") return place;
    await threads.run({ kind: "pack", directory: place, to: file }, signal);
    return file;
  }

  async #addTarget({ plan, target, stages, work, request }: BuiltOutput, signal: AbortSignal): Promise<string> {
    const { images } = this.#deps;
    const { base, layers } = target.files;
    const below = base === undefined ? undefined : (await images.toRun(base)).rawConfig;
    const platform = plan.stages.at(-1)?.platform ?? "";
    const isInline = request.cacheTo?.some(({ kind }) => kind === "inline") === true;
    const extra = isInline ? cacheField(target.files.steps, diffIdsOf(below).length) : {};
    const parts = {
      base: below,
      platform,
      settings: plan.result,
      history: target.history,
      epoch: sourceDateEpoch(request.arguments),
      extra: { ...extra, ...sourceField(stages, request) },
    };
    // compat: BuildKit's images have no parent.
    const parent = request.client === undefined ? base : undefined;
    if (request.isSquashed && layers.length > 1) return await this.#squash({ target, work, parent }, parts, signal);
    const configure = (diffIds: readonly string[]) => imageDocument({ ...parts, diffIds });
    const known = layers.flatMap(({ archive }) => archive?.digest ?? []);
    if (known.length === layers.length) {
      const id = digestOf(configure([...diffIdsOf(below), ...known]));
      if (await isHere(id, images)) {
        if (parent !== undefined) await images.recordParent(id, parent);
        return id;
      }
    }
    return await this.#addLayers({ base, parent, layers: layersOf(target.files), configure }, work, signal);
  }

  /** Adds an image of these layers, and remembers their archives. */
  async #addLayers(
    image: Pick<BuiltImage, "base" | "parent" | "configure"> & { readonly layers: readonly StageLayer[] },
    work: string,
    signal: AbortSignal,
  ): Promise<string> {
    // Tasks that wait for a thread would start another one, which takes 25 MB.
    const turns = new KeyedMutex();
    const run: RunTask = (task) => turns.run("", () => this.#deps.threads.run(task, signal));
    const layers = image.layers.map((layer) => builtLayerOf(layer, work, run));
    const { id, archives } = await this.#deps.images.addLayers({ ...image, layers }, signal);
    for (const [at, { step }] of image.layers.entries()) {
      const archive = archives[at];
      if (step !== undefined && archive !== undefined && archive.digest !== step.archive?.digest)
        this.#deps.store.recordArchive(step, archive);
    }
    return id;
  }

  /** Pushes the steps as an image, which only builds on other hosts read. */
  async #exportCache(
    { stages, target, work, request, report }: BuiltOutput,
    to: Extract<CacheExport, { kind: "registry" }>,
    signal: AbortSignal,
  ): Promise<void> {
    const { images } = this.#deps;
    const all = (to.hasAllStages ? stages : [target]).map(({ files }) => files);
    const steps = new Map(all.flatMap((files) => files.steps.map((step) => [step.id, step])));
    const layers = new Map(all.flatMap((files) => layersOf(files).map((layer) => [layer.step.id, layer])));
    if (layers.size === 0) return;
    const listed = [...steps.values()].filter(({ id, layer }) => layer === undefined || layers.has(id));
    const { os, architecture } = hostPlatform(process.arch);
    const configure = (diffIds: readonly string[]) => {
      const rootfs = { type: "layers", diff_ids: diffIds };
      return Buffer.from(JSON.stringify({ architecture, os, config: {}, rootfs, ...cacheField(listed, 1) }));
    };
    // containerd drops the deletions of an image's lowest layer, so that is not a step's.
    const empty = { layer: await mkdtemp(join(work, "empty-")), lower: async () => [] };
    const id = await this.#addLayers({ base: undefined, layers: [empty, ...layers.values()], configure }, work, signal);
    await images.tag(id, to.reference);
    try {
      await this.push(to.reference, { request, report, title: `exporting cache to ${to.reference}` }, signal);
    } finally {
      await images.remove(to.reference, { force: true, noPrune: false, usedBy: () => [] });
    }
  }

  /** Pushes an image with the client's login. @returns the digest of its manifest. */
  async push(name: string, pusher: Pusher, signal: AbortSignal): Promise<string> {
    let digest = "";
    const push: Parameters<typeof pushing>[2] = (to, options) => {
      const progress = (step: Progress) => {
        digest = pushedSchema.safeParse(step.aux).data?.Digest ?? digest;
        options.progress(step);
      };
      return this.#deps.images.push(to, { ...options, progress }, signal);
    };
    await pushing(name, pusher, push, signal);
    return digest;
  }

  /** Pushes images as one for several platforms. @returns the digest of the index. */
  pushIndex(
    name: string,
    { members, ...pusher }: Pusher & { readonly members: readonly IndexMember[] },
    signal: AbortSignal,
  ): Promise<string> {
    return pushing(
      name,
      pusher,
      (to, options) => this.#deps.images.pushIndex(to, { ...options, members }, signal),
      signal,
    );
  }

  /** Writes images into a file, as one for several platforms. @returns its path. */
  async saveIndex(members: readonly IndexMember[], path: string, signal: AbortSignal): Promise<string> {
    await pipeline(await this.#deps.images.saveIndex(members, signal), createWriteStream(path), { signal });
    return path;
  }

  /** Makes one layer of all new ones. */
  async #squash(
    { target, work, parent }: Pick<BuiltOutput, "target" | "work"> & Pick<BuiltImage, "parent">,
    parts: Omit<ImageContents, "diffIds">,
    signal: AbortSignal,
  ): Promise<string> {
    const { base, layers, tree } = target.files;
    const all = await tree();
    const [added, lower] = [all.slice(0, layers.length), all.slice(layers.length)];
    const run: RunTask = (task) => this.#deps.threads.run(task, signal);
    const compared = async () => mountsToCompare(await findChanges({ layers: added, lower }, work, run));
    const created = parts.history.findLast((line) => line.created !== undefined)?.created;
    const emptied = parts.history.map((line): HistoryLine => ({ ...line, empty_layer: true }));
    const merged = { ...(created === undefined ? {} : { created }), created_by: "", comment: "merge of all layers" };
    const configure = (diffIds: readonly string[]) =>
      imageDocument({ ...parts, history: [...emptied, merged], diffIds });
    const whole = { compared, pack: undefined, archive: undefined, fill: undefined };
    return (await this.#deps.images.addLayers({ base, parent, layers: [whole], configure }, signal)).id;
  }

  /** Writes the image into a file. It only stays among the images if it was there before. */
  async #save(made: BuiltOutput, place: string, signal: AbortSignal): Promise<void> {
    const { images } = this.#deps;
    await using temporary = await TemporaryImages.open(images);
    const id = temporary.add(await this.addImage(made, signal));
    await pipeline(await images.save([id], {}, signal), createWriteStream(place), { signal });
  }
}

/** The build that pushes. Without a title, its task is named after the image. */
type Pusher = Pick<BuiltOutput, "request" | "report"> & { readonly title?: string };

/** Runs a push as a task of the build, with the client's login. */
function pushing<T>(
  name: string,
  { request, report, title }: Pusher,
  push: (name: string, options: Parameters<Images["push"]>[1]) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const reference = withDefaultTag(parseReference(name));
  const task = internalTask(title ?? `pushing ${canonicalString(reference)}`);
  return during(task, report, async () => {
    const auth = await request.credentials(reference.domain, signal);
    const options = { progress: transfersOf(task, report), ...(auth === undefined ? {} : { auth }) };
    return await push(canonicalString(reference), options);
  });
}

function layersOf({ layers, tree }: StageFiles): readonly Required<StageLayer>[] {
  const below = async (at: number) => (await tree()).slice(layers.length - at);
  return layers.map((step, at) => ({ step, layer: step.layer ?? "", lower: () => below(at) }));
}

function diffIdsOf(document: Readonly<Record<string, unknown>> | undefined): readonly string[] {
  const { diff_ids: diffIds = [] } = (document?.["rootfs"] ?? {}) as { readonly diff_ids?: readonly string[] };
  return diffIds;
}

async function isHere(id: string, images: Images): Promise<boolean> {
  try {
    await images.toRun(id);
    return true;
  } catch (error) {
    if (hasCode(error, "not-found")) return false;
    throw error;
  }
}

/** Unlike a label, the comment is not inherited by an image that is built on this one. */
function sourceField(stages: readonly BuiltStage[], request: BuildRequest): { readonly comment?: string } {
  const builder = request.arguments[builderArgument];
  if (!builder) return {};
  const digest = hashOf([archiveVersion, stages.map(({ files }) => files.source)]);
  return { comment: formatImageSource({ digest, builder }) };
}
