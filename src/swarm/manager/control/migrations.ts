import { create } from "@bufbuild/protobuf";
import type { LeaderVerdict } from "../../../lib/problems/mod.ts";
import { AnnotationsSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { Features } from "../../shared/feature.ts";
import type { SwarmMigration } from "../../shared/state/migrations.ts";
import { featureAttachmentAnnotations, isFeatureAttachment } from "../../shared/state/tasks.ts";
import { keptVolumesMigration } from "./kept-volumes-migration.ts";
import { labelMigration } from "./label-migration.ts";
import { yearsMigration } from "./years-migration.ts";

/**
 * Releases from 0.2.0 to 0.5.0 did not describe their version, so their nodes would count as dockerd's until they are
 * back, and lose the tasks that need Weft. They are known by their report on network policy.
 */
const nodeVersions: SwarmMigration = {
  name: "node-versions",
  plan: (view) =>
    view.list("node").flatMap((node) => {
      const { description } = node;
      if (description?.weftPolicyProblem === undefined || description.weftVersion !== "") return [];
      return { kind: "node", object: { ...node, description: { ...description, weftVersion: "0.5.0 or older" } } };
    }),
};

/** Up to 0.7.0, the leader's verdict on a release was only in the message of the service's update. */
const updateVerdicts: SwarmMigration = {
  name: "update-verdicts",
  plan: (view) =>
    view.list("service").flatMap((service) => {
      const { updateStatus: status } = service;
      const weftVerdict = status?.weftVerdict === "" ? verdictIn(status.message) : undefined;
      if (status === undefined || weftVerdict === undefined) return [];
      return { kind: "service", object: { ...service, updateStatus: { ...status, weftVerdict } } };
    }),
};

function verdictIn(message: string): LeaderVerdict | undefined {
  if (message.startsWith("comparing its requests with those of the previous release")) return "comparing";
  return message.startsWith("blue-green update rolled back") ? "rolled-back" : undefined;
}

/** Up to 0.2.0, the attachments of peers had no annotations, and only their feature knew them. */
function featureAttachments(features: Features): SwarmMigration {
  return {
    name: "feature-attachments",
    plan: (view) =>
      view.list("task").flatMap((task) => {
        const { spec, nodeId } = task;
        if (spec?.runtime.case !== "attachment" || isFeatureAttachment(task)) return [];
        const request = {
          nodeId,
          containerId: spec.runtime.value.containerId,
          networkId: spec.networks[0]?.target ?? "",
        };
        if (!features.some((feature) => feature.ownsAttachment?.(view, request))) return [];
        return {
          kind: "task",
          object: { ...task, annotations: create(AnnotationsSchema, featureAttachmentAnnotations) },
        };
      }),
  };
}

/** A new one goes at the end. */
const ownMigrations: readonly SwarmMigration[] = [
  nodeVersions,
  labelMigration,
  updateVerdicts,
  yearsMigration,
  keptVolumesMigration,
];

/** The migrations of the swarm's objects in their order: the swarm's own, and then those of its features. */
export function swarmMigrations(features: Features): readonly SwarmMigration[] {
  return [...ownMigrations, featureAttachments(features), ...features.flatMap(({ migrations = [] }) => migrations)];
}
