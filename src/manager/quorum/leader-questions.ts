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
  readonly asked: readonly z.ZodType[];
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
const questions = {
  "swarm.update": { asked: [protobufField(ClusterSpecSchema), version, rotation], told: nothing },
  "swarm.unlockKey": { asked: [], told: orUndefined(secretText) },
  "swarm.rotateNetworkKeys": { asked: [], told: keyRotationMessage },
  "swarm.updateNode": { asked: [id, version, protobufField(NodeSpecSchema)], told: nothing },
  "swarm.removeNode": { asked: [id, z.boolean()], told: nothing },
  "swarm.release": { asked: [id], told: nothing },
  "swarm.askNode": { asked: [id, z.string()], told: z.string() },
  "swarm.enableUnderlay": { asked: [underlayRequestMessage], told: nothing },
  "swarm.disableUnderlay": { asked: [], told: nothing },
  "networks.create": { asked: [networkSpecMessage], told: networkMessage },
  "networks.remove": { asked: [id], told: nothing },
  "services.createService": { asked: [serviceSpec], told: service },
  "services.updateService": { asked: [id, version, serviceSpec, updating], told: service },
  "services.removeService": { asked: [id], told: nothing },
  "services.rebalance": { asked: [z.array(z.string()), z.boolean()], told: rebalanceMessage },
  "services.createSecret": { asked: [protobufField(SecretSpecSchema)], told: protobufField(SecretSchema) },
  "services.updateSecret": { asked: [id, version, protobufField(SecretSpecSchema)], told: nothing },
  "services.removeSecret": { asked: [id], told: nothing },
  "services.createConfig": { asked: [protobufField(ConfigSpecSchema)], told: protobufField(ConfigSchema) },
  "services.updateConfig": { asked: [id, version, protobufField(ConfigSpecSchema)], told: nothing },
  "services.removeConfig": { asked: [id], told: nothing },
  "services.putVersion": { asked: [z.enum(["secret", "config"]), z.string(), secretBytes], told: versionMessage },
  "services.saveRegistry": { asked: [z.string(), secretText], told: nothing },
  "services.removeRegistry": { asked: [z.string()], told: nothing },
  "services.serviceLogs": { asked: [logSelectorMessage, logOptionsMessage], told: logLineMessage },
  "services.traffic": { asked: [], told: trafficMessage },
} as const satisfies Readonly<Record<string, Question>>;

export type QuestionName = keyof typeof questions;
type Values<Schemas extends readonly z.ZodType[]> = { readonly [I in keyof Schemas]: z.output<Schemas[I]> };
export type Asked<K extends QuestionName> = Values<(typeof questions)[K]["asked"]>;
export type Told<K extends QuestionName> = z.output<(typeof questions)[K]["told"]>;

export function isQuestion(name: string): name is QuestionName {
  return Object.hasOwn(questions, name);
}

export function encodeAsked<K extends QuestionName>(name: K, values: Asked<K>): string {
  const schemas: readonly z.ZodType[] = questions[name].asked;
  return encodeValue(schemas.map((schema, at) => z.encode(schema, (values as readonly unknown[])[at])));
}

/** @throws {EngineError} if a manager of another release asks for something that this one does not know. */
export function decodeAsked<K extends QuestionName>(name: K, text: string): Asked<K> {
  const schemas: readonly z.ZodType[] = questions[name].asked;
  return understood(`the question ${name}`, () => {
    const values = z.array(z.unknown()).parse(decodeValue(text));
    return schemas.map((schema, at) => schema.parse(values[at])) as unknown as Asked<K>;
  });
}

export function encodeTold<K extends QuestionName>(name: K, value: Told<K>): string {
  return encodeValue(z.encode(questions[name].told as z.ZodType, value));
}

/** @throws {EngineError} if the leader, which may run another release, says something that this one does not know. */
export function decodeTold<K extends QuestionName>(name: K, text: string): Told<K> {
  const schema: z.ZodType = questions[name].told;
  return understood(`the leader's answer to ${name}`, () => schema.parse(decodeValue(text)) as Told<K>);
}

function understood<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const why = error instanceof z.ZodError ? z.prettifyError(error) : String(error);
    const text = `cannot understand ${what}: ${why}. Do all managers run the same release of Weft?`;
    throw new EngineError("unsupported", text, { cause: error });
  }
}
