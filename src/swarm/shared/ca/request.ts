import { generateKeyPair, sign } from "node:crypto";
import { promisify } from "node:util";
import { Secret } from "../../../lib/base/secret.ts";
import { encodeElement, tags } from "./der.ts";

/** 1.2.840.10045.4.3.2 */
const ecdsaWithSha256 = Uint8Array.of(0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03, 0x02);

/** A new node key and its certificate request (RFC 2986), with an empty subject (reference: swarm-control-plane 3.2). */
export async function createCertificateRequest(): Promise<{
  readonly keyPem: Secret<string>;
  readonly csrPem: Uint8Array;
}> {
  const { publicKey, privateKey } = await promisify(generateKeyPair)("ec", { namedCurve: "P-256" });

  const version = encodeElement(tags.integer, Uint8Array.of(0));
  const subject = encodeElement(tags.sequence);
  const keyInfo = publicKey.export({ type: "spki", format: "der" });
  // Go's parser needs this field even if it is empty.
  const attributes = encodeElement(tags.context0);
  const info = encodeElement(tags.sequence, version, subject, keyInfo, attributes);

  const algorithm = encodeElement(tags.sequence, encodeElement(tags.objectId, ecdsaWithSha256));
  const unusedBits = Uint8Array.of(0);
  const signature = encodeElement(tags.bitString, unusedBits, sign("sha256", info, privateKey));

  return {
    keyPem: new Secret(privateKey.export({ type: "pkcs8", format: "pem" }).toString()),
    csrPem: requestPem(encodeElement(tags.sequence, info, algorithm, signature)),
  };
}

function requestPem(der: Uint8Array): Uint8Array {
  const base64 = Buffer.from(der).toString("base64");
  const lines = base64.match(/.{1,64}/g) ?? [];
  const text = ["-----BEGIN CERTIFICATE REQUEST-----", ...lines, "-----END CERTIFICATE REQUEST-----", ""].join("\n");
  return new TextEncoder().encode(text);
}
