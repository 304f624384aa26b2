import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { Containerd } from "../containerd/mod.ts";
import type { ContainerRecord } from "../model.ts";
import { storeImage } from "./assemble.ts";
import type { Catalog } from "./catalog.ts";
import { chainIds } from "./codec.ts";
import { commitConfig, commitDocument, imagePart } from "./commit-config.ts";
import { diffContainer, storeContainerLayer } from "./container-layer.ts";
import { whileFrozen } from "./freeze.ts";
import { goTime, targetName } from "./import.ts";
import type { WorkLease } from "./lease.ts";
import type { Unpacker } from "./unpack.ts";

export interface CommitDeps {
  readonly containerd: Containerd;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly catalog: Catalog;
  readonly lease: WorkLease;
  readonly unpacker: Unpacker;
}

export interface CommitOptions {
  readonly reference?: string;
  readonly author: string;
  readonly comment: string;
  readonly changes: readonly string[];
  /** Whether the container's processes are frozen during the commit. */
  readonly pause: boolean;
  /** The configuration from the client, as in the API; undefined: the container's is used. */
  readonly config?: unknown;
}

/**
 * `docker commit`: makes an image from the container's image, its changes as a new layer, and its configuration.
 * Nothing is visible until everything is stored.
 *
 * @throws {EngineError} `invalid` for an invalid name or instruction; nothing is changed.
 */
export async function commitContainer(
  deps: CommitDeps,
  container: ContainerRecord,
  options: CommitOptions,
  signal: AbortSignal,
): Promise<{ readonly id: string; readonly name: string | undefined }> {
  // compat: dockerd's words
  const name = targetName(options.reference, "refusing to create a tag with a digest reference");
  const own = imagePart({ ...container.spec.rawConfig, Labels: container.spec.labels });
  const config = commitConfig(
    own,
    options.config === undefined ? undefined : imagePart(options.config),
    options.changes,
  );
  const parent = await deps.catalog.named(container.imageId);
  if (parent === undefined) {
    throw new EngineError(
      "not-found",
      `cannot commit container ${container.id}: its image ${container.imageId} was removed`,
    );
  }
  return await deps.lease.run(async (leased) => {
    await leased.keep({ id: parent.target.digest, type: "content" });
    const top = chainIds(parent.document.diffIds).at(-1) ?? "";
    const layerDeps = { ...deps, snapshotter: deps.unpacker.snapshotter };
    const diff = () => diffContainer(leased, layerDeps, { id: container.id, parent: top }, signal);
    const digest = options.pause ? await whileFrozen(deps, container.id, diff) : await diff();
    const added = await storeContainerLayer(leased, layerDeps, digest, signal);
    if (added !== undefined) {
      await deps.unpacker.unpack(leased, added.layer, [...parent.document.diffIds, added.diffId], signal);
    }
    const createdBy = (own.Cmd ?? []).join(" ");
    const createdAt = goTime(deps.clock.wall(), deps.random);
    const { author, comment } = options;
    const document = commitDocument(parent.document, {
      config,
      author,
      comment,
      createdAt,
      createdBy,
      newDiffId: added?.diffId,
    });
    const layers = [...parent.layers, ...(added === undefined ? [] : [added.layer])];
    for (const { digest } of layers) await leased.keep({ id: digest, type: "content" });
    const configBytes = new TextEncoder().encode(JSON.stringify(document));
    const stored = await storeImage(leased, { configBytes, layers }, deps, signal);
    const names = name === undefined ? [] : [name];
    await deps.catalog.exclusively(() => deps.catalog.publish(stored, names, [parent.id]));
    return { id: stored.id, name };
  });
}
