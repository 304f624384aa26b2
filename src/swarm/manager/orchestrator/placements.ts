import { create } from "@bufbuild/protobuf";
import { PlacementSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { isSameMessage } from "../../shared/state/same-message.ts";
import { isDirty } from "./dirty.ts";
import type { Plan, ServiceView, Step } from "./model.ts";
import type { Slot } from "./slots.ts";

const none = create(PlacementSchema);

/** Tasks that stay get their service's new placement, so that later decisions about them use the current rules. */
export function planPlacements(view: ServiceView, slots: readonly Slot[]): Plan {
  const placement = view.service.spec?.task?.placement ?? none;
  const steps = slots.flatMap(({ live }) =>
    live
      // This includes tasks of earlier specs that are still correct: a rollback returns to them.
      .filter(
        (task) => task.spec !== undefined && !isSameMessage(PlacementSchema, task.spec.placement ?? none, placement),
      )
      .filter((task) => !isDirty(view, task))
      .map((task): Step => ({ kind: "place", task, placement })),
  );
  return { steps, recheckMs: undefined };
}
