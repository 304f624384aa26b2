import type { LinkedContent, LinkedLayer } from "../../../core/engine/mod.ts";

/** Where dockerd keeps images and the files of containers: in its own overlay2 directories, or in containerd. */
export interface ImageStore {
  /** The storage driver that the containers of this store name. */
  readonly driver: string;
  readonly images: readonly DockerImage[];
  /** Finds an unpacked layer. `root` is the path by which links reach Docker's data root. */
  layerOf(root: string, chainId: string): DockerLayer | undefined;
  /** @throws if the container has none. */
  writableLayerOf(root: string, containerId: string): WritableLayer;
  /** The directory outside of Docker's data root that has the layer with this chain id or container id, if any. */
  snapshotOf(key: string): string | undefined;
}

export interface DockerImage {
  /** Its id in Weft: `sha256:` and the digest of its configuration. */
  readonly id: string;
  /** Its ids in Docker, where they are others: the digests of its indexes and manifests. */
  readonly formerIds: readonly string[];
  readonly configBytes: Uint8Array;
  readonly content: LinkedContent | undefined;
  readonly names: readonly string[];
  /** The id of the image that the classic builder or a commit made it from. */
  readonly parent: string | undefined;
  /** Whether it is a further platform of an image, whose names go to another one. */
  readonly isOtherPlatform: boolean;
}

export interface DockerLayer extends LinkedLayer {
  /** The chain id of the layer below; empty if there is none. */
  readonly parent: string;
}

/** The files that a container has changed, in overlay's two directories. */
export interface WritableLayer {
  readonly upper: string;
  readonly work: string;
  /** The chain id of the layer below; empty if there is none. */
  readonly parent: string;
}

/** An image with the ids of its parent, of that one's parent, and so on. */
export type SelectedImage = DockerImage & { readonly ancestors: readonly string[] };

/** Leaves out the steps of the classic builder and further platforms, unless they are named or in `used`. Pure. */
export function selectImages(images: readonly DockerImage[], used: ReadonlySet<string>): readonly SelectedImage[] {
  const parentOf = new Map(images.map(({ id, parent }) => [id, parent]));
  const parents = new Set(parentOf.values());
  const ancestorsOf = (id: string) => {
    const found = new Set<string>();
    for (let one = parentOf.get(id) ?? ""; parentOf.has(one) && !found.has(one); one = parentOf.get(one) ?? "")
      found.add(one);
    return [...found];
  };
  return images
    .filter(
      ({ id, names, isOtherPlatform }) => names.length > 0 || used.has(id) || !(parents.has(id) || isOtherPlatform),
    )
    .map((image) => ({ ...image, ancestors: ancestorsOf(image.id) }));
}

/**
 * A layer and all below it, base first.
 * @throws if one of them is missing.
 */
export function layersUpTo(store: ImageStore, root: string, top: string): readonly DockerLayer[] {
  const layers = new Map<string, DockerLayer>();
  for (let chainId = top; chainId !== "" && !layers.has(chainId);) {
    const layer = store.layerOf(root, chainId);
    if (layer === undefined) throw new Error(`its layer ${chainId} is missing`);
    layers.set(chainId, layer);
    chainId = layer.parent;
  }
  return [...layers.values()].reverse();
}
