import type { ConsistentCopies, ContainerList, HostVolumes, Images, WrittenLayers } from "../../../core/engine/mod.ts";
import type { Networks } from "../../../core/network/mod.ts";
import type { Call } from "../../../lib/api/call.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Random } from "../../../lib/base/random.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import type { LostHosts, Swarm } from "../../../swarm/shared/mod.ts";
import type { BackupContents } from "./contents.ts";

export interface BackupDeps {
  readonly dataRoot: string;
  readonly weftVersion: string;
  readonly hostname: string;
  readonly containers: Pick<ContainerList, "list">;
  readonly images: Pick<Images, "list" | "find" | "save" | "load" | "pull" | "tag" | "addDigestNames">;
  readonly volumes: Pick<HostVolumes, "list" | "stage" | "holdersOf">;
  readonly copies: Pick<ConsistentCopies, "of">;
  readonly networks: Pick<Networks, "list">;
  readonly swarm: Pick<Swarm, "info" | "control">;
  readonly layers: WrittenLayers;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Restarts weftd, which then uses the prepared data root. */
  readonly restart: () => void;
}

export interface BackupRequest {
  /** The volumes whose files are included, by name. */
  readonly volumes: "all" | readonly string[];
  /** Whether `all` leaves out the old copies of moved volumes that no container uses. */
  readonly skipOldCopies?: boolean | undefined;
  /** The limit for making consistent copies of them; false if their files are read while they change. */
  readonly consistent: { readonly maxPauseMs: number } | false;
  /** Whether image layers are included that can also be had from a registry. */
  readonly images: boolean;
  /** The passphrase that encrypts the backup. If the swarm locks its managers, its unlock key is used instead. */
  readonly passphrase?: Secret<string>;
}

/** A backup that is being written. */
export interface CreatedBackup {
  /** The id for the method `contents`. */
  readonly id: string;
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface RestoreReport {
  readonly contents: BackupContents;
  /** The things that could not be restored, described for a person. */
  readonly warnings: readonly string[];
}

export interface HostRestore {
  readonly file: AsyncIterable<Uint8Array>;
  readonly keys: readonly Secret<string>[];
  /** Files for `<data root>/weft`, by name, that appear together with the restored state. */
  readonly notes?: ReadonlyMap<string, string>;
  readonly lostHosts?: LostHosts;
}

export interface VolumeRestore {
  readonly file: AsyncIterable<Uint8Array>;
  readonly keys: readonly Secret<string>[];
  /** The volume's name in the backup. */
  readonly name: string;
  /** Its name on this host. */
  readonly target: string;
}

export interface VolumeRestoreReport {
  /** The host that wrote the backup, and when. */
  readonly from: string;
  readonly createdAt: string;
  /** Whether the volume changed while it was backed up; undefined if the backup does not say. */
  readonly hasChanged?: boolean | undefined;
  /** This host's name; null if it is in no swarm. */
  readonly node: string | null;
}

/** Writes this host's state into one file, and restores it. */
export interface Backups {
  /**
   * Begins a backup.
   * @throws {EngineError} before the first byte if something that was named does not exist, or if the manager is
   * locked.
   */
  take(request: BackupRequest, signal: AbortSignal): Promise<CreatedBackup>;
  /** A backup with only the store and the keys. If the swarm locks its managers, the unlock key encrypts it. */
  takeRecords(
    signal: AbortSignal,
  ): Promise<{ readonly chunks: AsyncIterable<Uint8Array>; readonly unlockKey: Secret<string> | undefined }>;
  /**
   * The contents of a backup that was read to its end.
   * @throws {EngineError} the reason if it has failed, and `not-found` for others.
   */
  contents(id: string): BackupContents;
  /**
   * Reads a backup file to its end.
   * @throws {EngineError} if it is damaged, truncated or encrypted with another key.
   */
  read(file: AsyncIterable<Uint8Array>, keys: readonly Secret<string>[]): Promise<BackupContents>;
  /** The reasons why this host cannot restore a backup; empty if it can. */
  occupants(): Promise<readonly string[]>;
  /**
   * Prepares everything for a restore; `restart` then puts it in place. If this throws, nothing has changed.
   * @throws {EngineError}
   */
  restore(request: HostRestore, signal: AbortSignal): Promise<RestoreReport>;
  /** Creates one volume from a backup, while everything runs. @throws {EngineError} and then has changed nothing. */
  restoreVolume(request: VolumeRestore, signal: AbortSignal): Promise<VolumeRestoreReport>;
  /** Restarts weftd after `restore`. */
  restart(): void;
}

/** The response may be sent much later, because it waits for authorization plugins. */
export function restartAfterResponse(call: Call, backups: Backups): void {
  const restart = () => setImmediate(() => call.signal.aborted || backups.restart());
  if (call.gone.aborted) restart();
  else call.gone.addEventListener("abort", restart, { once: true });
}
