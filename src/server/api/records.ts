// Users remove all secrets or configs in one command, and rely on the refusal for those that are in use. The manager that
// gets the request decides: the leader cannot tell it from a feature's own removal if an earlier release has forwarded it.

import { repositoryKind } from "../../features/backups/swarm/mod.ts";
import { httpKinds } from "../../features/http-routing/mod.ts";
import { receiverKind } from "../../features/notify/mod.ts";
import { deployLockKind, releaseKind } from "../../features/releases/mod.ts";
import { invalid } from "../../lib/api/errors.ts";
import { shell } from "../../lib/base/foreign-text.ts";
import { referencesOfService } from "../../swarm/manager/mod.ts";
import {
  listRecordObjects,
  loginKind,
  type RecordKind,
  type RecordObject,
  recordsAmong,
  stackLabel,
} from "../../swarm/shared/mod.ts";
import type { ApiModules } from "./modules.ts";

const kinds: readonly RecordKind<unknown>[] = [
  receiverKind,
  repositoryKind,
  loginKind,
  ...httpKinds,
  releaseKind,
  deployLockKind,
];

/** @param term the name or id in the user's request. @throws {EngineError} if one of Weft's features needs the target. */
export async function checkUnused({ swarm, clock }: ApiModules, target: RecordObject, term: string): Promise<void> {
  const control = swarm.control();
  const { type, id, name, labels } = target;
  const specs = (await control.services()).map(({ spec }) => spec);
  // The leader refuses these in Docker's words.
  if (specs.some((spec) => referencesOfService(spec, type).some((one) => one.id === id))) return;
  // `docker stack rm` removes the services first.
  const stack = labels[stackLabel];
  if (stack !== undefined && !specs.some((spec) => spec?.annotations?.labels[stackLabel] === stack)) return;
  const all = {
    secret: await listRecordObjects(control, "secret"),
    config: await listRecordObjects(control, "config"),
  };
  for (const kind of kinds) {
    const use = await kind.useOf(target, recordsAmong(all[kind.type], kind), control);
    if (use === undefined || (use.remedy === undefined && term === name)) continue;
    if (use.untilMs !== undefined && use.untilMs <= clock.wall().getTime()) continue;
    const { by, remedy = shell`to remove it anyway, give its name: docker ${type} rm ${name}` } = use;
    throw invalid(`${type} '${name}' is in use by ${by}: ${remedy}`);
  }
}
