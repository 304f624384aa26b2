// Switches backups on and off, and keeps the repository with its credentials in a secret of the swarm.

import * as z from "zod";
import { EngineError, hasCode, ifNotFound } from "../../../lib/base/errors.ts";
import { formatGoDuration } from "../../../lib/base/go-values.ts";
import { newSwarmId } from "../../../lib/base/ids.ts";
import {
  type BackupOverview,
  type BackupSettings,
  backupSettingsKind,
  backupSettingsName,
  createSecretRecord,
  listRecords,
  maxIntervalMs,
  minIntervalMs,
  parseJson,
  type RecordKind,
  readSecretText,
} from "../../../swarm/shared/mod.ts";
import { type Catalogue, readCatalogueInTurns } from "./catalogue.ts";
import type { Report, SwarmBackupDeps } from "./deps.ts";
import { lastKeepDaysOf, newestEpochOf, withoutSuperseded } from "./epochs.ts";
import { Repository } from "./repository.ts";
import type { Snapshot } from "./snapshot-list.ts";

export interface EnableRequest {
  /** Undefined keeps the current one. */
  readonly repository?: Repository | undefined;
  readonly intervalMs?: number | undefined;
  readonly keepDays?: number | undefined;
}

const defaults = { intervalMs: 3_600_000, keepDays: 30 };
/** A node can try passwords quickly, because it knows one that is derived from this one. */
const minPasswordLength = 24;
const maxClockErrorMs = 86_400_000;
const secretPrefix = "weft-backups-";

/** The repository with its password and credentials. The settings name the one that counts. */
export const repositoryKind: RecordKind<object> = {
  type: "secret",
  isForManagersOnly: true,
  parse: ({ name }) => (name.startsWith(secretPrefix) ? {} : undefined),
  async useOf({ type, name }, _repositories, control) {
    const [settings] = await control.resources(backupSettingsKind);
    const isUsed = type === "secret" && settings?.value.secret === name && settings.value.mode !== "off";
    return isUsed ? { by: "the swarm's backups", remedy: "first run weft backups disable" } : undefined;
  },
};

/** @throws {EngineError} `conflict` if backups were never enabled. */
export async function readOverview({ swarm }: SwarmBackupDeps): Promise<BackupOverview> {
  const overview = await swarm.control().backups();
  if (overview !== undefined) return overview;
  throw new EngineError("conflict", "this swarm has no backups: run weft backups enable REPOSITORY");
}

/** @throws {EngineError} `not-found` if its secret was removed. */
export async function readRepository({ swarm }: SwarmBackupDeps, { secret }: BackupSettings): Promise<Repository> {
  const control = swarm.control();
  const found = (await control.secrets()).find(({ spec }) => spec?.annotations?.name === secret);
  if (found === undefined) {
    const remedy = "run weft backups enable REPOSITORY --password-file FILE";
    throw new EngineError("not-found", `the secret ${secret} with the repository's password was removed: ${remedy}`);
  }
  const text = (await readSecretText(control, found.id)).reveal();
  return new Repository(z.record(z.string(), z.string()).parse(parseJson(text)));
}

/** @throws {EngineError} `not-found` if the storage has no backups. */
export async function requireRepositoryId(
  { restic }: SwarmBackupDeps,
  repository: Repository,
  signal: AbortSignal,
): Promise<string> {
  const id = await restic.idOf(repository.ofSwarm(), signal);
  if (id === undefined) throw new EngineError("not-found", `${repository.name} has no backups of Weft: check its path`);
  return id;
}

/** @param report gets a warning if single entries are unreadable. Without it, that is an error. */
export async function fetchCatalogue(
  deps: SwarmBackupDeps,
  repository: Repository,
  signal: AbortSignal,
  report?: Report,
): Promise<Catalogue> {
  const snapshots = await fetchSnapshots(deps, repository, signal, report);
  const { volumes, records } = await readCatalogueInTurns(withoutSuperseded(snapshots));
  // A snapshot from a leader whose clock was far ahead would stay the newest.
  const maxTimeMs = deps.clock.wall().getTime() + maxClockErrorMs;
  const isPast = ({ timeMs }: { readonly timeMs: number }) => timeMs <= maxTimeMs;
  return { volumes: volumes.filter(isPast), records: records.filter(isPast) };
}

async function fetchSnapshots(
  deps: SwarmBackupDeps,
  repository: Repository,
  signal: AbortSignal,
  report?: Report,
): Promise<readonly Snapshot[]> {
  // This request fails sooner than the list.
  await requireRepositoryId(deps, repository, signal);
  return await deps.restic.snapshots(
    repository.ofSwarm(),
    signal,
    report && ((reason) => report(`warning: ${reason}`)),
  );
}

/** Tests the storage. @returns whether it has backups, and whether the swarm knows their password. */
export async function probeRepository(
  deps: SwarmBackupDeps,
  repository: Repository,
  signal: AbortSignal,
): Promise<"empty" | "own" | "other"> {
  const password = (await storedPassword(deps)) ?? "none";
  try {
    const id = await deps.restic.idOf(new Repository({ ...repository.reveal(), password }).ofSwarm(), signal);
    return id === undefined ? "empty" : "own";
  } catch (error) {
    if (hasCode(error, "forbidden")) return "other";
    throw error;
  }
}

