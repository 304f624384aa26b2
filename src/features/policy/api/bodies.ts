import * as z from "zod";
import { nameBody } from "../../../lib/api/bodies.ts";

export const policyModeBody = nameBody.extend({
  isNetwork: z.boolean().describe("Whether `name` is a network, all of whose services are changed."),
  mode: z.string().describe("`audit` or `enforce`."),
});
export const networkLabelsBody = nameBody.extend({
  add: z.record(z.string(), z.string()).default({}).describe("The labels to set."),
  remove: z.array(z.string()).default([]).describe("The names of the labels to remove."),
});
