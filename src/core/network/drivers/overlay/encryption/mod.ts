/**
 * Encrypted overlays: IPsec between hosts, and guards against traffic in clear. This module decides which states,
 * policies and rules this host needs, from the manager's keys and the hosts that share its encrypted networks.
 * `kernel/` applies them.
 */
export { cannotEncrypt, Encryption } from "./encryption.ts";
export type { NetworkSecurity } from "./network-security.ts";
