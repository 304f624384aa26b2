import { type IpAddress, tryParseIp } from "../../../lib/base/ip.ts";
import { readOrUndefined } from "../../../lib/base/read-text.ts";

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
    } else if (keyword === "search" || keyword === "domain") search = withoutRoot(rest);
    else if (keyword === "options") options = [...options, ...rest];
    else others.push(line.trim());
  }
  return { nameservers, search, options, others };
}

/** systemd-resolved writes `search .` for "none". With that domain, older C libraries resolve no name at all. */
export function withoutRoot(domains: readonly string[]): readonly string[] {
  return domains.filter((domain) => domain !== ".");
}

export function hasRootDomain(text: string): boolean {
  return /^[ \t]*(search|domain)[ \t](.*[ \t])?\.(\s|$)/m.test(text);
}

/** The host's name servers. Those behind systemd-resolved stand for its stub. */
export function hostNameServers(): readonly NameServer[] {
  const { own, uplinks = own } = readHostResolvConf();
  return uplinks.nameservers;
}

export const hostResolvConfPath = "/etc/resolv.conf";
export const uplinksPath = "/run/systemd/resolve/resolv.conf";

export interface HostResolvConf {
  readonly own: ResolvConf;
  /** Set if the host uses only systemd-resolved's stub: its file with the servers that are not limited to a domain. */
  readonly uplinks: ResolvConf | undefined;
}

export function readHostResolvConf(): HostResolvConf {
  const own = readOwn();
  const text = namesStub(own) ? readOrUndefined(uplinksPath) : undefined;
  return { own, uplinks: text === undefined ? undefined : parseResolvConf(text) };
}

/** The files on which `readHostResolvConf` depends at the moment. */
export function hostResolvConfPaths(): readonly string[] {
  return namesStub(readOwn()) ? [hostResolvConfPath, uplinksPath] : [hostResolvConfPath];
}

function readOwn(): ResolvConf {
  return parseResolvConf(readOrUndefined(hostResolvConfPath) ?? "");
}

function namesStub({ nameservers }: ResolvConf): boolean {
  return nameservers.length === 1 && nameservers[0]?.address === "127.0.0.53";
}
