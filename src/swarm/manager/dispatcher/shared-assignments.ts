import { create, equals } from "@bufbuild/protobuf";
import {
  type Assignment,
  type AssignmentChange,
  AssignmentChange_AssignmentAction,
  AssignmentChangeSchema,
  WeftNetworkNameSchema,
  WeftServiceSettingsSchema,
} from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import {
  type Network,
  NetworkSchema,
  type Service,
  WeftResourceSchema,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { isOverlay } from "../../shared/state/network-facts.ts";
import type { ObjectChange, View } from "../../shared/state/objects.ts";
import { servicesOn } from "../../shared/state/policy.ts";
import { encodeServiceSettings } from "../../shared/state/service-settings.ts";
import { servicesWithGap } from "./replacement-gaps.ts";

// The assignments that every node gets, whatever runs on it: the network settings of services, attachable
// overlays, the names of all networks, and resources. They are the same for all nodes, so a change is computed once.

const { UPDATE, REMOVE } = AssignmentChange_AssignmentAction;

export function allSharedAssignments(view: View): readonly AssignmentChange[] {
  const settings = view.list("service").map((after) => settingsChange(view, undefined, after));
  const networks = view.list("network").map((after) => networkChange(undefined, after));
  const resources = view.list("resource").map((value) => change(UPDATE, { case: "weftResource", value }));
  const names = view.list("network").map((network) => nameChange(UPDATE, network));
  return [...resources, ...settings, ...networks, ...names].filter((one) => one !== undefined);
}

/** The change that nodes must get after a write; undefined if it changes nothing for them. */
export function sharedAssignment(view: View, written: ObjectChange): AssignmentChange | undefined {
  if (written.kind === "service") return settingsChange(view, written.before, written.after);
  if (written.kind === "resource") {
    const value = written.after ?? create(WeftResourceSchema, { id: written.id });
    return change(written.after === undefined ? REMOVE : UPDATE, { case: "weftResource", value });
  }
  return written.kind === "network" ? networkChange(written.before, written.after) : undefined;
}

/**
 * The other changes that follow from a write to a task, a node or a network: settings by their service's id, and the
 * name of a network that comes or goes.
 */
export function dependentAssignments(
  view: View,
  written: ObjectChange,
): readonly (readonly [string, AssignmentChange])[] {
  if (written.kind !== "network") {
    return servicesWithGap(view, written)
      .flatMap((service) => encodeServiceSettings(view, service) ?? [])
      .map((held) => [held.id, change(UPDATE, { case: "weftSettings", value: { ...held, beginsHold: true } })]);
  }

  const { before, after } = written;
  if (before === undefined || after === undefined) {
    const name = nameChange(after === undefined ? REMOVE : UPDATE, after ?? before);
    return [[`name of ${written.id}`, name]];
  }
  return servicesOn(view, written.id).flatMap((service) => {
    const settings = settingsChange(view, undefined, service);
    return settings === undefined ? [] : [[service.id, settings] as const];
  });
}

function settingsChange(
  view: View,
  before: Service | undefined,
  after: Service | undefined,
): AssignmentChange | undefined {
  const [had, value] = [before, after].map((service) => service && encodeServiceSettings(view, service));
  if (value === undefined) {
    return had && change(REMOVE, { case: "weftSettings", value: create(WeftServiceSettingsSchema, { id: had.id }) });
  }
  const isSame = had !== undefined && equals(WeftServiceSettingsSchema, { ...had, version: value.version }, value);
  return isSame ? undefined : change(UPDATE, { case: "weftSettings", value });
}

function networkChange(before: Network | undefined, after: Network | undefined): AssignmentChange | undefined {
  if (after !== undefined && isAttachable(after)) return change(UPDATE, { case: "weftNetwork", value: after });
  if (before === undefined || !isAttachable(before)) return undefined;
  return change(REMOVE, { case: "weftNetwork", value: create(NetworkSchema, { id: before.id }) });
}

function nameChange(action: AssignmentChange_AssignmentAction, network: Network | undefined): AssignmentChange {
  const value = create(WeftNetworkNameSchema, { id: network?.id ?? "", name: network?.spec?.annotations?.name ?? "" });
  return change(action, { case: "weftNetworkName", value });
}

function isAttachable(network: Network): boolean {
  return network.spec?.attachable === true && isOverlay(network);
}

export function change(action: AssignmentChange_AssignmentAction, item: Assignment["item"]): AssignmentChange {
  return create(AssignmentChangeSchema, { action, assignment: { item } });
}
