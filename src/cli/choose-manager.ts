import { EngineError, messageOf } from "../base/errors.ts";
import { shell, visible } from "../base/foreign-text.ts";
import type { KnownSwarm } from "./context.ts";
import { type Endpoint, endpointAt } from "./endpoint.ts";
import { warn } from "./output.ts";

/** The part of `GET /info` that says which swarm a host manages. */
export interface ManagerInfo {
  readonly Swarm?: { readonly ControlAvailable: boolean; readonly Cluster?: { readonly ID: string } };
}

/**
 * The context's own host if it is a manager, or else the first other manager of its swarm that responds. If there is
 * none, an own host that responds is used all the same, so that it can be examined or restored.
 */
export async function chooseManager(
  own: Endpoint,
  { swarm, readInfo }: { readonly swarm: KnownSwarm; readonly readInfo: (at: Endpoint) => Promise<ManagerInfo> },
  signal: AbortSignal,
): Promise<Endpoint> {
  const problems: string[] = [];
  const infoOf = (endpoint: Endpoint) =>
    readInfo(endpoint).catch((error: unknown) => {
      signal.throwIfAborted();
      problems.push(messageOf(error));
      return undefined;
    });
  const ownInfo = await infoOf(own);
  if (ownInfo?.Swarm?.ControlAvailable === true) return own;
  for (const address of swarm.managers) {
    const other = endpointAt({ address, source: `a manager of the context "${swarm.context}"`, swarm });
    const info = other.name === own.name ? undefined : await infoOf(other);
    if (info === undefined) continue;
    if (info.Swarm?.Cluster?.ID !== swarm.id) {
      problems.push(`${other.name} does not manage this swarm now`);
      continue;
    }
    const reason = ownInfo === undefined ? "does not respond" : "is not a manager now";
    const command = shell`docker context update ${swarm.context} --docker ${`host=${address}`}`;
    warn(visible(`${own.name} ${reason}, so Weft uses ${other.name}. To make docker follow, run: ${command}`));
    return other;
  }
  if (ownInfo !== undefined) return own;
  throw new EngineError("unavailable", problems.join("\n"));
}
