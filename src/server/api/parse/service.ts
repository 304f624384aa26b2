// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { decodeBody, text, textMap } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import {
  type EndpointSpec,
  EndpointSpec_ResolutionMode,
  EndpointSpecSchema,
  GlobalJobSchema,
  GlobalServiceSchema,
  ReplicatedJobSchema,
  ReplicatedServiceSchema,
  type ServiceSpec,
  ServiceSpecSchema,
} from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  AnnotationsSchema,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  type UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateConfigSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { duration, listOf, optional, pick, quantity, wholeNumber } from "./swarm-fields.ts";
import { attachmentBody, parseAttachments, parseTaskSpec, taskBody } from "./task-spec.ts";

const updateBody = optional(
  z.object({
    Parallelism: quantity,
    Delay: wholeNumber,
    FailureAction: text,
    Monitor: wholeNumber,
    MaxFailureRatio: z
      .number()
      .nullish()
      .transform((value) => value ?? 0),
    Order: text,
  }),
);

const endpointBody = optional(
  z.object({
    Mode: text,
    Ports: listOf(
      z.object({
        Name: text,
        Protocol: text,
        TargetPort: quantity,
        PublishedPort: quantity,
        PublishMode: text,
        HostIP: text,
      }),
    ),
  }),
);

export const serviceBody = z.object({
  Name: text,
  Labels: textMap,
  TaskTemplate: optional(taskBody),
  Mode: optional(
    z.object({
      Replicated: optional(z.object({ Replicas: optional(quantity) })),
      Global: optional(z.looseObject({})),
      ReplicatedJob: optional(z.object({ MaxConcurrent: optional(quantity), TotalCompletions: optional(quantity) })),
      GlobalJob: optional(z.looseObject({})),
    }),
  ),
  UpdateConfig: updateBody,
  RollbackConfig: updateBody,
  Networks: listOf(attachmentBody),
  EndpointSpec: endpointBody,
});

type Body = z.output<typeof serviceBody>;

/**
 * Parses the body of `POST /services/create` and `/services/{id}/update` into swarmkit's message. Pure; networks keep
 * their names. The manager makes swarmkit's own checks.
 *
 * @throws {EngineError} `invalid` in Docker's words; `unsupported` for what this version cannot run.
 */
export function parseServiceSpec(json: unknown): ServiceSpec {
  const body = decodeBody(serviceBody, json, "ServiceSpec");
  const task = parseTaskSpec(body.TaskTemplate ?? taskBody.parse({}));
  // compat: old clients put networks beside the task.
  if (task.networks.length === 0) task.networks = parseAttachments(body.Networks);
  return create(ServiceSpecSchema, {
    // The leader may be of an earlier release, which stores labels as it gets them.
    annotations: create(AnnotationsSchema, { name: body.Name, labels: { ...body.Labels } }),
    task,
    mode: parseMode(body.Mode),
    update: parseUpdate(body.UpdateConfig),
    rollback: parseUpdate(body.RollbackConfig),
    endpoint: parseEndpointSpec(body.EndpointSpec),
  });
}

function parseMode(body: Body["Mode"]): ServiceSpec["mode"] {
  const { Replicated, Global, ReplicatedJob, GlobalJob } = body ?? {};
  if ([Replicated, Global, ReplicatedJob, GlobalJob].filter((mode) => mode !== undefined).length > 1) {
    throw invalid("must specify only one service mode");
  }
  if (Global !== undefined) return { case: "global", value: create(GlobalServiceSchema) };
  if (GlobalJob !== undefined) return { case: "globalJob", value: create(GlobalJobSchema) };
  if (ReplicatedJob !== undefined) {
    // compat: with only `TotalCompletions` the tasks run one after another, and with only `MaxConcurrent` all run at
    // once.
    const maxConcurrent = ReplicatedJob.MaxConcurrent ?? 1n;
    const totalCompletions = ReplicatedJob.TotalCompletions ?? maxConcurrent;
    return { case: "replicatedJob", value: create(ReplicatedJobSchema, { maxConcurrent, totalCompletions }) };
  }
  return { case: "replicated", value: create(ReplicatedServiceSchema, { replicas: Replicated?.Replicas ?? 1n }) };
}

const failureActions = {
  "": UpdateConfig_FailureAction.PAUSE,
  pause: UpdateConfig_FailureAction.PAUSE,
  continue: UpdateConfig_FailureAction.CONTINUE,
  rollback: UpdateConfig_FailureAction.ROLLBACK,
} as const;
const orders = {
  "": UpdateConfig_UpdateOrder.STOP_FIRST,
  "stop-first": UpdateConfig_UpdateOrder.STOP_FIRST,
  "start-first": UpdateConfig_UpdateOrder.START_FIRST,
} as const;

function parseUpdate(body: z.output<typeof updateBody>): UpdateConfig | undefined {
  if (body === undefined) return undefined;
  return create(UpdateConfigSchema, {
    parallelism: body.Parallelism,
    delay: duration(body.Delay),
    failureAction: pick(failureActions, body.FailureAction, (value) => `unrecognized update failure action ${value}`),
    ...(body.Monitor === 0n ? {} : { monitor: duration(body.Monitor) }),
    maxFailureRatio: Math.fround(body.MaxFailureRatio),
    order: pick(orders, body.Order, (value) => `unrecognized update order ${value}`),
  });
}

const resolutionModes = {
  "": EndpointSpec_ResolutionMode.VIP,
  vip: EndpointSpec_ResolutionMode.VIP,
  dnsrr: EndpointSpec_ResolutionMode.DNSRR,
} as const;
const protocols = {
  "": PortConfig_Protocol.TCP,
  tcp: PortConfig_Protocol.TCP,
  udp: PortConfig_Protocol.UDP,
  sctp: PortConfig_Protocol.SCTP,
} as const;
const publishModes = {
  "": PortConfig_PublishMode.INGRESS,
  ingress: PortConfig_PublishMode.INGRESS,
  host: PortConfig_PublishMode.HOST,
} as const;

function parseEndpointSpec(body: z.output<typeof endpointBody>): EndpointSpec | undefined {
  if (body === undefined) return undefined;
  for (const { HostIP, PublishedPort } of body.Ports) refuseHostAddress(HostIP, PublishedPort);
  return create(EndpointSpecSchema, {
    mode: pick(resolutionModes, body.Mode, (value) => `invalid resolution mode: ${JSON.stringify(value)}`),
    ports: body.Ports.map((port) => ({
      name: port.Name,
      // Docker replaces an unknown word by the first one. This is refused here, because a service on another protocol
      // helps nobody.
      protocol: pick(protocols, port.Protocol, (value) => `invalid protocol: ${JSON.stringify(value)}`),
      targetPort: parsePort(port.TargetPort),
      publishedPort: parsePort(port.PublishedPort),
      publishMode: pick(publishModes, port.PublishMode, (value) => `invalid publish mode: ${JSON.stringify(value)}`),
    })),
  });
}

/**
 * Refuses an address of the host, because Docker's services have no field for it. Publishing the port at every address
 * instead would open too much.
 */
function refuseHostAddress(address: string, port: bigint): void {
  if (address === "") return;
  throw invalid(
    `cannot publish port ${port} only at ${address}: a service's port has no such field; use the label weft.publish-on`,
  );
}

function parsePort(port: bigint): number {
  if (port > 65_535n) throw invalid(`invalid port number ${port}: must be at most 65535`);
  return Number(port);
}
