// Undoes a restore. A superseded copy replaces its volume as a downloaded snapshot does, so nothing is deleted.
import { EngineError } from "../base/errors.ts";
import type { VolumeStatus } from "../swarm/mod.ts";
import type { SwarmBackupDeps } from "./deps.ts";
import { checkNode } from "./restore-volumes.ts";

export interface SwitchBackRequest {
  /** The name under which the copy was set aside. */
  readonly copy: string;
  readonly node: string;
  readonly service?: string | undefined;
}

/** @returns the names of the volumes that were replaced. @throws {EngineError} */
export async function switchBack(
  deps: SwarmBackupDeps,
  { copy, node, service = "" }: SwitchBackRequest,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const control = deps.swarm.control();
  const { id: nodeId, description } = await deps.swarm.findNode(node);
  const copies = setAsideWith(await control.volumes(), { copy, node: description?.hostname || nodeId });
  const plan = await control.planRestore({ names: [...copies.keys()], service, nodeId });
  const volumes = plan.volumes.flatMap((volume) => {
    const restoredAs = copies.get(volume.name);
    return restoredAs === undefined ? [] : { ...volume, restoredAs };
  });
  const restored = { ...plan, volumes };
  await checkNode(deps, { ...restored, downloaded: [...copies.values()] }, signal);
  await control.switchToRestored(restored);
  await control.untilRestored(restored, signal);
  return [...copies.keys()];
}

/** The copies that one restore has superseded, by their volumes. Their names end with the same generation. */
function setAsideWith(
  statuses: readonly VolumeStatus[],
  { copy, node }: SwitchBackRequest,
): ReadonlyMap<string, string> {
  const suffix = copy.slice(copy.lastIndexOf("."));
  const found = statuses.flatMap(({ name, supersededCopies }) =>
    supersededCopies
      .filter((one) => one.node === node && one.name !== name && one.name.endsWith(suffix))
      .map((one) => [name, one.name] as const),
  );
  if (found.some(([, name]) => name === copy)) return new Map(found);
  throw new EngineError(
    "not-found",
    `node ${node} has set no copy aside as ${JSON.stringify(copy)}: see weft volume ls`,
  );
}
