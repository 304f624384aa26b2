import type { Clock } from "../../../lib/base/clock.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { ConfigJson } from "../dockerfile/config.ts";
import { checkTar, decompress } from "./archive.ts";
import { storeImage } from "./assemble.ts";
import type { Catalog } from "./catalog.ts";
import { applyChanges } from "./changes.ts";
import { type Descriptor, mediaTypes } from "./codec.ts";
import type { Leased, WorkLease } from "./lease.ts";
import { openNewBlob } from "./new-blob.ts";
import type { Platform } from "./platform.ts";
import { canonicalString, parseReference, withDefaultTag } from "./reference.ts";
import type { Unpacker } from "./unpack.ts";

export interface ImportDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly catalog: Catalog;
  readonly lease: WorkLease;
  readonly unpacker: Unpacker;
  readonly platform: Platform;
  /** Throws if a file of this size does not fit on the disk. */
  readonly expect: (fileBytes: number) => void;
}

export interface ImportOptions {
  readonly reference?: string;
  readonly message: string;
  readonly changes: readonly string[];
}

const defaultMessage = "Imported from -";

/**
 * `docker import`: makes an image with one layer from the tar of a root file system.
 *
 * @returns its id and canonical name.
 * @throws {EngineError} `invalid`; nothing is changed.
 */
export async function importImage(
  deps: ImportDeps,
  source: AsyncIterable<Uint8Array>,
  options: ImportOptions,
  signal: AbortSignal,
): Promise<{ readonly id: string; readonly name: string | undefined }> {
  const config = applyChanges(options.changes);
  const name = targetName(options.reference, "cannot import digest reference"); // compat: dockerd's words
  return await deps.lease.run(async (leased) => {
    const layer = await storeLayer(deps, leased, source, signal);
    const diffIds = [layer.digest];
    await deps.unpacker.unpack(leased, layer, diffIds, signal);
    const createdAt = goTime(deps.clock.wall(), deps.random);
    const document = configDocument({ config, diffIds, createdAt, comment: options.message, platform: deps.platform });
    const configBytes = new TextEncoder().encode(JSON.stringify(document));
    const stored = await storeImage(leased, { configBytes, layers: [layer] }, deps, signal);
    const names = name === undefined ? [] : [name];
    await deps.catalog.exclusively(() => deps.catalog.publish(stored, names));
    return { id: stored.id, name };
  });
}

/** The canonical name for a new image, if it gets one. `refusal` is the error for a name with a digest. */
export function targetName(text: string | undefined, refusal: string): string | undefined {
  if (text === undefined || text === "") return undefined;
  const reference = withDefaultTag(parseReference(text));
  if (reference.digest !== undefined) throw new EngineError("invalid", refusal);
  return canonicalString(reference);
}

/** Stores the layer uncompressed. Its digest is then the diff id, and unpacking needs no second pass. */
async function storeLayer(
  deps: ImportDeps,
  leased: Leased,
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<Descriptor> {
  const ref = `weft-import-${newHexId(deps.random).slice(0, 16)}`;
  await using writer = await openNewBlob({ containerd: leased.containerd, ref, clock: deps.clock }, signal);
  for await (const chunk of checkTar(decompress(source, signal), deps.expect, signal)) await writer.write(chunk);
  const stored = await writer.commit();
  crashPoint("import.layer");
  return { mediaType: mediaTypes.ociLayer, ...stored, annotations: {} };
}

function configDocument(image: {
  readonly config: ConfigJson;
  readonly diffIds: readonly string[];
  readonly createdAt: string;
  readonly comment: string;
  readonly platform: Platform;
}): Record<string, unknown> {
  const comment = image.comment === "" ? defaultMessage : image.comment;
  const { os, architecture, variant } = image.platform;
  return {
    architecture,
    ...(variant === "" ? {} : { variant }),
    os,
    created: image.createdAt,
    comment,
    config: image.config,
    rootfs: { type: "layers", diff_ids: image.diffIds },
    history: [{ created: image.createdAt, comment }],
  };
}

/**
 * A time in RFC 3339 with nanoseconds. The clock only has milliseconds. The other digits are random, so that importing
 * a file twice gives two different images.
 */
export function goTime(date: Date, random: Random): string {
  return date.toISOString().replace(/Z$/, `${String(random.below(1_000_000)).padStart(6, "0")}Z`);
}
