// `weft.volumes.group`: the services of a stack that have the same value keep their volumes on one node.

import { readLabel } from "../../../lib/base/labels/read.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { indexOf } from "../state/indexes.ts";
import type { View } from "../state/objects.ts";
import { effectiveNameOf } from "../state/one-off.ts";
import { bindingOf, volumeRecordOf } from "./locations.ts";
import { keepsVolumes, keptVolumesOf, sharesVolumes, slotCountOf } from "./mounts.ts";

/** Empty if it is in no group. Replicas that do not share their volumes are meant to be apart. */
export function groupNameOf(service: Service | undefined): string {
  const spec = service?.spec;
  const hasOnePlace = sharesVolumes(spec) || (keepsVolumes(spec) && (slotCountOf(spec) ?? 0n) <= 1n);
  return hasOnePlace ? (readLabel(spec?.annotations?.labels, "weft.volumes.group") ?? "") : "";
}

const servicesByGroup = indexOf("service", (service) => [groupNameOf(service)].filter((name) => name !== ""));

/** The services with volumes in the service's group, including itself. */
export function groupMembersOf(view: View, serviceId: string): readonly Service[] {
  const service = view.get("service", serviceId);
  const name = groupNameOf(service);
  if (name === "") return [];
  const stack = service?.spec?.annotations?.labels[stackLabel];
  return view
    .find(servicesByGroup, name)
    .filter(({ spec }) => spec?.annotations?.labels[stackLabel] === stack && keepsVolumes(spec));
}

/** The volumes of the service's group that have a node. */
export function groupVolumesOf(
  view: View,
  serviceId: string,
): readonly { readonly name: string; readonly nodeId: string }[] {
  return groupMembersOf(view, serviceId).flatMap(({ spec }) =>
    keptVolumesOf(spec).flatMap((name) => {
      const { location } = bindingOf(volumeRecordOf(view, name), effectiveNameOf(spec?.annotations));
      return location === undefined ? [] : { name, nodeId: location.nodeId };
    }),
  );
}
