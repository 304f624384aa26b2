// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { decodeBody, flag, integer, optionalInteger, text, textMap, texts } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { Secret } from "../../../lib/base/secret.ts";
import {
  type ClusterSpec,
  ClusterSpecSchema,
  type NodeSpec,
  NodeSpec_Availability,
  NodeSpec_Membership,
  NodeSpecSchema,
} from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  AnnotationsSchema,
  CAConfigSchema,
  DispatcherConfigSchema,
  EncryptionConfigSchema,
  ExternalCA_CAProtocol,
  NodeRole,
  OrchestrationConfigSchema,
  RaftConfigSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { defaultClusterSpec, type InitRequest, type JoinRequest, mergeClusterSpec } from "../../../swarm/shared/mod.ts";
import { duration, listOf, quantity, wholeNumber } from "./swarm-fields.ts";

const encoder = new TextEncoder();
const availabilityNames = ["active", "pause", "drain"] as const;

export const specBody = z.object({
  Name: text,
  Labels: textMap,
  Orchestration: z.object({ TaskHistoryRetentionLimit: optionalInteger }).nullish(),
  Raft: z
    .object({
      SnapshotInterval: integer,
      KeepOldSnapshots: optionalInteger,
      LogEntriesForSlowFollowers: integer,
      ElectionTick: integer,
      HeartbeatTick: integer,
    })
    .nullish(),
  Dispatcher: z.object({ HeartbeatPeriod: wholeNumber }).nullish(),
  CAConfig: z
    .object({
      NodeCertExpiry: wholeNumber,
      ExternalCAs: listOf(z.object({ Protocol: text, URL: text, Options: textMap, CACert: text })),
      SigningCACert: text,
      SigningCAKey: text,
      ForceRotate: quantity,
    })
    .nullish(),
  EncryptionConfig: z.object({ AutoLockManagers: flag }).nullish(),
});

const initBody = z.object({
  ListenAddr: text,
  AdvertiseAddr: text,
  DataPathAddr: text,
  DataPathPort: integer,
  ForceNewCluster: flag,
  Spec: specBody.nullish(),
  AutoLockManagers: flag,
  Availability: text,
  DefaultAddrPool: texts,
  SubnetSize: integer,
});

const joinBody = z.object({
  ListenAddr: text,
  AdvertiseAddr: text,
  DataPathAddr: text,
  RemoteAddrs: texts,
  JoinToken: text,
  Availability: text,
});

const unlockBody = z.object({ UnlockKey: text });

export const nodeBody = z.object({ Name: text, Labels: textMap, Role: text, Availability: text });

export function parseInit(json: unknown): InitRequest {
  const body = decodeBody(initBody, json);
  return {
    listenAddress: body.ListenAddr,
    advertiseAddress: body.AdvertiseAddr,
    dataPathAddress: body.DataPathAddr,
    dataPathPort: body.DataPathPort,
    forceNewCluster: body.ForceNewCluster,
    autoLock: body.AutoLockManagers,
    availability: parseAvailability(body.Availability),
    defaultAddressPools: body.DefaultAddrPool,
    subnetSize: body.SubnetSize,
    spec: body.Spec === null || body.Spec === undefined ? undefined : toClusterSpec(body.Spec),
  };
}

export function parseJoin(json: unknown): JoinRequest {
  const body = decodeBody(joinBody, json);
  return {
    listenAddress: body.ListenAddr,
    advertiseAddress: body.AdvertiseAddr,
    dataPathAddress: body.DataPathAddr,
    remoteAddresses: body.RemoteAddrs,
    token: new Secret(body.JoinToken),
    availability: parseAvailability(body.Availability),
  };
}

export function parseUnlock(json: unknown): Secret<string> {
  return new Secret(decodeBody(unlockBody, json).UnlockKey);
}

export function parseClusterSpec(json: unknown): ClusterSpec {
  return mergeClusterSpec(defaultClusterSpec(), toClusterSpec(decodeBody(specBody, json)));
}

