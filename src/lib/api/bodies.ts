import * as z from "zod";
import { invalid } from "../base/errors.ts";
import type { Call } from "./call.ts";

export const port = z.int().min(1).max(65535);

export const nameBody = z.object({ name: z.string().describe("The name of the object that the route acts on.") });

/** @param subject what the request is for, as its error says. */
export async function parseBody<T>(call: Call, body: z.ZodType<T>, subject: string): Promise<T> {
  const parsed = body.safeParse(await call.json());
  if (!parsed.success) throw invalid(`invalid request for ${subject}: ${z.prettifyError(parsed.error)}`);
  return parsed.data;
}
