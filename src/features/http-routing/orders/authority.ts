// The X.509 library reads decorator metadata, so the polyfill must come first.
import "reflect-metadata";
import { webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";
import type { ProxyEnvironment } from "../../../lib/base/proxy-variables.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import { thumbprintOf } from "./account-key.ts";
import { type AccountBinding, AcmeClient, TemporaryRefusal } from "./acme.ts";
import { findOrder, finishOrder, newOrder, type OrderSteps } from "./direct-order.ts";
import { addRecord, type DnsRecord, recordFor, removeRecord } from "./dns-record.ts";
import { type DnsProvider, orderWithLego } from "./lego.ts";
import { NameRefusal } from "./refused-names.ts";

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
  readonly dnsProvider?: DnsProvider | undefined;
  /** How the authority checks names without `*`. The default is HTTP. */
  readonly challenge?: "http" | "dns" | undefined;
}

const orderMs = 120_000;
/** The longest time for an order whose names are proved by DNS records. */
const dnsOrderMs = 30 * 60_000;
const nameMs = 2000;
const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

/** The things that an order needs of the manager on which it runs. */
export interface OrderHost {
  /** weftd's variables, with its proxies and PATH. */
  readonly environment: ProxyEnvironment;
  /** A directory in memory for lego's files. */
  readonly directory: string;
}

export interface CertificateRequest {
  readonly names: readonly string[];
  /** The `renewalId` of the certificate that is renewed. Authorities exempt such orders from their rate limits. */
  readonly replaces?: string | undefined;
  /** Keeps the orders that an outage has interrupted, by their first names. A call for the same names continues one. */
  readonly unfinished?: Map<string, UnfinishedOrder>;
}

interface KeyAndRequest {
  readonly keyPem: string;
  readonly csr: x509.Pkcs10CertificateRequest;
}

export interface UnfinishedOrder extends KeyAndRequest {
  readonly directoryUrl: string;
  readonly names: readonly string[];
  readonly url: string;
}

/** Whether the authority checks a name by a DNS record. Otherwise it sends an HTTP request to any node. */
export function usesDns({ challenge }: Pick<AcmeAccount, "challenge">, name: string): boolean {
  return challenge === "dns" || name.startsWith("*.");
}

/**
 * Orders one certificate for the names.
 * @returns the private key, the certificate and its chain.
 * @throws with the authority's reason; a `NameRefusal` with all names that it refuses.
 */
export async function orderCertificate(
  account: AcmeAccount,
  request: OrderHost & CertificateRequest,
  signal: AbortSignal,
): Promise<string> {
  const { names, environment, directory } = request;
  const hasDns = names.some((name) => usesDns(account, name));
  const timeoutMs = (hasDns ? dnsOrderMs : orderMs) + names.length * nameMs;
  const timeout = AbortSignal.timeout(timeoutMs);
  const until = AbortSignal.any([signal, timeout]);
  const { dnsProvider: provider, dnsProgram } = account;
  const records: DnsRecord[] = [];
  const client = new AcmeClient({ ...account, binding: account.binding, environment });
  try {
    await client.open(account.email, until);
    if (!hasDns || provider === undefined) return await orderDirectly(client, { ...request, account, records }, until);

    const { keyPem, csr } = await newRequest(names);
    const lego = { provider, account, csrPem: csr.toString("pem"), directory, environment };
    return `${keyPem}\n${await orderWithLego(lego, until)}`;
  } catch (error) {
    if (!timeout.aborted || error instanceof NameRefusal) throw error;
    throw new Error(
      `the order at ${shownUrl(account.directoryUrl)} was not finished within ${Math.round(timeoutMs / 1000)} s`,
      {
        cause: error,
      },
    );
  } finally {
    client.close();
    // A record that is left behind does no harm, and must not make the order fail.
    for (const record of records) await removeRecord(dnsProgram, record, signal).catch(() => {});
  }
}

interface DirectOrder extends CertificateRequest {
  readonly account: AcmeAccount;
  /** Gets the DNS records that the caller must remove. */
  readonly records: DnsRecord[];
}

async function orderDirectly(client: AcmeClient, request: DirectOrder, until: AbortSignal): Promise<string> {
  const { account, names, records, unfinished = new Map<string, UnfinishedOrder>() } = request;
  const [first = ""] = names;
  const earlier = unfinished.get(first);
  const isSame = earlier?.directoryUrl === account.directoryUrl && earlier.names.join() === names.join();
  const found = isSame ? await findOrder({ client, until }, earlier.url) : undefined;
  const order = found ?? (await newOrder({ client, until }, request));
  const { keyPem, csr } = isSame && found !== undefined ? earlier : await newRequest(names);
  unfinished.set(first, { directoryUrl: account.directoryUrl, names, url: order.url, keyPem, csr });

  const steps: OrderSteps = {
    client,
    until,
    csr: csr.toString("base64url"),
    kindOf: (name) => (usesDns(account, name) ? "dns-01" : "http-01"),
    async addRecord(domain, token) {
      const record = recordFor(domain, `${token}.${thumbprintOf(account.keyPem.reveal())}`);
      records.push(record);
      await addRecord(account.dnsProgram, record, until);
    },
  };
  try {
    const chain = await finishOrder(steps, order);
    unfinished.delete(first);
    return `${keyPem}\n${chain}`;
  } catch (error) {
    const canContinue = error instanceof TemporaryRefusal || (until.aborted && !(error instanceof NameRefusal));
    if (!canContinue) unfinished.delete(first);
    throw error;
  }
}

async function newRequest(all: readonly string[]): Promise<KeyAndRequest> {
  const keys = (await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"])) as CryptoKeyPair;
  const names = new x509.SubjectAlternativeNameExtension(all.map((value) => ({ type: "dns" as const, value })));
  const crypto = webcrypto as Crypto;
  const made = await x509.Pkcs10CertificateRequestGenerator.create(
    { keys, signingAlgorithm: algorithm, extensions: [names] },
    crypto,
  );
  const key = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
  return { keyPem: x509.PemConverter.encode(key, "PRIVATE KEY"), csr: made };
}
