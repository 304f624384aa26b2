import * as z from "zod";
import { withSignal } from "../base/async.ts";
import { EngineError, messageOf, toErrorCode } from "../base/errors.ts";
import { allVisible } from "../base/foreign-text.ts";
import { parseJson, type Swarm } from "../swarm/mod.ts";
import type { Node } from "../wire/gen/swarm_objects_pb.ts";
import { portField } from "../wire/json/fields.ts";

const text = z.string().max(1000);

/** Managers' requests to nodes for `weft forward` and `weft peer`. Releases must agree on them, so only add to them. */
const requestSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("forward.find"), term: text }),
  z.object({ kind: z.literal("forward.connect"), container: text, port: portField, manager: text, ticket: text }),
  z.object({ kind: z.literal("peer.offer") }),
  z.object({ kind: z.literal("peer.state"), id: text, goal: z.enum(["open", "removed"]).optional() }),
]);
export type NodeRequest = z.infer<typeof requestSchema>;

const responseSchema = z.object({
  result: z.unknown().optional(),
  error: z.object({ code: z.string(), message: text }).optional(),
});

/** Undefined for requests that are meant for another module. */
export function decodeRequest(json: string): NodeRequest | undefined {
  return requestSchema.safeParse(parseJson(json)).data;
}

/** Encodes a result or a refusal. The refusal keeps its code, which tells it from a node that cannot be reached. */
export async function encodeResponse(handling: Promise<unknown>): Promise<string> {
  try {
    return JSON.stringify({ result: await handling });
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    return JSON.stringify({ error: { code: error.code, message: error.message.slice(0, 1000) } });
  }
}

/** @throws {EngineError} the node's refusal, or `unavailable` with the reason why it has not responded. */
export async function callNode<T>(
  swarm: Pick<Swarm, "queryNode">,
  call: { readonly nodeId: string; readonly request: NodeRequest; readonly result: z.ZodType<T> },
  signal: AbortSignal,
): Promise<T> {
  const json = await withSignal(swarm.queryNode(call.nodeId, JSON.stringify(call.request)), signal).catch((cause) => {
    signal.throwIfAborted();
    throw new EngineError("unavailable", allVisible(messageOf(cause).split("\n")[0] ?? ""), { cause });
  });
  const { result, error } = allVisible(responseSchema.parse(parseJson(json)));
  if (error !== undefined) throw new EngineError(toErrorCode(error.code), error.message);
  return call.result.parse(result);
}

export function hostnameOf({ id, description }: Node): string {
  return description?.hostname ?? id;
}
