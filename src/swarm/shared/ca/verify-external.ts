import { createPublicKey, type X509Certificate } from "node:crypto";
import { EngineError } from "../../../lib/base/errors.ts";
import { sanNames } from "./authority.ts";
import { identityOf, isIssuedBy, namesOf, parseBundle } from "./chain.ts";
import type { Identity } from "./model.ts";
import { x509 } from "./x509.ts";

const serverAuth = "1.3.6.1.5.5.7.3.1";
const clientAuth = "1.3.6.1.5.5.7.3.2";

/**
 * Checks an external CA's certificate for a node against the request.
 *
 * @throws {EngineError} `unavailable` with the problem.
 */
export function verifySignedNode(
  certificatePem: Uint8Array,
  requested: { readonly csrPem: Uint8Array; readonly identity: Identity; readonly rootPem: Uint8Array },
  now: Date,
): void {
  const leaf = onlyOne(certificatePem);
  const { csrPem, identity, rootPem } = requested;
  if (!spkiOf(leaf).equals(requestedKey(csrPem))) throw wrong("does not match the key of the request");
  const found = leaf.ca ? undefined : tryIdentityOf(leaf);
  if (found?.nodeId !== identity.nodeId || found.role !== identity.role || found.clusterId !== identity.clusterId) {
    throw wrong(`is for ${JSON.stringify(leaf.subject)} and not for ${identity.role} ${identity.nodeId}`);
  }
  const missing = sanNames(identity.role, identity.nodeId).find((name) => leaf.checkHost(name) === undefined);
  if (missing !== undefined) throw wrong(`lacks the name ${missing}`);
  const usages = leaf.keyUsage as readonly string[] | undefined;
  if (usages !== undefined && !(usages.includes(serverAuth) && usages.includes(clientAuth))) {
    throw wrong("is not for both client and server authentication: its profile needs these usages");
  }
  checkIssuer(leaf, rootPem, now);
}

/**
 * Checks a new root that an external CA has signed with the current root.
 *
 * @throws {EngineError} `unavailable` with the problem.
 */
export function verifyCrossSigned(
  crossSignedPem: Uint8Array,
  roots: { readonly currentPem: Uint8Array; readonly nextPem: Uint8Array },
  now: Date,
): void {
  const signed = onlyOne(crossSignedPem);
  const [next] = parseBundle(roots.nextPem);
  if (next === undefined || !spkiOf(signed).equals(spkiOf(next))) throw wrong("does not match the key of the new root");
  // The names are compared byte for byte, because engines compare issuers and subjects like this.
  if (!Buffer.from(namesOf(signed).subject).equals(namesOf(next).subject)) {
    throw wrong(`is for ${JSON.stringify(signed.subject)} and not for ${JSON.stringify(next.subject)}`);
  }
  if (!signed.ca) throw wrong('is not a CA certificate: the external CA needs a profile "CA" with is_ca');
  checkIssuer(signed, roots.currentPem, now);
}

function checkIssuer(certificate: X509Certificate, rootPem: Uint8Array, now: Date): void {
  if (!parseBundle(rootPem).some((root) => isIssuedBy(certificate, root))) {
    throw wrong("is not signed by the swarm's root CA");
  }
  if (now < certificate.validFromDate || now > certificate.validToDate) {
    throw wrong(`is valid from ${certificate.validFrom} to ${certificate.validTo} only`);
  }
}

function onlyOne(pem: Uint8Array): X509Certificate {
  try {
    const [certificate, ...others] = parseBundle(pem);
    if (certificate !== undefined && others.length === 0) return certificate;
  } catch {
    // The error is reported below.
  }
  throw wrong("is not one certificate in PEM");
}

function requestedKey(csrPem: Uint8Array): Buffer {
  const csr = new x509.Pkcs10CertificateRequest(new TextDecoder().decode(csrPem));
  return createPublicKey({ key: Buffer.from(csr.publicKey.rawData), format: "der", type: "spki" }).export({
    type: "spki",
    format: "der",
  });
}

function spkiOf(certificate: X509Certificate): Buffer {
  return certificate.publicKey.export({ type: "spki", format: "der" });
}

function tryIdentityOf(certificate: X509Certificate): Identity | undefined {
  try {
    return identityOf(certificate);
  } catch {
    return undefined;
  }
}

function wrong(what: string): EngineError {
  return new EngineError("unavailable", `the certificate that the external CA has signed ${what}`);
}
