// The X.509 library reads decorator metadata, so the polyfill must come first.
import { backoffMs } from "../../base/retry.ts";
import "reflect-metadata";
import { webcrypto } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import * as x509 from "@peculiar/x509";
import * as z from "zod";
import { messageOf } from "../../base/errors.ts";
import type { Secret } from "../../base/secret.ts";
import { thumbprintOf } from "./account-key.ts";
import { type AccountBinding, AcmeClient, NameRefusal } from "./acme.ts";
import { addRecord, type DnsRecord, recordFor, removeRecord } from "./dns-record.ts";

/** An authority that gives certificates by ACME (RFC 8555), and our account there. */
export interface AcmeAccount {
  readonly directoryUrl: string;
  readonly email: string;
  readonly keyPem: Secret<string>;
  /** The root certificate of the authority's own server, if the system does not know it. */
  readonly rootPem: string | undefined;
  readonly binding?: AccountBinding | undefined;
  /** The program that writes DNS records when the authority requests them; see `addRecord`. */
  readonly dnsProgram?: string | undefined;
}

const problem = z.object({ detail: z.string().optional() }).nullish();

/** The fields that orders, authorizations and challenges have in common (RFC 8555 section 7.1). */
const acmeObject = z.object({
  status: z.string(),
  authorizations: z.array(z.string()).nullish(),
  challenges: z
    .array(
      z.object({
        type: z.string(),
        url: z.string(),
        token: z.string().default(""),
        status: z.string().optional(),
        error: problem,
      }),
    )
    .default([]),
  finalize: z.string().optional(),
  certificate: z
    .string()
    .nullish()
    .transform((url) => url ?? undefined),
  identifier: z.object({ value: z.string() }).optional(),
  wildcard: z.boolean().optional(),
  error: problem,
});
type AcmeObject = z.output<typeof acmeObject>;

const orderMs = 120_000;
/** The longest time for an order whose names are proved by DNS records. */
const slowOrderMs = 30 * 60_000;
const nameMs = 2000;
const pollBackoff = { firstMs: 250, maxMs: 5000 };
const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

/**
 * Orders one certificate for the names. The authority may ask any node, because every proxy can answer it. `*.` names
 * are proved by DNS records.
 * @returns the private key, the certificate and its chain.
 * @throws with the authority's reason; a `NameRefusal` if the reason is one of several names.
 */
export async function orderCertificate(
  account: AcmeAccount,
  names: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const isSlow = names.some((name) => name.startsWith("*."));
  const until = AbortSignal.any([
    signal,
    AbortSignal.timeout((isSlow ? slowOrderMs : orderMs) + names.length * nameMs),
  ]);
  const records: DnsRecord[] = [];
  const client = new AcmeClient({ ...account, binding: account.binding });
  const read = async (url: string) => acmeObject.parse(JSON.parse((await client.post(url, undefined, until)).text));
  try {
    await client.open(account.email, until);
    const made = await client.post("newOrder", { identifiers: names.map((value) => ({ type: "dns", value })) }, until);
    const orderUrl = String(made.headers["location"]);
    const order = acmeObject.parse(JSON.parse(made.text));
    const requested: { readonly url: string; readonly name: string }[] = [];
    for (const url of order.authorizations ?? []) {
      const { status, challenges = [], identifier: { value = "" } = {}, wildcard = false } = await read(url);
      if (status === "valid") continue;
      const kind = wildcard ? "dns-01" : "http-01";
      const challenge = challenges.find(({ type }) => type === kind);
      if (challenge === undefined) throw new Error(`the authority does not offer ${kind} for ${value}`);
      const name = wildcard ? `*.${value}` : value;
      if (wildcard) {
        const record = recordFor(value, `${challenge.token}.${thumbprintOf(account.keyPem.reveal())}`);
        records.push(record);
        await addRecord(account.dnsProgram, record, until).catch((error: unknown) => {
          until.throwIfAborted();
          throw new NameRefusal(name, messageOf(error));
        });
      }
      await client.post(challenge.url, {}, until);
      requested.push({ url, name });
    }
    for (const { url, name } of requested) {
      await settled(() => read(url), until).catch((error: unknown) => {
        until.throwIfAborted();
        throw new NameRefusal(name, messageOf(error));
      });
    }
    const { keyPem, csr } = await newRequest(names);
    await client.post(order.finalize ?? "", { csr }, until);
    const { certificate = "" } = await settled(() => read(orderUrl), until);
    return `${keyPem}\n${(await client.post(certificate, undefined, until)).text}`;
  } finally {
    client.close();
    for (const record of records) {
      // A record that is left behind does no harm, and must not make the order fail.
      await removeRecord(account.dnsProgram, record, signal).catch(() => {});
    }
  }
}

/**
 * Waits until the authority has validated an object.
 * @throws with the reason if the object becomes invalid.
 */
async function settled(read: () => Promise<AcmeObject>, signal: AbortSignal): Promise<AcmeObject> {
  for (let polls = 0; ; polls++) {
    const found = await read();
    if (found.status === "valid") return found;
    if (!["pending", "processing", "ready"].includes(found.status)) {
      const error = found.error ?? found.challenges?.find((challenge) => challenge.error !== undefined)?.error;
      throw new Error(`the authority refuses: ${error?.detail ?? found.status}`);
    }
    await sleep(backoffMs(pollBackoff, polls), undefined, { signal });
  }
}

async function newRequest(all: readonly string[]): Promise<{ readonly keyPem: string; readonly csr: string }> {
  const keys = (await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"])) as CryptoKeyPair;
  const names = new x509.SubjectAlternativeNameExtension(all.map((value) => ({ type: "dns" as const, value })));
  const crypto = webcrypto as Crypto;
  const made = await x509.Pkcs10CertificateRequestGenerator.create(
    { keys, signingAlgorithm: algorithm, extensions: [names] },
    crypto,
  );
  const key = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
  return {
    keyPem: x509.PemConverter.encode(key, "PRIVATE KEY"),
    csr: Buffer.from(made.rawData).toString("base64url"),
  };
}
