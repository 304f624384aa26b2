// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import { shortId } from "../../../../lib/base/ids.ts";
import type { Network } from "../../model/model.ts";

/** @param isLocked whether the manager is locked. The swarm may then have the network. */
export function noSuchNetwork(term: string, isLocked = false): EngineError {
  const locked = `: the swarm is encrypted and locked, so only this host's own networks are known. Please use "docker swarm unlock" to unlock it.`;
  return new EngineError("not-found", `network ${term} not found${isLocked ? locked : ""}`); // compat: up to the colon
}

/** For a term that is the beginning of this network's id, unless the swarm has a network of that name. */
export function uncertainPrefix(term: string, { id, spec }: Network): EngineError {
  const found = `it begins the ID of network ${spec.name}, but may be the name of a network that only the swarm's managers know`;
  const advice = `Use ${spec.name} or ${shortId(id)} for the first, or the full ID for the second`;
  return new EngineError("unavailable", `cannot tell which network ${term} is: ${found}. ${advice}`);
}

/** Finds a network by its full id, exact name, or unique id prefix. Pure. @throws {EngineError} if several match. */
export function tryFindNetwork(networks: readonly Network[], term: string): Network | undefined {
  const byId = networks.find((network) => network.id === term);
  if (byId !== undefined) return byId;
  const byName = networks.filter((network) => network.spec.name === term);
  if (byName.length > 1) throw ambiguous(term, byName.length, "name");
  if (byName[0] !== undefined) return byName[0];
  const byPrefix = term === "" ? [] : networks.filter((network) => network.id.startsWith(term));
  if (byPrefix.length > 1) throw ambiguous(term, byPrefix.length, "ID prefix");
  return byPrefix[0];
}

function ambiguous(term: string, matches: number, by: string): EngineError {
  return new EngineError("invalid", `network ${term} is ambiguous (${matches} matches found on ${by})`);
}
