import * as z from "zod";

export const port = z.int().min(1).max(65535);

export const nameBody = z.object({ name: z.string().describe("The name of the object that the route acts on.") });
