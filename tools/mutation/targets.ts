// The pure code that decides about access, data and releases.

export interface Target {
  /** A folder of src/. */
  readonly folder: string;
  /** The files to mutate, relative to the folder and without ".ts". */
  readonly sources: readonly string[];
  /** Patterns for the unit tests that must notice, relative to the folder and without ".test.ts". Fast ones first. */
  readonly tests: readonly string[];
}

export const targets: readonly Target[] = [
  {
    folder: "core/network/policy",
    sources: ["address-classes", "identity", "protection", "verdict"],
    tests: ["*"],
  },
  { folder: "core/network/labels", sources: ["policy", "policy-rules", "stack"], tests: ["*", "../policy/*"] },
  { folder: "swarm/manager/control", sources: ["authorization"], tests: ["authorization"] },
  { folder: "features/policy/leader", sources: ["service-protection"], tests: ["*"] },
  { folder: "swarm/shared/tokens", sources: ["tokens"], tests: ["*"] },
  { folder: "features/http-routing", sources: ["route-order"], tests: ["route-order"] },
  { folder: "features/http-routing/labels", sources: ["callees", "clients"], tests: ["callees", "clients"] },
  {
    folder: "features/http-routing/protection",
    sources: ["guards", "former-records", "openings", "route-verdict"],
    tests: ["*", "../../policy/leader/{service-protection,route-protection}"],
  },
  { folder: "swarm/shared/volumes", sources: ["claims", "moves"], tests: ["claims", "moves"] },
  {
    folder: "swarm/manager/volumes",
    sources: ["awaited-reports", "bindings", "copies", "identities", "rebind", "task-claims"],
    tests: ["*"],
  },
  { folder: "swarm/manager/volumes/moves", sources: ["phases"], tests: ["phases"] },
  { folder: "swarm/manager/volumes/restores", sources: ["plan", "switch"], tests: ["*"] },
  {
    folder: "features/backups/swarm",
    sources: ["identical-volumes", "retention", "rounds"],
    tests: ["rounds", "retention", "node-handlers"],
  },
  { folder: "swarm/node/tasks", sources: ["task-volumes"], tests: ["task-volumes"] },
  {
    folder: "clients/deploy/plan",
    sources: ["handovers", "plan", "unconfirmed"],
    tests: ["handovers", "plan", "unconfirmed"],
  },
  {
    folder: "clients/deploy/rollout",
    sources: ["machine", "progress", "rollback", "outcome", "timed-condition", "workers"],
    tests: ["rollback", "machine"],
  },
  {
    folder: "lib/release-rules",
    sources: ["front-pages", "rules"],
    tests: ["rules", "../../../clients/deploy/rollout/machine"],
  },
  { folder: "lib/problems", sources: ["condition"], tests: ["condition"] },
];
