// The pure code that decides about access and data.

export interface Target {
  /** A folder of src/. */
  readonly folder: string;
  /** The files to mutate, relative to the folder and without ".ts". */
  readonly sources: readonly string[];
  /** Patterns for the unit tests that must notice, relative to the folder and without ".test.ts". */
  readonly tests: readonly string[];
}

export const targets: readonly Target[] = [
  {
    folder: "network/policy",
    sources: ["address-classes", "identity", "labels", "protection", "rules", "verdict"],
    tests: ["*"],
  },
  { folder: "manager/control", sources: ["authorization", "policy-locks"], tests: ["authorization", "policy-locks"] },
  { folder: "swarm/resources", sources: ["policy-lock"], tests: ["../../manager/control/policy-locks"] },
  { folder: "swarm/tokens", sources: ["tokens"], tests: ["*"] },
];
