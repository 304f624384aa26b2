// Enabling IPv6 forwarding makes every interface a router. Linux then deletes the advertised routes of those whose
// `accept_ra` is not 2, and ignores further advertisements there (`addrconf_fixup_forwarding`, `ipv6_accept_ra`).
//
//   accept_ra  proxy_ndp  afterwards
//   1          0          `forwarding` is 0 again. It only sets the interface's role: its packets are forwarded anyway.
//   1          1          `accept_ra` is 2, because only a router answers as a proxy.
//   0 or 2     any        A router. systemd-networkd and NetworkManager set 0, and read advertisements themselves.
import { readdirSync } from "node:fs";
import { unless } from "../../../lib/base/missing.ts";
import { ownNamespaceFd } from "../ffi/namespace.ts";
import { isNotFound } from "../kernel.ts";
import { ensureSysctl, readSysctl } from "./sysctl.ts";

const directory = "net/ipv6/conf";
export const ipv6ForwardingKey = "net.ipv6.conf.all.forwarding";

/**
 * Enables IPv6 forwarding on the host. Interfaces that accept router advertisements go on doing so, and keep their
 * routes. Does nothing if forwarding is enabled, or if the kernel has no IPv6.
 */
export function enableIpv6Forwarding(): void {
  if (read("all", "forwarding") !== "0") return;

  // The list includes `default`, which has the settings of interfaces that are created later.
  const accepting = readdirSync(`/proc/sys/${directory}`).filter(acceptsOnlyAsHost);
  const hosts = accepting.filter((link) => !isProxy(link));

  try {
    for (const link of accepting) write(link, { accept_ra: "2" });
    ensureSysctl(ownNamespaceFd(), ipv6ForwardingKey, "1");
  } finally {
    for (const link of hosts) write(link, { forwarding: "0", accept_ra: "1" });
  }
}

function acceptsOnlyAsHost(link: string): boolean {
  if (link === "all") return false;
  // The ports of containers have no IPv6, and may be thousands.
  if (link.startsWith("veth") && read(link, "disable_ipv6") === "1") return false;
  return read(link, "accept_ra") === "1" && read(link, "forwarding") === "0";
}

function isProxy(link: string): boolean {
  return read(link, "proxy_ndp") === "1" || read("all", "proxy_ndp") === "1";
}

/** Undefined if the interface has just gone. */
function read(link: string, setting: string): string | undefined {
  return unless(isNotFound, () => readSysctl(ownNamespaceFd(), `${directory}/${link}/${setting}`));
}

/** Writes the settings in their order, unless the interface has just gone. */
function write(link: string, settings: { readonly forwarding?: string; readonly accept_ra: string }): void {
  try {
    for (const [setting, value] of Object.entries(settings)) {
      ensureSysctl(ownNamespaceFd(), `${directory}/${link}/${setting}`, value);
    }
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}
