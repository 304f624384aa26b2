// A manager's queries to nodes about network policy. Requests and responses are JSON.

import * as z from "zod";
import { parseIp } from "../base/ip.ts";
import { fullServiceName, type HostPolicy, type Participant, workloadSchema } from "../network/mod.ts";
import { textMap } from "../wire/json/fields.ts";

const requestSchema = z.discriminatedUnion("kind", [
  /** The response comes when the rules with this digest, and those of these networks, are in the kernel. */
  z.object({ kind: z.literal("policy.wait"), digest: z.string(), networks: z.record(z.string(), textMap).default({}) }),
  z.object({ kind: z.literal("policy.find"), term: z.string() }),
]);
export type PolicyRequest = z.infer<typeof requestSchema>;

export const foundSchema: z.ZodType<Participant | null> = workloadSchema
  .extend({
    networks: z.array(
      z.object({
        id: z.string(),
        name: z.string(),
        labels: z.record(z.string(), z.string()),
        addresses: z.array(z.string().transform(parseIp)),
      }),
    ),
  })
  .nullable();

/** A running container by its name, its id, or the name of its compose service as `PROJECT_SERVICE`. */
export function findContainer(policy: Pick<HostPolicy, "containers">, term: string): Participant | undefined {
  const all = policy.containers();
  return (
    all.find(({ containerName }) => containerName === term) ??
    all.find(({ containerId }) => term.length >= 12 && containerId.startsWith(term)) ??
    all.find(({ identity }) => fullServiceName(identity) === term)
  );
}

/** Undefined if the request is not about policy. */
export async function handlePolicyQuery(
  policy: () => HostPolicy,
  text: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const request = requestSchema.safeParse(JSON.parse(text)).data;
  if (request === undefined) return undefined;
  if (request.kind === "policy.find") return JSON.stringify(findContainer(policy(), request.term) ?? null);
  await policy().settleNetworks(request.networks, signal);
  await policy().inForce(request.digest, signal);
  return "{}";
}
