import { readdirSync, readFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { DestinationPolicy } from "../../../../lib/base/destination-policy.ts";
import { lookUpKnownAddresses } from "../../../../lib/base/http-agents.ts";
import { isMissing, unless } from "../../../../lib/base/missing.ts";
import { inNetwork, isLoopback } from "../../../../lib/base/proxy-variables.ts";

/** An address where a registry's API may be. Several are tried in order. */
export interface Endpoint {
  /** The URL without a slash at the end, such as `https://registry-1.docker.io`. */
  readonly baseUrl: string;
  /** False if any certificate is accepted. */
  readonly verifyTls: boolean;
  /** The only addresses to connect to, if the host is insecure because of them and not because of its name. */
  readonly addresses?: readonly string[];
}

export interface RegistryTls {
  readonly ca: readonly string[];
  readonly pairs: readonly { readonly cert: string; readonly key: string }[];
}

/** The host of Docker Hub's API. The names of its images have `docker.io` instead. */
const hubHost = "registry-1.docker.io";

/** Finds the addresses of a host; empty if it is unknown. */
export type LookUp = (host: string) => Promise<readonly string[]>;

/**
 * Yields the endpoints to try for a registry. Insecure registries (loopback, and names or CIDRs in
 * `insecure-registries`) are tried with TLS and any certificate, then without TLS. The addresses of a name are only
 * looked up if the registry did not answer with verified TLS.
 */
export async function* endpointsFor(
  domain: string,
  insecureRegistries: readonly string[],
  lookUp: LookUp = lookUpKnownAddresses,
): AsyncGenerator<Endpoint> {
  if (domain === "docker.io") {
    yield { baseUrl: `https://${hubHost}`, verifyTls: true };
    return;
  }
  if (isInsecureName(domain, insecureRegistries)) {
    yield { baseUrl: `https://${domain}`, verifyTls: false };
    yield { baseUrl: `http://${domain}`, verifyTls: false };
    return;
  }
  yield { baseUrl: `https://${domain}`, verifyTls: true };
  const addresses = await insecureAddressesOf(domain, insecureRegistries, lookUp);
  if (addresses.length === 0) return;
  yield { baseUrl: `https://${domain}`, verifyTls: false, addresses };
  yield { baseUrl: `http://${domain}`, verifyTls: false, addresses };
}

/** The mirrors of Docker Hub, which are only for reading and tried first. Other registries have none. */
export async function mirrorsFor(
  domain: string,
  mirrors: readonly string[],
  insecureRegistries: readonly string[],
  lookUp: LookUp = lookUpKnownAddresses,
): Promise<readonly Endpoint[]> {
  if (domain !== "docker.io") return [];
  // The addresses are only needed if the list has networks.
  const isNetworkNamed = insecureRegistries.some((entry) => entry.includes("/"));
  const endpoints = mirrors.map(async (mirror): Promise<readonly Endpoint[]> => {
    const { origin, pathname, protocol, host } = new URL(mirror);
    const baseUrl = `${origin}${pathname}`.replace(/\/+$/, "");
    if (protocol !== "https:" || isInsecureName(host, insecureRegistries)) return [{ baseUrl, verifyTls: false }];
    const verified = { baseUrl, verifyTls: true };
    const addresses = isNetworkNamed ? await insecureAddressesOf(host, insecureRegistries, lookUp) : [];
    return addresses.length === 0 ? [verified] : [verified, { baseUrl, verifyTls: false, addresses }];
  });
  return (await Promise.all(endpoints)).flat();
}

function hostOf(domain: string): string {
  return domain.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
}

async function insecureAddressesOf(
  domain: string,
  insecureRegistries: readonly string[],
  lookUp: LookUp,
): Promise<readonly string[]> {
  const host = hostOf(domain);
  const addresses = isIP(host) === 0 ? await lookUp(host) : [host];
  return addresses.filter((address) => isInsecureAddress(address, insecureRegistries));
}

function isInsecureName(domain: string, insecureRegistries: readonly string[]): boolean {
  const host = hostOf(domain);
  return host === "localhost" || insecureRegistries.includes(domain) || isInsecureAddress(host, insecureRegistries);
}

function isInsecureAddress(address: string, insecureRegistries: readonly string[]): boolean {
  return isLoopback(address) || isInListedRange(address, insecureRegistries);
}

function isInListedRange(address: string, insecureRegistries: readonly string[]): boolean {
  return insecureRegistries.some((entry) => {
    const [network = "", prefix] = entry.split("/");
    return prefix !== undefined && inNetwork(network, Number(prefix))(address);
  });
}

/**
 * Where a registry may send its client. One that the operator has listed as insecure may get its password in clear
 * anyway, so it may name servers without TLS. A registry is not listed just by being on loopback.
 */
export function destinationPolicyOf(endpoint: Endpoint, insecureRegistries: readonly string[]): DestinationPolicy {
  const authority = authorityOf(endpoint);
  const addresses = endpoint.addresses ?? [hostOf(authority)];
  const isListed =
    insecureRegistries.includes(authority) || addresses.some((one) => isInListedRange(one, insecureRegistries));

  return new DestinationPolicy({
    start: endpoint.baseUrl,
    allowsPlainHttp: isListed,
    exceptions: insecureRegistries,
    remedy: ({ host }) => `correct the registry's settings, or add "${host}" to insecure-registries if you trust it`,
  });
}

/** The host as `host[:port]`, as written, even with the default port. */
export function authorityOf(endpoint: Endpoint): string {
  return endpoint.baseUrl.replace(/^https?:\/\//, "").split("/", 1)[0] as string;
}

/** Reads a registry's own authorities and client certificates from `<certsDir>/<domain>/{*.crt, *.cert + *.key}`. */
export function readRegistryTls(certsDir: string, domain: string): RegistryTls {
  const folder = join(certsDir, domain);
  const names = unless(isMissing, () => readdirSync(folder).sort()) ?? [];
  const read = (name: string) => readFileSync(join(folder, name), "utf8");
  return {
    ca: names.filter((name) => name.endsWith(".crt")).map(read),
    pairs: names
      .filter((name) => name.endsWith(".cert") && names.includes(name.replace(/\.cert$/, ".key")))
      .map((name) => ({ cert: read(name), key: read(name.replace(/\.cert$/, ".key")) })),
  };
}
