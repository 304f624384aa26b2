// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import { truth } from "../../../../lib/base/labels/grammars.ts";
import type { NetworkSpec } from "../../model/model.ts";

/** Option keys, as the API and the manager spell them (reference: network-data-plane 2.2). */
export const overlayOptionKeys = {
  vniList: "com.docker.network.driver.overlay.vxlanid_list",
  mtu: "com.docker.network.driver.mtu",
  encrypted: "encrypted",
  multicast: "weft.multicast",
  direct: "weft.direct",
} as const;

interface OverlayOptions {
  /** MTU inside the network. */
  readonly mtuBytes: number;
  readonly encrypted: boolean;
}

export const assumedUnderlayMtu = 1500;
/**
 * The bytes that a tunnel adds: inner Ethernet 14, IPv4 20, UDP 8, VXLAN 8 (RFC 7348 s5). Over IPv6 the same number is
 * used, although it is 20 bytes too small, so that all nodes agree. Only dockerd 29.10 and later subtract them.
 */
const vxlanOverhead = 50;
/**
 * The bytes that encryption adds: SPI 4, sequence 4, IV 8, pad length 1, next header 1, ICV 8; the rest must be a
 * multiple of 4 (RFC 4303 s2).
 */
const espOverhead = 26;
/** The most that any overlay adds: over IPv6, encrypted, and with three bytes of padding. */
export const maxOverheadBytes = vxlanOverhead + 20 + espOverhead + 3;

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

/**
 * Whether the network asks for the direct path and may have it. The option can be a default of all overlays, so it is
 * no error where it does not apply.
 */
export function hasDirectPath({ options, ingress }: Pick<NetworkSpec, "options" | "ingress">): boolean {
  const isOn = truth.parse(options[overlayOptionKeys.direct] ?? "") === true;
  return isOn && !ingress && !parseOverlayOptions(options).encrypted;
}

/** @throws {EngineError} `invalid` if one of Weft's options for overlays is malformed, or on another kind of network. */
export function checkOverlaySwitches({ driver, options, ingress }: NetworkSpec): void {
  for (const key of [overlayOptionKeys.multicast, overlayOptionKeys.direct]) {
    const value = options[key];
    const isOn = truth.parse(value ?? "false");
    if (isOn === undefined) {
      throw new EngineError("invalid", `invalid ${key} value ${JSON.stringify(value)}: expected true or false`);
    }
    if (isOn && (driver !== "overlay" || (ingress && key === overlayOptionKeys.multicast))) {
      const found = ingress ? "the ingress network" : `the driver ${JSON.stringify(driver)}`;
      throw new EngineError("invalid", `${key} is for overlay networks of containers, not for ${found}`);
    }
  }
}
