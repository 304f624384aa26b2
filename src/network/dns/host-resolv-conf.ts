import { type IpAddress, tryParseIp } from "../../base/ip.ts";
import { readOrUndefined } from "../../base/read-text.ts";

export interface NameServer {
  readonly address: IpAddress;
  /** The interface of a link-local address (`fe80::1%eth0`). It has no meaning in another namespace. */
  readonly zone?: string;
}

/** A parsed resolv.conf. */
export interface ResolvConf {
  readonly nameservers: readonly NameServer[];
  readonly search: readonly string[];
  readonly options: readonly string[];
  /** Unknown lines, kept unchanged. */
  readonly others: readonly string[];
}

export function parseResolvConf(text: string): ResolvConf {
  const nameservers: NameServer[] = [];
  let search: readonly string[] = [];
  let options: readonly string[] = [];
  const others: string[] = [];
  for (const line of text.split("\n")) {
    const words = line.trim().split(/\s+/);
    const [keyword, ...rest] = words;
    if (keyword === undefined || keyword === "" || keyword.startsWith("#") || keyword.startsWith(";")) continue;
    if (keyword === "nameserver") {
      const [text = "", zone] = (rest[0] ?? "").split("%");
      const address = tryParseIp(text);
      if (address !== undefined) nameservers.push({ address, ...(zone !== undefined && { zone }) });
    } else if (keyword === "search" || keyword === "domain") search = rest;
    else if (keyword === "options") options = [...options, ...rest];
    else others.push(line.trim());
  }
  return { nameservers, search, options, others };
}

/** Name servers that the host asks for outside names. */
export function hostNameServers(): readonly NameServer[] {
  return parseResolvConf(readHostResolvConf().text).nameservers;
}

export const hostResolvConfPath = "/etc/resolv.conf";
const stubPath = "/run/systemd/resolve/resolv.conf";

/** The files on which `readHostResolvConf` depends at the moment. */
export function hostResolvConfPaths(): readonly string[] {
  return namesStub(readOrUndefined(hostResolvConfPath) ?? "") ? [hostResolvConfPath, stubPath] : [hostResolvConfPath];
}

function namesStub(text: string): boolean {
  const { nameservers } = parseResolvConf(text);
  return nameservers.length === 1 && nameservers[0]?.address === "127.0.0.53";
}

/**
 * Reads the host's resolv.conf. systemd-resolved's stub listens where no container can reach it; its other file names
 * the real servers (7.2).
 */
export function readHostResolvConf(): { readonly path: string; readonly text: string } {
  const path = hostResolvConfPath;
  const text = readOrUndefined(path) ?? "";
  if (!namesStub(text)) return { path, text };
  const real = readOrUndefined(stubPath);
  return real === undefined ? { path, text } : { path: stubPath, text: real };
}
