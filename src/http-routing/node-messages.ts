import * as z from "zod";
import type { Secret } from "../wire/gen/swarm_objects_pb.ts";
import { countField, messageOf, portField } from "../wire/json/fields.ts";
import { isSafeToken } from "./haproxy/tokens.ts";
import { secretsOf } from "./labels/certificate.ts";
import type { Entry, EntryOptions, Redirect, RoutedService } from "./model.ts";

/** The label of secrets whose certificate and key are for every proxy. */
export const certificateLabel = "weft.http.cert";

const yes = z.literal(true).exactOptional();

const entryOptions = messageOf<EntryOptions>({
  stripsPath: yes,
  hidesHost: yes,
  sticky: z
    .discriminatedUnion("kind", [
      z.object({ kind: z.literal("cookie") }),
      z.object({ kind: z.literal("application-cookie"), name: z.string() }),
      z.object({ kind: z.literal("header"), name: z.string() }),
      z.object({ kind: z.literal("address") }),
    ])
    .exactOptional(),
  hasNoTls: yes,
  isPlain: yes,
  isByVirtualIp: yes,
  passesTls: yes,
  protocol: z.enum(["h2c", "https"]).exactOptional(),
  outage: z.object({ failures: countField, withinMs: countField }).exactOptional(),
});

const entry = messageOf<Entry>({
  hosts: z.array(z.string()),
  path: z.string(),
  isPartial: yes,
  network: z.string(),
  port: portField,
  options: entryOptions.default({}),
  certificate: z.string().exactOptional(),
  needsTls: yes,
  clients: z.array(z.string()).exactOptional(),
});

const redirect = messageOf<Redirect>({
  host: z.string(),
  path: z.string(),
  to: z.string(),
  status: z.union([z.literal(301), z.literal(302)]),
  hasNoTls: yes,
});

/**
 * The message by which managers describe a service to the nodes of proxies. Nodes and managers may run different
 * releases.
 */
const serviceMessage = messageOf<RoutedService & { readonly limitedEntries?: readonly Entry[] }>({
  id: z.string(),
  name: z.string(),
  createdMs: z.number().default(0),
  entries: z.array(entry).default([]),
  // Earlier releases would serve these to all clients, so they are in a field that those do not know.
  limitedEntries: z.array(entry).exactOptional(),
  redirects: z.array(redirect).exactOptional(),
  cluster: z.string().exactOptional(),
  isTraefik: yes,
  drainMs: countField.exactOptional(),
});

export function encodeService(service: RoutedService): Uint8Array {
  // A node refuses what is out of bounds and logs it. An error here would end its session with the manager.
  const { open: entries = [], limited } = Object.groupBy(service.entries, ({ clients }) =>
    clients === undefined ? "open" : "limited",
  );
  const message = { ...service, entries, ...(limited !== undefined && { limitedEntries: limited }) };
  const { data = message } = z.safeEncode(serviceMessage, message);
  return new TextEncoder().encode(JSON.stringify(data));
}

/** @throws if the service has a value that is out of bounds, or a text that HAProxy would misread. */
export function decodeService(data: Uint8Array): RoutedService {
  const odd: string[] = [];
  const parsed: unknown = JSON.parse(new TextDecoder().decode(data), (_key, value: unknown) => {
    if (typeof value === "string" && value !== "" && !isSafeToken(value)) odd.push(value);
    return value;
  });
  const service = serviceMessage.safeParse(parsed);
  if (!service.success) throw new Error(`cannot use the manager's data about it: ${z.prettifyError(service.error)}`);
  const { limitedEntries = [], ...rest } = service.data;
  if (odd[0] === undefined) return { ...rest, entries: [...rest.entries, ...limitedEntries] };
  throw new Error(`HAProxy would misread ${JSON.stringify(odd[0])} of the service ${service.data.name}`);
}

export function isCertificate({ spec }: Secret): boolean {
  return spec?.annotations?.labels[certificateLabel] !== undefined;
}

/**
 * The certificates that a service names for itself: the id of one secret, or the joined ids of two that belong
 * together.
 */
export function certificatesOf({ entries }: RoutedService): readonly string[] {
  return [...new Set(entries.flatMap(({ certificate }) => certificate ?? []))];
}

const newLine = Uint8Array.of(0x0a);

/**
 * A certificate with its key, as it is sent to nodes.
 * @param secretOf finds a secret by its id; undefined is returned if one is gone.
 */
export function encodeCertificate(id: string, secretOf: (id: string) => Secret | undefined): Uint8Array | undefined {
  const data: Uint8Array[] = [];
  for (const part of secretsOf(id)) {
    const secret = secretOf(part);
    if (secret === undefined) return undefined;
    data.push(secret.spec?.data ?? new Uint8Array(), newLine);
  }
  return Buffer.concat(data);
}
