import { nearestName } from "../base/nearest-name.ts";
import { readyPortLabel, readyPortOf } from "../base/ready-port.ts";
import { getOwn } from "../base/records.ts";
import { httpAffinityLabel } from "../http-routing/mod.ts";
import { confiningLabels } from "../network/mod.ts";
import type { Service } from "../wire/gen/swarm_objects_pb.ts";
import { localImageLabel } from "./state/local-image.ts";
import { trustLabel } from "./state/trust.ts";

/** Labels of services for settings that Docker's API has no field for (docs/labels.md). */
export const serviceLabels = {
  ...confiningLabels,
  affinity: "weft.affinity",
  atMostOne: "weft.at-most-one",
  backup: "weft.backup",
  backupDump: "weft.backup.dump",
  backupEvery: "weft.backup.every",
  backupExclude: "weft.backup.exclude",
  backupMaxPause: "weft.backup.max-pause",
  clientAddress: "weft.client-address",
  drainTimeout: "weft.drain-timeout",
  httpAffinity: httpAffinityLabel,
  image: localImageLabel.name,
  ipv6: "weft.ipv6",
  outdatedRun: "weft.outdated-run",
  readyPort: readyPortLabel,
  rebalance: "weft.rebalance",
  remoteCommands: "weft.remote-commands",
  resolve: "weft.resolve",
  rollback: "weft.rollback",
  schedule: "weft.schedule",
  scheduleTimezone: "weft.schedule.timezone",
  startAfter: "weft.start-after",
  volumeGroup: "weft.volumes.group",
  volumes: "weft.volumes",
} as const;

/** The prefixes of labels whose names end with the name of a network or port. */
export const labelFamilies = {
  /** The service's virtual IP on the network. */
  virtualIp: "weft.ip.",
  /** The addresses of the service's tasks on the network, from slot 1 on. */
  slotIp: "weft.slot-ip.",
  /** The name of a port. The docker command can neither name a port nor describe an unpublished one. */
  port: "weft.port.",
} as const;

/** The label of a node that says whether it relays for hosts without a direct path. */
export const relayLabel = "weft.relay";

/** The label of a node with the addresses at which visitors reach it. */
export const publicAddressLabel = "weft.public-address";

/** The label that `docker stack deploy` puts on everything that it creates. */
export const stackLabel = "com.docker.stack.namespace";

/** Whether `docker exec` and the like on a manager reach the service's tasks on other nodes. */
export function allowsRemoteCommands(service: Service | undefined): boolean {
  return getOwn(service?.spec?.annotations?.labels, serviceLabels.remoteCommands) === "true";
}

/** Whether the service has its name and virtual IP also while it has no healthy task. */
export function alwaysResolves(labels: Labels | undefined): boolean {
  return getOwn(labels, serviceLabels.resolve) === "always";
}

/** Values of labels that have no others. Labels that are missing here are checked where they are followed. */
const values: Readonly<Record<string, readonly string[]>> = {
  [serviceLabels.affinity]: ["source", "node", "label:KEY"],
  [serviceLabels.backup]: ["off"],
  [serviceLabels.clientAddress]: ["hide"],
  [serviceLabels.httpAffinity]: ["node", "inherit"],
  [serviceLabels.image]: [localImageLabel.value],
  [serviceLabels.ipv6]: ["direct"],
  [serviceLabels.rebalance]: ["auto"],
  [serviceLabels.remoteCommands]: ["true", "false"],
  [serviceLabels.resolve]: ["always", "ready"],
  [serviceLabels.rollback]: ["skip"],
};

/** The labels of nodes, with their values. */
const nodeLabelValues: Readonly<Record<string, readonly string[]>> = {
  [relayLabel]: ["true", "false"],
  [trustLabel.name]: [trustLabel.value, "false"],
};

type Labels = Readonly<Record<string, string>>;

interface KnownLabels {
  readonly names: readonly string[];
  readonly prefixes: readonly string[];
  readonly values: Readonly<Record<string, readonly string[]>>;
}

/** One warning for each misspelt name or value. Such labels are accepted, because Docker accepts any. */
export function labelWarnings(labels: Labels): string[] {
  const prefixes = [...Object.values(labelFamilies), "weft.http.", "weft.allow.", "weft.policy"];
  const warnings = misspellings(labels, { names: Object.values(serviceLabels), prefixes, values });
  const port = getOwn(labels, readyPortLabel);
  if (port !== undefined && readyPortOf(labels) === undefined)
    warnings.push(`label ${readyPortLabel} has no effect: ${JSON.stringify(port)} is not a port number`);
  return warnings;
}

/** The same for the labels of a node. */
export function nodeLabelWarnings(labels: Labels): string[] {
  return misspellings(labels, {
    names: [...Object.keys(nodeLabelValues), publicAddressLabel],
    prefixes: [],
    values: nodeLabelValues,
  });
}

function misspellings(labels: Labels, { names, prefixes, values }: KnownLabels): string[] {
  return Object.entries(labels).flatMap(([label, text]) => {
    if (!label.startsWith("weft.")) return [];
    const known = getOwn(values, label);
    if (known !== undefined && !known.includes(text.replace(/^label:.+/, "label:KEY"))) {
      return [`label ${label} has no effect: ${JSON.stringify(text)} is not ${known.join(" or ")}`];
    }
    if (names.includes(label) || prefixes.some(startsWith(label))) return [];
    const meant = nearestName(label, names);
    return meant === undefined ? [] : [`label ${label} has no effect: did you mean ${meant}?`];
  });
}

const startsWith = (label: string) => (prefix: string) => label.startsWith(prefix);
