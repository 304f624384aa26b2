// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import * as z from "zod";
import { anything, text, textMap, texts } from "../../../lib/api/go-json.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import { type TaskSpec, TaskSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  DiscreteGenericResourceSchema,
  type GenericResource,
  GenericResourceSchema,
  NamedGenericResourceSchema,
  type NetworkAttachmentConfig,
  NetworkAttachmentConfigSchema,
  type Placement,
  PlacementSchema,
  type ResourceRequirements,
  ResourceRequirementsSchema,
  type RestartPolicy,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { duration, listOf, optional, pick, quantity, wholeNumber } from "./swarm-fields.ts";
import { containerBody, parseTaskContainer } from "./task-container.ts";

/** A network of a service's tasks. */
export const attachmentBody = z.object({ Target: text, Aliases: texts, DriverOpts: textMap });

const limitsBody = z.object({ NanoCPUs: wholeNumber, MemoryBytes: wholeNumber, Pids: wholeNumber });
const reservationsBody = z.object({
  NanoCPUs: wholeNumber,
  MemoryBytes: wholeNumber,
  GenericResources: listOf(
    z.object({
      NamedResourceSpec: optional(z.object({ Kind: text, Value: text })),
      DiscreteResourceSpec: optional(z.object({ Kind: text, Value: wholeNumber })),
    }),
  ),
});
const resourcesBody = z.object({
  Limits: optional(limitsBody),
  Reservations: optional(reservationsBody),
  SwapBytes: optional(wholeNumber),
  MemorySwappiness: optional(wholeNumber),
});
const restartBody = z.object({
  Condition: text,
  Delay: optional(wholeNumber),
  MaxAttempts: optional(quantity),
  Window: optional(wholeNumber),
});
const placementBody = z.object({
  Constraints: texts,
  Preferences: listOf(z.object({ Spread: optional(z.object({ SpreadDescriptor: text })) })),
  MaxReplicas: quantity,
  Platforms: listOf(z.object({ Architecture: text, OS: text })),
});

export const taskBody = z.object({
  ContainerSpec: optional(containerBody),
  PluginSpec: anything,
  NetworkAttachmentSpec: anything,
  Resources: optional(resourcesBody),
  RestartPolicy: optional(restartBody),
  Placement: optional(placementBody),
  Networks: listOf(attachmentBody),
  LogDriver: optional(z.object({ Name: text, Options: textMap })),
  ForceUpdate: quantity,
  Runtime: text,
});

/** @throws {EngineError} in Docker's words. */
export function parseTaskSpec(body: z.output<typeof taskBody>): TaskSpec {
  if (body.Runtime === "plugin") {
    throw new EngineError("unsupported", "services of plugins are not supported by this version of weftd");
  }
  // compat: the engine itself creates network attachments, for containers that join a swarm network.
  if (body.Runtime !== "" && body.Runtime !== "container") throw invalid("unsupported runtime");
  const container = body.ContainerSpec;
  if (container === undefined) throw invalid("mismatched Runtime and *Spec fields");
  const pids = body.Resources?.Limits?.Pids ?? 0n;
  return create(TaskSpecSchema, {
    runtime: { case: "container", value: { ...parseTaskContainer(container), pidsLimit: pids } },
    resources: parseRequirements(body.Resources),
    restart: parseRestart(body.RestartPolicy),
    placement: parsePlacement(body.Placement),
    logDriver: body.LogDriver === undefined ? undefined : driver(body.LogDriver),
    networks: parseAttachments(body.Networks),
    forceUpdate: body.ForceUpdate,
  } as MessageInitShape<typeof TaskSpecSchema>);
}

export function parseAttachments(bodies: readonly z.output<typeof attachmentBody>[]): NetworkAttachmentConfig[] {
  return bodies.map((body) =>
    create(NetworkAttachmentConfigSchema, {
      target: body.Target,
      aliases: [...body.Aliases],
      driverAttachmentOpts: { ...body.DriverOpts },
    }),
  );
}

function driver(body: { readonly Name: string; readonly Options: Readonly<Record<string, string>> }) {
  return { name: body.Name, options: { ...body.Options } };
}

function parseRequirements(body: z.output<typeof resourcesBody> | undefined): ResourceRequirements | undefined {
  if (body === undefined) return undefined;
  const { Limits: limits, Reservations: reservations } = body;
  return create(ResourceRequirementsSchema, {
    ...(limits === undefined ? {} : { limits: { nanoCpus: limits.NanoCPUs, memoryBytes: limits.MemoryBytes } }),
    ...(reservations === undefined
      ? {}
      : {
          reservations: {
            nanoCpus: reservations.NanoCPUs,
            memoryBytes: reservations.MemoryBytes,
            generic: reservations.GenericResources.flatMap(parseGeneric),
          },
        }),
    ...(body.SwapBytes === undefined ? {} : { swapBytes: body.SwapBytes }),
    ...(body.MemorySwappiness === undefined ? {} : { memorySwappiness: body.MemorySwappiness }),
  });
}

type GenericBody = z.output<typeof reservationsBody>["GenericResources"][number];

function parseGeneric(body: GenericBody): readonly GenericResource[] {
  const { NamedResourceSpec: named, DiscreteResourceSpec: discrete } = body;
  if (discrete !== undefined) {
    const value = create(DiscreteGenericResourceSchema, { kind: discrete.Kind, value: discrete.Value });
    return [create(GenericResourceSchema, { resource: { case: "discreteResourceSpec", value } })];
  }
  if (named === undefined) return [];
  const value = create(NamedGenericResourceSchema, { kind: named.Kind, value: named.Value });
  return [create(GenericResourceSchema, { resource: { case: "namedResourceSpec", value } })];
}

const conditions = {
  "": RestartPolicy_RestartCondition.ANY,
  any: RestartPolicy_RestartCondition.ANY,
  none: RestartPolicy_RestartCondition.NONE,
  "on-failure": RestartPolicy_RestartCondition.ON_FAILURE,
} as const;

function parseRestart(body: z.output<typeof restartBody> | undefined): RestartPolicy | undefined {
  if (body === undefined) return undefined;
  return create(RestartPolicySchema, {
    condition: pick(conditions, body.Condition, (value) => `invalid RestartCondition: ${JSON.stringify(value)}`),
    ...(body.Delay === undefined ? {} : { delay: duration(body.Delay) }),
    maxAttempts: body.MaxAttempts ?? 0n,
    ...(body.Window === undefined ? {} : { window: duration(body.Window) }),
  });
}

function parsePlacement(body: z.output<typeof placementBody> | undefined): Placement | undefined {
  if (body === undefined) return undefined;
  return create(PlacementSchema, {
    constraints: [...body.Constraints],
    preferences: body.Preferences.flatMap(({ Spread }) =>
      Spread === undefined
        ? []
        : [{ Preference: { case: "spread" as const, value: { spreadDescriptor: Spread.SpreadDescriptor } } }],
    ),
    maxReplicas: body.MaxReplicas,
    platforms: body.Platforms.map(({ Architecture, OS }) => ({ architecture: Architecture, os: OS })),
  });
}
