// Translates between calls to nodes and the JSON queries that releases up to 0.2.0 have instead. A query has a `kind`
// and the fields of today's request, and its response has those of today's response. So a field that is renamed keeps its
// old name as its `json_name`, and is listed in `renamedFields`.

import { type DescField, type DescMethod, fromJson, isMessage, type JsonValue, type Message } from "@bufbuild/protobuf";
import * as z from "zod";
import { EngineError, messageOf, toErrorCode } from "../../../lib/base/errors.ts";
import * as doctor from "../../../lib/wire/gen/node_doctor_pb.ts";
import { EdgeCalls, PeerStateSchema } from "../../../lib/wire/gen/node_edge_pb.ts";
import { FlowCalls } from "../../../lib/wire/gen/node_flows_pb.ts";
import { PolicyCalls } from "../../../lib/wire/gen/node_policy_pb.ts";
import { HostTunnels_PeerSchema, HostTunnelsSchema, TunnelCalls } from "../../../lib/wire/gen/node_tunnels_pb.ts";
import { type Channel, defaultTimeoutMs, onlyResponse, unsupportedCall } from "./channel.ts";
import { errorText } from "./grpc.ts";

const kinds = new Map<DescMethod, string>([
  [doctor.DoctorCalls.method.describe, "look"],
  [doctor.DoctorCalls.method.listen, "listen"],
  [doctor.DoctorCalls.method.listenOnHost, "open"],
  [doctor.DoctorCalls.method.stopListening, "heard"],
  [doctor.DoctorCalls.method.probe, "reach"],
  [doctor.DoctorCalls.method.probeHost, "try"],
  [EdgeCalls.method.findContainer, "forward.find"],
  [EdgeCalls.method.connectBack, "forward.connect"],
  [EdgeCalls.method.offerGateway, "peer.offer"],
  [EdgeCalls.method.getPeerState, "peer.state"],
  [FlowCalls.method.queryFlows, "flows.query"],
  [FlowCalls.method.readFeed, "flows.follow"],
  [PolicyCalls.method.waitForRules, "policy.wait"],
  [PolicyCalls.method.findParticipant, "policy.find"],
  [TunnelCalls.method.getTunnels, "underlay"],
]);

/** These are null when they are not set. Other fields are left out then. */
const nullFields: readonly DescField[] = [
  doctor.HostDescriptionSchema.field.container,
  doctor.HostDescriptionSchema.field.dataPath,
  doctor.DescribedContainer_EndpointSchema.field.service,
  doctor.DescribedContainer_ServiceSchema.field.virtualIp,
  doctor.ListenRequestSchema.field.peer,
  doctor.ProbeRequestSchema.field.peer,
  doctor.ProbeResultSchema.field.way,
  doctor.ProbeResultSchema.field.sealFault,
  doctor.ProbeResultSchema.field.frames,
  doctor.ProbeResult_PathSchema.field.mac,
  doctor.ProbeResult_PathSchema.field.host,
  doctor.ReceivedProbesSchema.field.frames,
  PeerStateSchema.field.lastContactMs,
  HostTunnelsSchema.field.runsIn,
  HostTunnels_PeerSchema.field.latencyMs,
  HostTunnels_PeerSchema.field.mtuBytes,
  HostTunnels_PeerSchema.field.lastContactMs,
];

const renamedFields: readonly DescField[] = [doctor.DescribedContainer_EndpointSchema.field.gossipDigests];

/** These responses are the value of their only field, or null. */
const bareResponses = new Map<DescMethod, string>([
  [PolicyCalls.method.findParticipant, "participant"],
  [TunnelCalls.method.getTunnels, "tunnels"],
]);

/** The responses of `EdgeCalls` have an envelope, in which errors keep their code. */
const edgeEnvelope = z.object({
  result: z.unknown().default({}),
  error: z.object({ code: z.string(), message: z.string() }).optional(),
});

