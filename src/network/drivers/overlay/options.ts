// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../base/errors.ts";

/** Option keys, as the API and the manager spell them (reference: network-data-plane 2.2). */
export const overlayOptionKeys = {
  vniList: "com.docker.network.driver.overlay.vxlanid_list",
  mtu: "com.docker.network.driver.mtu",
  encrypted: "encrypted",
} as const;

interface OverlayOptions {
  /** MTU inside the network. */
  readonly mtuBytes: number;
  readonly encrypted: boolean;
}

const assumedUnderlayMtu = 1500;
/**
 * The bytes that a tunnel adds: inner Ethernet 14, IPv4 20, UDP 8, VXLAN 8 (RFC 7348 s5). Over IPv6 the same number is
 * used, although it is 20 bytes too small, so that all nodes agree.
 */
const vxlanOverhead = 50;
/**
 * The bytes that encryption adds: SPI 4, sequence 4, IV 8, pad length 1, next header 1, ICV 8; the rest must be a
 * multiple of 4 (RFC 4303 s2).
 */
const espOverhead = 26;

/** @throws {EngineError} `invalid` for an MTU that is no number. */
export function parseOverlayOptions(options: Readonly<Record<string, string>>): OverlayOptions {
  // The option counts if it is present, whatever its value (trap T9).
  const encrypted = overlayOptionKeys.encrypted in options;
  const text = options[overlayOptionKeys.mtu];
  const plain = (text === undefined ? 0 : parseMtu(text)) || assumedUnderlayMtu;
  const mtuBytes = plain - vxlanOverhead;
  return { encrypted, mtuBytes: encrypted ? (mtuBytes - espOverhead) & ~3 : mtuBytes };
}

function parseMtu(text: string): number {
  if (!/^\+?\d{1,9}$/.test(text)) {
    if (/^-\d+$/.test(text)) throw new EngineError("invalid", `invalid MTU value: ${Number(text)}`);
    throw new EngineError("invalid", `failed to parse ${JSON.stringify(text)}: not a whole number`);
  }
  const mtuBytes = Number(text);
  // RFC 791 requires 68. With less, the kernel would refuse the first container.
  if (mtuBytes !== 0 && (mtuBytes < 68 + vxlanOverhead + espOverhead || mtuBytes > 65535)) {
    throw new EngineError("invalid", `invalid MTU value: ${mtuBytes}`);
  }
  return mtuBytes;
}
