import { X509Certificate } from "node:crypto";
import { EngineError } from "../../../lib/base/errors.ts";
import { decodeSequence, tags } from "./der.ts";
import { type Identity, roleOfUnit } from "./model.ts";

const pemBlock = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;
// Chains may only contain this. Engines refuse anything else (trap T25), so we neither create nor accept it.
const signatureAlgorithms = /^(ecdsa-with-SHA|sha)(256|384|512)(WithRSAEncryption)?$/;
const maxCertificates = 16;

/** The certificate chain leads to no trusted root. */
export class ForeignChain extends EngineError {
  constructor(message: string) {
    super("invalid", message);
    this.name = "ForeignChain";
  }
}

/** A certificate of the chain has expired, or is not valid yet. */
export class UntimelyChain extends EngineError {
  constructor(message: string) {
    super("invalid", message);
    this.name = "UntimelyChain";
  }
}

/** Parses every certificate of a PEM bundle. @throws {EngineError} `invalid` if there is none or one does not parse. */
export function parseBundle(pem: Uint8Array): readonly X509Certificate[] {
  const blocks = new TextDecoder().decode(pem).match(pemBlock) ?? [];
  if (blocks.length === 0 || blocks.length > maxCertificates) {
    throw new EngineError(
      "invalid",
      `cannot read certificates: found ${blocks.length}, expected 1 to ${maxCertificates}`,
    );
  }
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch (cause) {
    throw new EngineError("invalid", "cannot read certificates: one of them cannot be parsed", { cause });
  }
}

/**
 * Checks that each certificate is signed by the next and that one is signed by a trusted root. Everything up to that
 * root must be valid now. During a rotation a chain leads to the old root through its intermediate, and to the new
 * one without it (reference: swarm-control-plane 3.5).
 *
 * @returns The leaf's identity.
 * @throws {EngineError} `invalid` with the failed check; a `ForeignChain` if no root of ours signed any of it.
 */
export function verifyChain(chainPem: Uint8Array, rootPem: Uint8Array, now: Date): Identity {
  const chain = parseBundle(chainPem);
  const roots = parseBundle(rootPem);
  for (const root of roots) checkDates(root, now);
  const anchor = chain.findIndex((certificate) => roots.some((root) => isIssuedBy(certificate, root)));
  for (const [i, certificate] of chain.entries()) {
    if (anchor === -1 || i <= anchor) checkDates(certificate, now);
    const issuer = chain[i + 1];
    const isSigned = issuer === undefined ? anchor !== -1 : issuer.ca && isIssuedBy(certificate, issuer);
    if (!isSigned) {
      throw new ForeignChain(`certificate ${certificate.serialNumber} is not signed by its issuer`);
    }
  }
  return identityOf(chain[0] as X509Certificate);
}

/** The chain without its leaf: during a rotation the new root signed by the old one, otherwise empty. */
export function intermediatesOf(chainPem: Uint8Array): Uint8Array {
  const blocks = new TextDecoder().decode(chainPem).match(pemBlock) ?? [];
  return new TextEncoder().encode(
    blocks
      .slice(1)
      .map((block) => `${block}\n`)
      .join(""),
  );
}

/** @throws {EngineError} `invalid` if a root of the bundle is not self-signed or not valid now. */
export function verifyRoots(rootPem: Uint8Array, now: Date): void {
  for (const root of parseBundle(rootPem)) {
    checkDates(root, now);
    if (!isIssuedBy(root, root)) throw new EngineError("invalid", "the root certificate is not self-signed");
  }
}

/** @throws {EngineError} `invalid` if the subject is not a swarm node's. */
export function identityOf(certificate: X509Certificate): Identity {
  const fields = new Map(certificate.subject.split("\n").map((line) => line.split("=", 2) as [string, string]));
  const role = roleOfUnit(fields.get("OU"));
  const nodeId = fields.get("CN");
  const clusterId = fields.get("O");
  if (role === undefined || nodeId === undefined || clusterId === undefined) {
    throw new EngineError("invalid", `the certificate of ${JSON.stringify(certificate.subject)} is not a swarm node's`);
  }
  return { nodeId, role, clusterId };
}

/** The issuer of a certificate as DER, which swarmkit compares. */
export interface Issuer {
  readonly subject: Uint8Array;
  readonly publicKey: Uint8Array;
}

/**
 * The issuer that a node reports as its `tls_info`. A root rotation ends when every node has reported the new root
 * (trap U6).
 */
export function issuerOf(chainPem: Uint8Array, rootPem: Uint8Array): Issuer {
  const leaf = parseBundle(chainPem)[0] as X509Certificate;
  const issuer = [...parseBundle(chainPem).slice(1), ...parseBundle(rootPem)].find((one) => isIssuedBy(leaf, one));
  return {
    subject: namesOf(leaf).issuer,
    publicKey: new Uint8Array(issuer?.publicKey.export({ type: "spki", format: "der" }) ?? []),
  };
}

/** The issuer of the certificates that a root signs. */
export function issuerOfRoot(rootPem: Uint8Array): Issuer {
  const root = parseBundle(rootPem)[0] as X509Certificate;
  return {
    subject: namesOf(root).subject,
    publicKey: new Uint8Array(root.publicKey.export({ type: "spki", format: "der" })),
  };
}

/** A certificate's names as DER (RFC 5280, 4.1). Node only gives them as text. */
export function namesOf(certificate: X509Certificate): { readonly issuer: Uint8Array; readonly subject: Uint8Array } {
  const [signed = new Uint8Array()] = decodeSequence(certificate.raw);
  const sequences = decodeSequence(signed).filter(([tag]) => tag === tags.sequence);
  const [_algorithm, issuer = [], _validity, subject = []] = sequences;
  return { issuer: Uint8Array.from(issuer), subject: Uint8Array.from(subject) };
}

export function isSameIssuer(a: Issuer, b: Issuer): boolean {
  return Buffer.from(a.subject).equals(b.subject) && Buffer.from(a.publicKey).equals(b.publicKey);
}

export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return (
    signatureAlgorithms.test(certificate.signatureAlgorithm ?? "") &&
    certificate.checkIssued(issuer) &&
    certificate.verify(issuer.publicKey)
  );
}

function checkDates(certificate: X509Certificate, now: Date): void {
  if (now < certificate.validFromDate || now > certificate.validToDate) {
    throw new UntimelyChain(
      `certificate ${certificate.serialNumber} is valid from ${certificate.validFrom} to ${certificate.validTo}, and it is now ${now.toISOString()}`,
    );
  }
}