/** `resolved` is null if the resolver has not answered, and missing if it was not asked. */
const legacyProbeResult = z.looseObject({ resolved: z.unknown().optional() }).transform(({ resolved, ...rest }) => ({
  ...rest,
  lookup: resolved === undefined ? null : { isAnswered: resolved !== null, addresses: resolved },
}));

export function hasLegacyForm(method: DescMethod): boolean {
  return kinds.has(method);
}

/** Sends a query to a node, and returns its response. */
export type SendQuery = (text: string, timeoutMs: number | undefined, signal: AbortSignal) => Promise<string>;

/** Makes calls as queries. */
export function queryChannel(send: SendQuery): Channel {
  return async function* ({ method, input, timeoutMs }, signal) {
    const kind = kinds.get(method);
    if (kind === undefined) throw unsupportedCall();
    yield decodeResponse(method, await send(JSON.stringify({ kind, ...input }, legacyJson), timeoutMs, signal));
  };
}

/** Responds to a query by making its call. */
export async function respondToQuery(text: string, channel: Channel, signal: AbortSignal): Promise<string> {
  const query = z.looseObject({ kind: z.string() }).parse(JSON.parse(text));
  const [method] = [...kinds].find(([, kind]) => kind === query.kind) ?? [];
  if (method === undefined) throw unsupportedCall();
  try {
    const response = await onlyResponse(
      channel({ method, input: toMessage(method.input, query), timeoutMs: defaultTimeoutMs }, signal),
    );
    return JSON.stringify(legacyResponse(method, response), legacyJson);
  } catch (error) {
    if (method.parent !== EdgeCalls || !(error instanceof EngineError)) throw error;
    return JSON.stringify({ error: { code: error.code, message: error.message.slice(0, 1000) } });
  }
}

function legacyResponse(method: DescMethod, response: Message): unknown {
  if (method.parent === EdgeCalls) return { result: response };
  const bare = bareResponses.get(method);
  if (bare !== undefined) return Reflect.get(response, bare) ?? null;
  if (!isMessage(response, doctor.ProbeResultSchema)) return response;
  const { lookup, ...rest } = response;
  return { ...rest, resolved: lookup && (lookup.isAnswered ? lookup.addresses : null) };
}

function decodeResponse(method: DescMethod, text: string): Message {
  try {
    const json: unknown = JSON.parse(text);
    if (method.parent === EdgeCalls) {
      const { result, error } = edgeEnvelope.parse(json);
      if (error !== undefined) throw new EngineError(toErrorCode(error.code), errorText(error.message));
      return toMessage(method.output, result);
    }
    if (method === doctor.DoctorCalls.method.probe) return toMessage(method.output, legacyProbeResult.parse(json));
    const bare = bareResponses.get(method);
    return toMessage(method.output, bare === undefined ? json : { [bare]: json });
  } catch (error) {
    if (error instanceof EngineError) throw error;
    throw new EngineError("internal", `its response cannot be read: ${errorText(messageOf(error))}`);
  }
}

function toMessage(schema: DescMethod["input"], parsed: unknown): Message {
  return fromJson(schema, parsed as JsonValue, { ignoreUnknownFields: true });
}

/** A replacer for `JSON.stringify`. These messages have only strings, numbers, booleans and lists. */
function legacyJson(key: string, value: unknown): unknown {
  // Flows are cut to the size of a message without this field.
  if (key === "aliases" && Array.isArray(value) && value.length === 0) return undefined;
  if (!isMessage(value)) return value;
  const { $typeName, $unknown: _unknown, ...fields } = value;
  const nulls = nullFields.filter(({ parent }) => parent.typeName === $typeName);
  const renamed = renamedFields.filter(({ parent }) => parent.typeName === $typeName);
  const oldName = (name: string) => renamed.find(({ localName }) => localName === name)?.jsonName ?? name;
  return Object.fromEntries([
    ...nulls.map(({ localName }) => [localName, null]),
    ...Object.entries(fields).map(([name, field]) => [oldName(name), field]),
  ]);
}
