import type { Labels } from "../labels/policy.ts";
import type { Participant } from "./host-policy.ts";
import { serviceWorkload } from "./identity.ts";

export const from = (text: string) => ({ "weft.allow.from": text });
export const to = (text: string) => ({ "weft.allow.to": text });
export const clients = (text: string) => ({ "weft.allow.clients": text });
export const audit = { "weft.policy": "audit" };

/** The service `db`, on one network for each further set of labels. The networks are n0, n1 and so on. */
export function db(labels: Labels, ...networks: readonly Labels[]): Participant {
  return {
    ...serviceWorkload("1", "db", labels),
    networks: networks.map((labels, index) => ({ id: `n${index}`, name: `n${index}`, labels })),
  };
}