export function parseNodeSpec(json: unknown): NodeSpec {
  const body = decodeBody(nodeBody, json);
  const role = body.Role.toLowerCase();
  if (role !== "worker" && role !== "manager") throw invalid(`invalid Role: ${JSON.stringify(body.Role)}`);
  return create(NodeSpecSchema, {
    annotations: create(AnnotationsSchema, { name: body.Name, labels: { ...body.Labels } }),
    desiredRole: role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER,
    membership: NodeSpec_Membership.ACCEPTED,
    availability: {
      active: NodeSpec_Availability.ACTIVE,
      pause: NodeSpec_Availability.PAUSE,
      drain: NodeSpec_Availability.DRAIN,
    }[parseAvailability(body.Availability)],
  });
}

/**
 * Parses `?version=`.
 * @throws {EngineError} in Docker's words (reference: swarm-control-plane 13.3).
 */
export function parseObjectVersion(kind: string, text: string): bigint {
  if (/^\d{1,19}$/.test(text)) return BigInt(text);
  // compat: these two errors have no details.
  if (kind === "secret" || kind === "config") throw invalid(`invalid ${kind} version`);
  const reason = `strconv.ParseUint: parsing ${JSON.stringify(text)}: invalid syntax`;
  throw invalid(`invalid ${kind} version '${text}': ${reason}`);
}

function parseAvailability(value: string): "active" | "pause" | "drain" {
  if (value === "") return "active";
  const lower = value.toLowerCase();
  const found = availabilityNames.find((name) => name === lower);
  if (found === undefined) throw invalid(`invalid Availability: ${JSON.stringify(value)}`);
  return found;
}

/** Has only the settings that the body gives, as `mergeClusterSpec` reads them. */
function toClusterSpec(body: z.output<typeof specBody>): ClusterSpec {
  const raft = body.Raft;
  const ca = body.CAConfig;
  const taskHistory = body.Orchestration?.TaskHistoryRetentionLimit ?? undefined;
  return create(ClusterSpecSchema, {
    annotations: create(AnnotationsSchema, { name: body.Name, labels: { ...body.Labels } }),
    orchestration:
      taskHistory === undefined
        ? undefined
        : create(OrchestrationConfigSchema, { taskHistoryRetentionLimit: BigInt(taskHistory) }),
    raft: create(RaftConfigSchema, {
      snapshotInterval: BigInt(raft?.SnapshotInterval ?? 0),
      keepOldSnapshots: BigInt(raft?.KeepOldSnapshots ?? 0),
      logEntriesForSlowFollowers: BigInt(raft?.LogEntriesForSlowFollowers ?? 0),
      electionTick: raft?.ElectionTick ?? 0,
      heartbeatTick: raft?.HeartbeatTick ?? 0,
    }),
    dispatcher: create(DispatcherConfigSchema, { heartbeatPeriod: duration(body.Dispatcher?.HeartbeatPeriod ?? 0n) }),
    caConfig: create(CAConfigSchema, {
      nodeCertExpiry: duration(ca?.NodeCertExpiry ?? 0n),
      externalCas: (ca?.ExternalCAs ?? []).map((external) => ({
        protocol: parseCaProtocol(external.Protocol),
        url: external.URL,
        options: { ...external.Options },
        caCert: encoder.encode(external.CACert),
      })),
      signingCaCert: encoder.encode(ca?.SigningCACert ?? ""),
      signingCaKey: encoder.encode(ca?.SigningCAKey ?? ""),
      forceRotate: ca?.ForceRotate ?? 0n,
    }),
    encryptionConfig: create(EncryptionConfigSchema, {
      autoLockManagers: body.EncryptionConfig?.AutoLockManagers ?? false,
    }),
  });
}

/**
 * Parses the protocol of an external authority, whose name can be in any case.
 * @throws {EngineError} in Docker's words.
 */
function parseCaProtocol(name: string): ExternalCA_CAProtocol {
  if (name.toUpperCase() !== "CFSSL") throw invalid(`invalid protocol: ${JSON.stringify(name)}`);
  return ExternalCA_CAProtocol.CFSSL;
}
