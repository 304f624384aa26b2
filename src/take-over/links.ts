import { join } from "node:path";
import { systemClock } from "../base/clock.ts";
import { messageOf } from "../base/errors.ts";
import type { Log } from "../base/log.ts";
import { systemRandom } from "../base/random.ts";
import { type Containerd, LinkedImages, openContainerd, startContainerd, WrittenLayers } from "../engine/mod.ts";
import { hostPaths, isService } from "../host/mod.ts";
import { layerOf, writtenLayerOf } from "./formats/docker-files.ts";
import type { Converted } from "./state.ts";

/**
 * Brings images and the files of containers into weftd's containerd, by links to Docker's directories. Nothing of
 * Docker's is copied or changed, so dockerd may run meanwhile.
 */
export class Links implements AsyncDisposable {
  readonly #root: string;
  readonly #log: Log;
  readonly #images: LinkedImages;
  readonly #layers: WrittenLayers;
  readonly #done = new Set<string>();
  #close: (() => Promise<void>) | undefined;

  private constructor(options: LinksOptions, containerd: Containerd, close: () => Promise<void>) {
    const deps = { ...options, containerd, clock: systemClock, random: systemRandom };
    this.#root = options.root;
    this.#log = options.log;
    this.#images = new LinkedImages(deps);
    this.#layers = new WrittenLayers(deps);
    this.#close = close;
  }

  /** Starts weftd's containerd alone, because weftd would be in dockerd's way. */
  static async open(options: LinksOptions, signal: AbortSignal): Promise<Links> {
    const { dataRoot, execRoot } = hostPaths;
    const places = { root: join(dataRoot, "containerd"), state: join(execRoot, "containerd") };
    const started = await startContainerd({ ...places, log: options.log, clock: systemClock }, signal);
    const client = openContainerd({ socketPath: started.socketPath, namespace: "moby" });
    return new Links(options, client, async () => {
      await client[Symbol.asyncDispose]();
      // weftd uses a containerd that runs. But one that systemd's weftd needs belongs into that unit.
      if (isService()) await started.stop();
      else await started[Symbol.asyncDispose]();
    });
  }

  /** Brings what was not brought before. An image that cannot come is only missed by containers that need it. */
  async bring({ images, containers }: Pick<Converted, "images" | "containers">, signal: AbortSignal): Promise<void> {
    const find = (chainId: string) => layerOf(this.#root, chainId);
    for (const { id, ...image } of images) {
      // The names may have changed since.
      const key = JSON.stringify([id, image.names]);
      if (this.#done.has(key)) continue;
      try {
        await this.#images.add({ ...image, layerOf: find }, signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#log.warn("an image does not come", { image: image.names[0] ?? id, why: messageOf(error) });
      }
      this.#done.add(key);
    }
    for (const { record } of containers) {
      if (this.#done.has(record.id)) continue;
      const { parent, ...files } = writtenLayerOf(this.#root, record.id);
      await this.#layers.link({ id: record.id, createdAt: record.createdAt, parent }, files, signal);
      this.#done.add(record.id);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const close = this.#close;
    this.#close = undefined;
    await close?.();
  }
}

interface LinksOptions {
  /** Docker's data root. */
  readonly root: string;
  readonly engineId: string;
  readonly log: Log;
}