/** A repository without a password gets the current one. After a failure, backups go on as before. */
export async function enableBackups(deps: SwarmBackupDeps, request: EnableRequest, signal: AbortSignal): Promise<void> {
  const { restic, swarm } = deps;
  const current = request.repository
    ? (await swarm.control().backups())?.settings
    : (await readOverview(deps)).settings;
  const { intervalMs = (current ?? defaults).intervalMs } = request;
  if (intervalMs < minIntervalMs || intervalMs > maxIntervalMs) {
    throw new EngineError("invalid", `the interval is ${formatGoDuration(intervalMs)}: expected from 1m to 744h`);
  }
  if (request.repository === undefined && current !== undefined) {
    const stored = await readRepository(deps, current);
    const snapshots = await fetchSnapshots(deps, stored, signal, current.mode === "on" ? () => {} : undefined);
    if (current.mode !== "on") await restic.checkWritable(stored.ofSwarm(), signal);
    return await putSettings(deps, {
      ...current,
      ...continuing(snapshots, { request, current, same: current }),
      intervalMs,
      mode: "on",
    });
  }
  const given = request.repository?.reveal();
  const password = given?.password || ((await storedPassword(deps)) ?? "");
  if (password.length < minPasswordLength) {
    throw new EngineError("invalid", `the repository's password must have at least ${minPasswordLength} characters`);
  }
  const repository = new Repository({ ...given, password });
  const isNew = await restic.ensure(repository.ofSwarm(), signal);
  const repositoryId = await requireRepositoryId(deps, repository, signal);
  const same = current?.repositoryId === repositoryId ? current : undefined;
  const snapshots = isNew || same?.mode === "on" ? [] : await restic.snapshots(repository.ofSwarm(), signal);
  const last = (await readCatalogueInTurns(withoutSuperseded(snapshots))).records.at(-1);
  const isOwn = same ? same.mode !== "held" : last === undefined || last.swarmId === swarm.info().cluster?.id;
  // A swarm whose backups are suspended only reads.
  if (isOwn && !isNew) await restic.checkWritable(repository.ofSwarm(), signal);
  const settings = { ...continuing(snapshots, { request, current, same }), repositoryId, intervalMs };
  await storeRepository(deps, repository, { ...settings, mode: isOwn ? "on" : "held" });
}

/**
 * A swarm that begins to write to a repository takes it over, and removes no snapshot that the last writer would keep.
 * @param same the current settings, if they are for this repository.
 */
function continuing(
  snapshots: readonly Snapshot[],
  {
    request,
    current,
    same,
  }: { readonly request: EnableRequest } & Record<"current" | "same", BackupSettings | undefined>,
): Pick<BackupSettings, "epoch" | "keepDays"> {
  const own = (current ?? defaults).keepDays;
  if (same?.mode === "on") return { epoch: same.epoch, keepDays: request.keepDays ?? own };
  const last = lastKeepDaysOf(snapshots) ?? own;
  return {
    epoch: newestEpochOf(snapshots) + 1,
    keepDays: request.keepDays ?? (own === 0 || last === 0 ? 0 : Math.max(own, last)),
  };
}

export async function stopBackups(deps: SwarmBackupDeps, mode: "off" | "held"): Promise<void> {
  await putSettings(deps, { ...(await readOverview(deps)).settings, mode });
}

/** The settings change to a new secret in one write, so an interruption leaves the old ones whole. */
export async function storeRepository(
  deps: SwarmBackupDeps,
  repository: Repository,
  settings: Omit<BackupSettings, "secret" | "sinceMs">,
): Promise<void> {
  const control = deps.swarm.control();
  const name = `${secretPrefix}${newSwarmId(deps.random).slice(0, 8)}`;
  const before = (await control.backups())?.settings.secret;
  await createSecretRecord(control, repositoryKind, { name, text: JSON.stringify(repository.reveal()) });
  await putSettings(deps, { ...settings, secret: name });
  for (const { id } of (await listRecords(control, repositoryKind)).filter((one) => one.name === before)) {
    await control
      .removeSecret(id)
      .catch((error: unknown) => deps.log.warn("cannot remove a former secret of backups", { error }));
  }
}

async function putSettings(
  { swarm, clock }: SwarmBackupDeps,
  settings: Omit<BackupSettings, "sinceMs">,
): Promise<void> {
  const before = (await swarm.control().backups())?.settings;
  // New credentials or another interval do not put the next prune off.
  const isSame = (["mode", "repositoryId", "keepDays"] as const).every((field) => before?.[field] === settings[field]);
  const json = JSON.stringify({ ...settings, sinceMs: isSame ? before?.sinceMs : clock.wall().getTime() });
  await swarm.control().putResource(backupSettingsKind.name, backupSettingsName, json);
}

async function storedPassword(deps: SwarmBackupDeps): Promise<string | undefined> {
  const settings = (await deps.swarm.control().backups())?.settings;
  const repository = settings && (await readRepository(deps, settings).catch(ifNotFound(undefined)));
  return repository?.reveal().password;
}
