// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { createPublicKey, type X509Certificate } from "node:crypto";
import { invalid } from "../../../lib/base/errors.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import { isIssuedBy, parseBundle } from "./chain.ts";
import { parsePrivateKey, signingAlgorithmOf, x509 } from "./x509.ts";

const yearMs = 365 * 24 * 3_600_000;
const pemBlock = /-----BEGIN CERTIFICATE-----([\s\S]+?)-----END CERTIFICATE-----/g;

/** The certificates of a bundle with equal line ends, so that they can be compared. Pure. */
export function normalizePem(pem: Uint8Array): Uint8Array {
  const blocks = [...new TextDecoder().decode(pem).matchAll(pemBlock)].map(([, body = ""]) => {
    const lines = Buffer.from(body, "base64")
      .toString("base64")
      .replace(/.{64}(?=.)/g, "$&\n");
    return `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
  });
  return new TextEncoder().encode(blocks.join(""));
}

export function isSamePem(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.from(normalizePem(a)).equals(normalizePem(b));
}

/**
 * Checks a new root from an administrator: one self-signed certificate, valid for another year, of a kind that nodes
 * accept, and its key if given.
 *
 * @throws {EngineError} `invalid`, in swarmkit's words if it has some.
 */
export function checkGivenRoot(rootPem: Uint8Array, keyPem: Secret<string> | undefined, now: Date): void {
  const certificates = parseRoots(rootPem);
  const [root, second] = certificates;
  if (root === undefined) throw invalid("no valid root CA certificates found");
  signingAlgorithmOf(root.publicKey);
  if (!isIssuedBy(root, root)) {
    throw invalid("the desired CA certificate is not a root: it is not self-signed with SHA-256 or better");
  }
  if (!root.ca) throw invalid("the desired CA certificate is not a CA certificate: CA:TRUE is missing");
  if (keyPem !== undefined) {
    const key = parsePrivateKey(keyPem);
    if (!root.checkPrivateKey(key)) throw invalid("certificate key mismatch");
  }
  if (second !== undefined) throw invalid("the desired CA certificate cannot contain multiple certificates");
  if (now < root.validFromDate) throw invalid(`the desired CA certificate is not valid before ${root.validFrom}`);
  if (root.validToDate.getTime() < now.getTime() + yearMs) throw invalid("CA certificate expires too soon");
}

/** Whether the key belongs to the certificate. A new root needs a new key. */
export function isKeyOfRoot(rootPem: Uint8Array, keyPem: Secret<string>): boolean {
  const own = createPublicKey(parsePrivateKey(keyPem)).export({ type: "spki", format: "der" });
  const [root] = parseBundle(rootPem);
  return root?.publicKey.export({ type: "spki", format: "der" }).equals(own) ?? false;
}

/**
 * Whether certificates that the root signs may sign others. A rotation to another root needs one such certificate in
 * between.
 */
export function allowsIntermediates(rootPem: Uint8Array): boolean {
  const root = new x509.X509Certificate(new TextDecoder().decode(rootPem));
  return root.getExtension(x509.BasicConstraintsExtension)?.pathLength !== 0;
}

function parseRoots(rootPem: Uint8Array): readonly X509Certificate[] {
  try {
    return parseBundle(rootPem);
  } catch {
    throw invalid("no valid root CA certificates found");
  }
}
