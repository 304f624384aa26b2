import type { Step } from "./steps.ts";

export const on = (kind: Extract<Step, { host: number }>["kind"], host: number): Extract<Step, { host: number }> => ({
  kind,
  host,
});
export const deploy: Step = { kind: "deploy", service: "db" };

/** Histories in which release 0.3.0 loses data. They can follow each other on one cluster. */
export const knownHistories: Readonly<Record<string, readonly Step[]>> = {
  "a renamed service starts after the old one has stopped": [deploy, { kind: "deploy", service: "postgres" }],
  "prune spares the volume of a service without a task, also without a manager": [
    deploy,
    on("move", 2),
    { kind: "scale to 0" },
    on("prune", 2),
    on("cut off", 2),
    on("reboot", 2),
    on("prune", 2),
    on("reconnect", 2),
    { kind: "scale to 1" },
  ],
  "a restored manager finds the volume that has moved since": [
    deploy,
    on("move", 2),
    on("back up", 1),
    on("move", 3),
    on("restore", 1),
  ],
  "a restored manager does not start on its own outdated copy": [
    deploy,
    on("move", 1),
    on("back up volumes", 1),
    on("move", 2),
    on("restore", 1),
  ],
  "the copy that loses in a partition is set aside, and can be chosen again": [
    deploy,
    on("move", 2),
    on("mount", 3),
    on("cut off", 2),
    on("use", 3),
    on("reconnect", 2),
    deploy,
    on("prune", 2),
    on("use", 2),
  ],
  "a worker that is restored without files does not start empty": [
    deploy,
    on("move", 2),
    on("back up", 2),
    on("restore", 2),
  ],
};

/** The commands for projects, beside a move, a rename and a node that is away. */
export const projectHistory: readonly Step[] = [
  { kind: "weft run" },
  { kind: "weft deploy", service: "db" },
  on("move", 2),
  { kind: "weft deploy", service: "postgres" },
  on("mount", 3),
  { kind: "weft run" },
  on("move", 1),
  { kind: "weft rollback" },
  { kind: "weft deploy web", service: "db" },
  { kind: "weft deploy web", service: "postgres" },
  { kind: "weft rollback" },
  on("move", 2),
  on("cut off", 2),
  { kind: "weft run" },
];

/** Replicas share a new volume through an update, a move, a drain and a reboot. Then a database has it alone. */
export const sharingHistory: readonly Step[] = [
  { kind: "share" },
  on("move", 2),
  { kind: "share" },
  { kind: "rollback" },
  { kind: "scale to 3" },
  on("reboot", 2),
  on("drain", 2),
  deploy,
  { kind: "rollback" },
];
