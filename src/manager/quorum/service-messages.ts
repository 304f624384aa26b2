import * as z from "zod";
import type {
  KeyRotationReport,
  KeyTags,
  LogSelector,
  NodeTraffic,
  RebalanceMove,
  RebalanceReport,
  ServiceLogLine,
  ServiceLogOptions,
  TrafficFlow,
  TrafficRow,
  VersionReport,
} from "../../swarm/swarm.ts";
import { bytesField, countField, messageOf, orUndefined, portField, textMap } from "../../wire/json/fields.ts";

const texts = z.array(z.string()).default([]);

const keyTags = messageOf<KeyTags>({ previous: z.number(), sending: z.number(), next: z.number() });

export const keyRotationMessage = messageOf<KeyRotationReport>({
  gossip: keyTags,
  encryption: keyTags,
  told: texts,
  away: texts,
});

const rebalanceMove = messageOf<RebalanceMove>({
  service: z.string(),
  slot: countField.default(0),
  from: z.string().default(""),
  to: z.string().default(""),
  order: z.enum(["start-first", "stop-first"]).default("stop-first"),
  why: z.string().default(""),
});

export const rebalanceMessage = messageOf<RebalanceReport>({
  moves: z.array(rebalanceMove).default([]),
  skipped: z.array(z.object({ service: z.string(), why: z.string().default("") })).default([]),
});

export const versionMessage = messageOf<VersionReport>({ version: countField, services: texts });

export const logSelectorMessage = messageOf<LogSelector>({ serviceIds: texts, taskIds: texts });

export const logOptionsMessage = messageOf<ServiceLogOptions>({
  stdout: z.boolean().default(true),
  stderr: z.boolean().default(true),
  follow: z.boolean().default(false),
  tail: orUndefined(z.number()),
  since: orUndefined(z.string()),
});

export const logLineMessage = messageOf<ServiceLogLine>({
  serviceId: z.string().default(""),
  nodeId: z.string().default(""),
  taskId: z.string().default(""),
  stream: z.enum(["stdout", "stderr"]),
  time: z.string(),
  data: bytesField,
  attributes: textMap.default({}),
});

const rate = z.number().min(0);

const connection = messageOf<TrafficFlow>({
  peer: z.string(),
  port: portField,
  isServed: z.boolean(),
  open: rate.default(0),
  ended: rate.default(0),
  silent: rate.default(0),
  received: rate.default(0),
  sent: rate.default(0),
});

const trafficRow = messageOf<TrafficRow>({
  owner: z.string(),
  network: z.string(),
  received: rate.default(0),
  sent: rate.default(0),
  talks: z.array(connection).exactOptional(),
});

export const trafficMessage = messageOf<NodeTraffic>({ nodeId: z.string(), rows: z.array(trafficRow).default([]) });
