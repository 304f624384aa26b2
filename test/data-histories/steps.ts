// The things that operators do to a swarm with one database. Host 1 is the manager.
import * as fc from "fast-check";

export const hosts = [1, 2, 3] as const;
export const volumeName = "shop_data";

/**
 * `mistype` sets an image that does not exist, and `remove` removes the service. `share` deploys a program that can share
 * its files, with two replicas and start-first. Other deployments bring the database back.
 */
const ofService = [
  "mistype",
  "rollback",
  "share",
  "scale to 0",
  "scale to 1",
  "scale to 3",
  "remove",
  "start empty",
] as const;
/** `weft run` writes a row, and its client dies if the step is hurried. */
const ofProject = ["weft run", "weft rollback"] as const;
/** `mount` creates the volume if it is missing, as a backup agent does. `restore` replaces the host's disk. */
const ofHosts = ["prune", "mount", "drain", "activate", "move", "use", "reboot", "back up", "back up volumes"] as const;
const ofWorkers = ["cut off", "reconnect", "leave", "rejoin"] as const;

/**
 * `snapshot` is a round of the leader's backups. `weft volume restore` is `download` and then `switch`, so that anything
 * can happen between them.
 */
export type BackupStep =
  | { readonly kind: "snapshot" | "switch" }
  | {
      readonly kind: "download";
      /** How many newer snapshots `--at` leaves out. */
      readonly skipped: number;
      /** The host for `--node`, or 0. */
      readonly to: number;
    };

export type Step =
  // `weft deploy web` deploys and prunes a project in which the database has this name, but leaves the database out.
  (
    | { readonly kind: "deploy" | "weft deploy" | "weft deploy web"; readonly service: "db" | "postgres" }
    | { readonly kind: (typeof ofService | typeof ofProject)[number] }
    | { readonly kind: (typeof ofHosts | typeof ofWorkers)[number] | "restore"; readonly host: number }
    | BackupStep
  ) & {
    /** The next step follows after this time, whether or not this one has had its full effect. */
    readonly hurryMs?: number;
  };

const on = <Kind extends string>(kinds: readonly Kind[], numbers: readonly number[] = hosts) =>
  fc.record({ kind: fc.constantFrom(...kinds), host: fc.constantFrom(...numbers) });

const deploy = fc.record({
  kind: fc.constantFrom("deploy", "weft deploy", "weft deploy web"),
  service: fc.constantFrom("db", "postgres"),
});
const project = fc.record({ kind: fc.constantFrom(...ofProject) });
const share = fc.constant<Step>({ kind: "share" });
const hurried = fc
  .tuple(fc.oneof(deploy, share, project, on(["move", "drain"])), fc.nat(50))
  .map(([step, tenths]) => ({ ...step, hurryMs: tenths * 100 }));

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: deploy },
  { weight: 2, arbitrary: share },
  { weight: 2, arbitrary: project },
  { weight: 2, arbitrary: hurried },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom(...ofService) }) },
  { weight: 6, arbitrary: on(ofHosts) },
  { weight: 5, arbitrary: on(["move", "restore", "restore", "prune", "use"]) },
  { weight: 3, arbitrary: on(ofWorkers, [2, 3]) },
);

const snapshot = fc.constant<Step>({ kind: "snapshot" });
const download = fc.record({
  kind: fc.constant("download"),
  skipped: fc.constantFrom(0, 0, 1, 2),
  to: fc.constantFrom(0, 0, ...hosts),
});
const switched = fc.constant<Step>({ kind: "switch" });
const hurriedSwitch = fc.nat(30).map((tenths): Step => ({ kind: "switch", hurryMs: tenths * 100 }));
const interruption = fc.oneof(on(["reboot"]), on(["prune", "mount"]), on(["cut off"], [2, 3]), step);

const withBackups: fc.Arbitrary<readonly Step[]> = fc.oneof(
  { weight: 18, arbitrary: fc.tuple(step) },
  { weight: 3, arbitrary: fc.tuple(snapshot) },
  { weight: 1, arbitrary: fc.tuple(hurried, snapshot) },
  { weight: 1, arbitrary: fc.tuple(download, switched) },
  { weight: 1, arbitrary: fc.tuple(on(["cut off", "leave"], [2, 3]), download, switched) },
  { weight: 1, arbitrary: fc.tuple(download, interruption, switched) },
  { weight: 2, arbitrary: fc.tuple(download, hurriedSwitch, interruption) },
);

/** Each history begins with a running database on any host, and a backup of each host. */
export function histories(maxLength: number): fc.Arbitrary<readonly Step[]> {
  return afterStart(fc.array(step, { maxLength, size: "max" }));
}

/** These also have snapshots and their restores. Only simulated hosts can play them. */
export function historiesWithSnapshots(maxLength: number): fc.Arbitrary<readonly Step[]> {
  const parts = fc.array(withBackups, { maxLength, size: "max" });
  return afterStart(parts.map((all) => [{ kind: "snapshot" }, ...all.flat()]));
}

function afterStart(steps: fc.Arbitrary<readonly Step[]>): fc.Arbitrary<readonly Step[]> {
  const backups = fc.tuple(...hosts.map((host) => on(["back up", "back up volumes"], [host])));
  return fc
    .tuple(on(["move"]), backups, steps)
    .map(([move, first, rest]) => [{ kind: "deploy", service: "db" }, move, ...first, ...rest]);
}

export function isBackupStep(step: Step): step is Step & BackupStep {
  return step.kind === "snapshot" || step.kind === "download" || step.kind === "switch";
}

export function describeStep(step: Step): string {
  return Object.values(step).join(" ");
}
