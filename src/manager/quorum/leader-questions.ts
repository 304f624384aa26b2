import * as z from "zod";
import { EngineError } from "../../base/errors.ts";
import { ConfigSchema, SecretSchema, ServiceSchema } from "../../wire/gen/swarm_objects_pb.ts";
import {
  ClusterSpecSchema,
  ConfigSpecSchema,
  NodeSpecSchema,
  SecretSpecSchema,
  ServiceSpecSchema,
} from "../../wire/gen/swarm_specs_pb.ts";
import { orUndefined, portField, protobufField, secretBytes, secretText } from "../../wire/json/fields.ts";
import { networkMessage, networkSpecMessage } from "./network-messages.ts";
import {
  keyRotationMessage,
  logLineMessage,
  logOptionsMessage,
  logSelectorMessage,
  rebalanceMessage,
  trafficMessage,
  versionMessage,
} from "./service-messages.ts";
import { decodeValue, encodeValue } from "./value-codec.ts";

interface Question {
  readonly requested: readonly z.ZodType[];
  readonly told: z.ZodType;
}

const id = z.string();
const version = z.bigint();
const nothing = z.void();
const service = protobufField(ServiceSchema);
const serviceSpec = protobufField(ServiceSpecSchema);
const rotation = z.object({
  worker: z.boolean().default(false),
  manager: z.boolean().default(false),
  unlockKey: z.boolean().default(false),
});
const underlayRequestMessage = z.object({
  subnet: z.string().optional(),
  port: portField.optional(),
  fallbackPort: portField.optional(),
  allowsPartial: z.boolean().optional(),
});
const updating = z.object({
  rollback: z.enum(["", "previous"]).default(""),
  registryAuthFrom: z.enum(["spec", "previous-spec"]).default("spec"),
});

/**
 * Everything that managers ask the one that leads: the arguments and the result, or each of many results. Managers of
 * earlier releases ask and answer the same questions. So a name stays, and new arguments come last and are optional.
 */
const queries = {
  "swarm.update": { requested: [protobufField(ClusterSpecSchema), version, rotation], told: nothing },
  "swarm.unlockKey": { requested: [], told: orUndefined(secretText) },
  "swarm.rotateNetworkKeys": { requested: [], told: keyRotationMessage },
  "swarm.updateNode": { requested: [id, version, protobufField(NodeSpecSchema)], told: nothing },
  "swarm.removeNode": { requested: [id, z.boolean()], told: nothing },
  "swarm.release": { requested: [id], told: nothing },
  "swarm.askNode": { requested: [id, z.string()], told: z.string() },
  "swarm.enableUnderlay": { requested: [underlayRequestMessage], told: nothing },
  "swarm.disableUnderlay": { requested: [], told: nothing },
  "networks.create": { requested: [networkSpecMessage], told: networkMessage },
  "networks.remove": { requested: [id], told: nothing },
  "services.createService": { requested: [serviceSpec], told: service },
  "services.updateService": { requested: [id, version, serviceSpec, updating], told: service },
  "services.removeService": { requested: [id], told: nothing },
  "services.rebalance": { requested: [z.array(z.string()), z.boolean()], told: rebalanceMessage },
  "services.createSecret": { requested: [protobufField(SecretSpecSchema)], told: protobufField(SecretSchema) },
  "services.updateSecret": { requested: [id, version, protobufField(SecretSpecSchema)], told: nothing },
  "services.removeSecret": { requested: [id], told: nothing },
  "services.createConfig": { requested: [protobufField(ConfigSpecSchema)], told: protobufField(ConfigSchema) },
  "services.updateConfig": { requested: [id, version, protobufField(ConfigSpecSchema)], told: nothing },
  "services.removeConfig": { requested: [id], told: nothing },
  "services.putVersion": { requested: [z.enum(["secret", "config"]), z.string(), secretBytes], told: versionMessage },
  "services.saveRegistry": { requested: [z.string(), secretText], told: nothing },
  "services.removeRegistry": { requested: [z.string()], told: nothing },
  "services.putResource": { requested: [z.string(), z.string(), z.string()], told: z.string() },
  "services.removeResource": { requested: [z.string(), z.string()], told: nothing },
  "services.serviceLogs": { requested: [logSelectorMessage, logOptionsMessage], told: logLineMessage },
  "services.traffic": { requested: [], told: trafficMessage },
} as const satisfies Readonly<Record<string, Question>>;

export type QuestionName = keyof typeof queries;
type Values<Schemas extends readonly z.ZodType[]> = { readonly [I in keyof Schemas]: z.output<Schemas[I]> };
export type Asked<K extends QuestionName> = Values<(typeof queries)[K]["requested"]>;
export type Told<K extends QuestionName> = z.output<(typeof queries)[K]["told"]>;

export function isQuestion(name: string): name is QuestionName {
  return Object.hasOwn(queries, name);
}

export function encodeAsked<K extends QuestionName>(name: K, values: Asked<K>): string {
  const schemas: readonly z.ZodType[] = queries[name].requested;
  return encodeValue(schemas.map((schema, at) => z.encode(schema, (values as readonly unknown[])[at])));
}

/** @throws {EngineError} if a manager of another release asks for something that this one does not know. */
export function decodeAsked<K extends QuestionName>(name: K, text: string): Asked<K> {
  const schemas: readonly z.ZodType[] = queries[name].requested;
  return understood(`the question ${name}`, () => {
    const values = z.array(z.unknown()).parse(decodeValue(text));
    return schemas.map((schema, at) => schema.parse(values[at])) as unknown as Asked<K>;
  });
}

export function encodeTold<K extends QuestionName>(name: K, value: Told<K>): string {
  return encodeValue(z.encode(queries[name].told as z.ZodType, value));
}

/** @throws {EngineError} if the leader, which may run another release, says something that this one does not know. */
export function decodeTold<K extends QuestionName>(name: K, text: string): Told<K> {
  const schema: z.ZodType = queries[name].told;
  return understood(`the leader's answer to ${name}`, () => schema.parse(decodeValue(text)) as Told<K>);
}

function understood<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const reason = error instanceof z.ZodError ? z.prettifyError(error) : String(error);
    const text = `cannot understand ${what}: ${reason}. Do all managers run the same release of Weft?`;
    throw new EngineError("unsupported", text, { cause: error });
  }
}
