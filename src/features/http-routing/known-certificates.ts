import { messageOf } from "../../lib/base/errors.ts";
import type { Secret } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { asServed, type ProxyCertificate, readCertificate } from "./certificates.ts";
import { secretsOf } from "./labels/certificate.ts";
import type { RoutedService } from "./model.ts";
import { isCertificate } from "./node-messages.ts";
import { parseCertificateLabels } from "./orders/account.ts";
import { routeTable } from "./table.ts";

/** A certificate without its key, as users may see it. */
export type KnownCertificate = Omit<ProxyCertificate, "pem"> & { readonly isOrdered: boolean };

export interface UnusableCertificate {
  /** The names of one secret, or of one with the certificate and one with the key. */
  readonly secrets: readonly string[];
  readonly reason: string;
}

interface SecretReader {
  secrets(): Promise<readonly Secret[]>;
  secretData(id: string): Promise<{ reveal(): Uint8Array }>;
}

/** A certificate, or why it cannot be read. */
type Parsed = Omit<ProxyCertificate, "pem"> | string;

const withoutNames = "it has no DNS name among its subject alternative names, which browsers require";

/** By manager, and by the ids of certificates. A secret's data never changes, and parsing it takes milliseconds. */
const cache = new WeakMap<SecretReader, Map<string, Parsed>>();

/**
 * The certificates for all services, and those that single services name, in the order of `asServed`.
 * Only for managers.
 * @param refusals why proxies do not serve some certificates, by their ids.
 */
export async function readKnownCertificates(
  control: SecretReader,
  services: readonly RoutedService[],
  refusals: ReadonlyMap<string, string> = new Map(),
): Promise<{ readonly known: readonly KnownCertificate[]; readonly unusable: readonly UnusableCertificate[] }> {
  const { named } = routeTable(services);
  const secrets = new Map((await control.secrets()).map((secret) => [secret.id, secret]));
  const labelled = [...secrets.values()].filter(isCertificate).map(({ id }) => id);
  const read = cache.getOrInsertComputed(control, () => new Map<string, Parsed>());
  for (const id of read.keys()) if (!secretsOf(id).every((part) => secrets.has(part))) read.delete(id);
  // The two secrets of one certificate may have the label too, so that a service may use them.
  const halves = new Set([...named.keys()].flatMap(secretsOf)).difference(named);
  const nameOf = (id: string) => secrets.get(id)?.spec?.annotations?.name ?? id;
  const known: KnownCertificate[] = [];
  const unusable: UnusableCertificate[] = [];
  const all = [...new Set([...labelled, ...named.keys()])].map(
    async (id) => [id, read.get(id) ?? (await readWithoutKey(control, id))] as const,
  );
  for (const [id, found] of await Promise.all(all)) {
    read.set(id, found);
    const isOrdered = parseCertificateLabels(secrets.get(id)?.spec?.annotations?.labels)?.isOrdered === true;
    const isNameless = typeof found !== "string" && found.names.length === 0 && !named.has(id);
    const result = refusals.get(id) ?? found;
    if (typeof result !== "string") known.push({ ...result, isOrdered });
    const reason = isNameless ? withoutNames : result;
    if (typeof reason === "string" && !halves.has(id)) unusable.push({ secrets: secretsOf(id).map(nameOf), reason });
  }
  return { known: asServed(known, named), unusable };
}

async function readWithoutKey(control: SecretReader, id: string): Promise<Parsed> {
  const parts = await Promise.all(secretsOf(id).map((part) => control.secretData(part)));
  const data = Buffer.from(parts.map((part) => new TextDecoder().decode(part.reveal())).join("\n"));
  try {
    const { pem: _secret, ...certificate } = readCertificate(id, data);
    return certificate;
  } catch (error) {
    return messageOf(error);
  }
}
