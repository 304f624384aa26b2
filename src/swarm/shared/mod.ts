/**
 * Nodes and managers share this: the swarm's objects, certificates and join tokens, and connections between the two. It
 * also contains the interfaces by which other modules see a swarm.
 */

export { parseJson } from "../../lib/base/json.ts";
export {
  type AddressProblem,
  addressProblemOf,
  describeAddressProblem,
  type NodeAddressing,
} from "./address-problem.ts";
export { adoptedLabelsOf, asWritten, unadoptedLabelWarnings } from "./adopted-labels.ts";
export { hasBandwidthLimit } from "./bandwidth.ts";
export { workerExpiredAt } from "./ca/expiry.ts";
export {
  answersOf,
  askNodes,
  type Coverage,
  checkCallable,
  coverageOf,
  failureText,
  type Gap,
  gapsOf,
  type Question,
  type Reply,
  recordedAbsenceOf,
} from "./calls/ask-nodes.ts";
export {
  type Channel,
  channelTo,
  type Fields,
  type NodeClient,
  type NodeHandlers,
  type NodeService,
  nodeClient,
  provide,
} from "./calls/channel.ts";
export { encodeTrafficRows, type TrafficFlow, type TrafficRow } from "./calls/traffic.ts";
export { defaultClusterSpec, mergeClusterSpec } from "./cluster-spec.ts";
export { isDataPathOnly } from "./data-path-only.ts";
export { serviceDefaults, swarmDefaults } from "./defaults.ts";
export { watchForCopies } from "./directory/copies.ts";
export { openSwarmDirectory, type SwarmDirectory } from "./directory/open.ts";
export { swarmPaths } from "./directory/paths.ts";
export { hasExclusiveSlots } from "./exclusive-slots.ts";
export type {
  AttachmentRequest,
  Features,
  Feed,
  FeedListener,
  LeaderContext,
  NodeContext,
  NodeFeed,
  PreparedTask,
  RollbackPlan,
  ServiceRequest,
  StoredBatch,
  SwarmFeature,
} from "./feature.ts";
export { containerLabelWarnings, hostAccessEngineLabels } from "./host-access.ts";
export { type HostProbe, probeHost } from "./host-probe.ts";
export { labelledPortsOf, limitedPortWarnings, limitOf } from "./limited-ports.ts";
export { localAddressTowards } from "./local-address.ts";
export type { NetworkUpdate, SubnetRemoval } from "./network-update.ts";
export { nameOfNode } from "./node-name.ts";
export { runsDockerd, runsWeft } from "./node-release.ts";
export type * from "./node-streams.ts";
export { canTakeOverPorts } from "./port-takeover.ts";
export * from "./records/kind.ts";
export { loginKind } from "./records/logins.ts";
export { boundReport } from "./report-limits.ts";
export {
  type BackupResult,
  type BackupSettings,
  backupResultKind,
  backupSettingsKind,
  backupSettingsName,
  backupSettingsOf,
  missingDataKind,
} from "./resources/backups.ts";
export { dropOldest } from "./resources/bounded.ts";
export { type Derivation, type DeriveOptions, deriveResources } from "./resources/derive.ts";
export {
  decodeResources,
  type EncodedResource,
  encodedResourceOf,
  type Resource,
  type ResourceKind,
  resourceId,
} from "./resources/kind.ts";
export { networkRulesKind } from "./resources/policy.ts";
export { ruleFor } from "./resources/rule.ts";
export { readResource, resourcesOf } from "./resources/stored.ts";
export type { NodeResources } from "./resources/table.ts";
export { resourceObjectOf, writeResource } from "./resources/write.ts";
export { allowsRemoteCommands, publicAddressLabel, reportsReadiness, stackOf } from "./service-labels.ts";
export { addressUsage, allocatedAddresses, usedRatio, withoutSubnets } from "./state/address-usage.ts";
export { awaitsSwitch, isIdle, isPrevious, leaderVerdictOn } from "./state/blue-green.ts";
export { routePortIn } from "./state/called-ports.ts";
export { networksOfService, virtualIpsOf } from "./state/claims.ts";
export { evidenceIn, evidenceOf, workloadFactsOf } from "./state/conditions.ts";
export { type DiskProblem, diskLabel, diskProblemOf } from "./state/disk-problem.ts";
export type { Draft, ObjectChange, View } from "./state/draft.ts";
export { viewOf } from "./state/fixed-view.ts";
export type { Follower, Following } from "./state/followers.ts";
export {
  byName,
  configsByStack,
  indexOf,
  resourcesByKind,
  servicesByEffectiveName,
  servicesByStack,
} from "./state/indexes.ts";
export { describeNodesWithoutJoins, hasJoinGateways } from "./state/joined-networks.ts";
export {
  currentLocalImageOf,
  localImageLabel,
  localImagesIn,
  localImagesOf,
  wantsLocalImage,
} from "./state/local-image.ts";
export { isForManagersOnly } from "./state/managers-only.ts";
export type { SwarmMigration } from "./state/migrations.ts";
export { decodeNetwork } from "./state/network-codec.ts";
export { driverOf } from "./state/network-facts.ts";
export { retiringSubnetsOf } from "./state/network-subnets.ts";
export { NodeTasks } from "./state/node-tasks.ts";
export { madeIn } from "./state/object-versions.ts";
export type { LostHosts } from "./state/objects.ts";
export { ObjectStore } from "./state/objects.ts";
export { effectiveNameOf, isOneOff } from "./state/one-off.ts";
export {
  aliasesOf,
  memberWithoutRules,
  policyProblemOf,
  servicesOn,
  withPolicyOf,
  workloadIn,
  workloadOfService,
} from "./state/policy.ts";
export { isHostPort, isSameEndpointSpec, rangesOf, servicePort } from "./state/ports.ts";
export { ReconcileLoop } from "./state/reconcile-loop.ts";
export { routedSubnetsOf } from "./state/routed-subnets.ts";
export { specsOf, withEarlierSpecs } from "./state/service-versions.ts";
export { isShuttingDown } from "./state/shutting-down.ts";
export { attachedNameOf, isPlainContainer, plainContainerOf } from "./state/subnet-holders.ts";
export { isCurrentTask } from "./state/task-changes.ts";
export {
  changedMs,
  isGivenUp,
  isIngress,
  isLive,
  isUp,
  nameOfService,
  slotName,
  stateOf,
  taskName,
} from "./state/tasks.ts";
export { isTrusted, trustLabel } from "./state/trust.ts";
export { formatUnlockKey, unlockKeyOf } from "./state/unlock-key.ts";
export { isRollback, isUpdatePaused } from "./state/update-state.ts";
export type * from "./swarm.ts";
export { unsupportedNodesWarning } from "./unsupported-nodes.ts";
export { isLeftOut, maxIntervalMs, minIntervalMs, writtenVolumesOf } from "./volumes/backup-labels.ts";
export type { BackupItem, BackupOverview, BackupStatus, BackupVolume } from "./volumes/backups.ts";
export type { DataLocation } from "./volumes/inventory.ts";
export { serviceVolumeWarnings } from "./volumes/label-checks.ts";
export type * from "./volumes/model.ts";
export {
  containerOf,
  keepsVolumes,
  keptVolumesOf,
  localMountsOf,
  plannedVolumesOf,
  sharesVolumes,
} from "./volumes/mounts.ts";
export { outdatedJobsOf } from "./volumes/outdated-jobs.ts";
