import { KeyedMutex } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { type Descriptor, mediaTypes } from "./codec.ts";
import { ensureLabels, findBlob, streamBlobThrough } from "./content.ts";
import { gzip } from "./gzip.ts";
import type { Leased } from "./lease.ts";
import { openNewBlob } from "./new-blob.ts";
import type { Semaphore } from "./transfers.ts";

interface CompressDeps {
  readonly clock: Clock;
  /** Layers wait here for the processors. */
  readonly turns: Semaphore;
}

const readBytes = 512 << 10;

/** Names a layer's compressed archive, which containerd then keeps as long as the other one. */
const compressedLabel = "containerd.io/gc.ref.content.gzip";

/**
 * The compressed archive of a layer, for registries. Layers that were built or imported here are stored as plain ones,
 * because compressing takes longer than building. It is done once for each layer.
 */
export async function compressLayer(
  leased: Leased,
  layer: Descriptor,
  deps: CompressDeps,
  signal: AbortSignal,
): Promise<Descriptor> {
  if (layer.mediaType !== mediaTypes.ociLayer) return layer;
  return await compressing.run(layer.digest, () => compress(leased, layer, deps, signal));
}

/** Pushes of the same layer wait for each other. */
const compressing = new KeyedMutex();

async function compress(
  { containerd, keep }: Leased,
  layer: Descriptor,
  { clock, turns }: CompressDeps,
  signal: AbortSignal,
): Promise<Descriptor> {
  const { info } = await containerd.content.info({ digest: layer.digest }, { signal });
  const known = info?.labels[compressedLabel];
  if (known !== undefined) {
    await keep({ id: known, type: "content" });
    const sizeBytes = await findBlob(containerd, known, signal);
    if (sizeBytes !== undefined) return { ...layer, mediaType: mediaTypes.ociLayerGzip, digest: known, sizeBytes };
  }
  await using stack = new AsyncDisposableStack();
  const fill = async () => {
    const writer = stack.use(await openNewBlob({ containerd, ref: `weft-gzip-${layer.digest}`, clock }, signal));
    // `gzip` copies each chunk before it asks for the next, so one buffer is enough.
    const buffer = Buffer.allocUnsafe(readBytes);
    const plain = streamBlobThrough(containerd, { digest: layer.digest, nextBuffer: () => buffer }, signal);
    for await (const chunk of gzip(plain, signal)) await writer.write(chunk);
    return writer;
  };
  // The next layer begins while the commit waits for the disk.
  const writer = await turns.run(fill, signal);
  const stored = await writer.commit();
  await ensureLabels(containerd, layer.digest, { [compressedLabel]: stored.digest }, signal);
  return { ...layer, ...stored, mediaType: mediaTypes.ociLayerGzip };
}
