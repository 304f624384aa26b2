import * as z from "zod";
import { programField } from "./floating-address.ts";
import type { ResourceKind } from "./kind.ts";

/** The program that the leader gives the public addresses of the HTTP proxies. The resource is named like their service. */
export const addressProgramKind: ResourceKind<{ readonly program: string }> = {
  name: "address-program",
  noun: "address program",
  schema: z.object({ program: programField }),
};
