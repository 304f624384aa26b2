import { BlockList, isIP } from "node:net";
import { getOwn } from "./records.ts";

/** The settings for proxies and exceptions, named as in the environment. */
export type ProxyEnvironment = Readonly<Record<string, string | undefined>>;

type Port = string;
type Matcher = (host: string, port: Port) => boolean;

/**
 * The proxy for a request; undefined for a direct connection. compat: reads the variables as Go does, upper case first.
 * NO_PROXY has hosts (with their subdomains), `.domain` and `*.domain` (subdomains only), addresses, networks (CIDR),
 * optional ports except for networks, or `*`. Requests to this machine never use a proxy. Pure.
 */
export function proxyFor(url: string, environment: ProxyEnvironment): string | undefined {
  const { protocol, hostname, port } = new URL(url);
  const name = protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const proxy = variable(environment, name);
  if (proxy === "") return undefined;
  const host = hostname.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  if (host === "localhost" || isLoopback(host)) return undefined;
  const wantedPort = port === "" ? (protocol === "https:" ? "443" : "80") : port;
  const excepted = variable(environment, "NO_PROXY")
    .split(",")
    .map((entry) => entry.trim().toLowerCase());
  if (excepted.some((entry) => entry !== "" && matcherOf(entry)(host, wantedPort))) return undefined;
  return /^[a-z0-9]+:\/\//i.test(proxy) ? proxy : `http://${proxy}`;
}

/** The value of a variable, which may be written in upper or lower case; empty if it is not set. Pure. */
export function variable(environment: ProxyEnvironment, name: string): string {
  return getOwn(environment, name) || getOwn(environment, name.toLowerCase()) || "";
}

/** The proxies as variables for a program, in both spellings, because programs differ in which one they read. Pure. */
export function proxyVariables(environment: ProxyEnvironment): Readonly<Record<string, string>> {
  const names = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"].filter((name) => variable(environment, name) !== "");
  return Object.fromEntries(
    names.flatMap((name) => [name, name.toLowerCase()].map((spelt) => [spelt, variable(environment, name)])),
  );
}

function matcherOf(entry: string): Matcher {
  if (entry === "*") return () => true;
  const network = /^(.+)\/(\d{1,3})$/.exec(entry);
  if (network !== null) return inNetwork(network[1] as string, Number(network[2]));
  const { host, port } = splitPort(entry);
  const isPort = (wanted: Port) => port === "" || port === wanted;
  if (isIP(host) !== 0) return (wanted, wantedPort) => isSameAddress(host, wanted) && isPort(wantedPort);
  const domain = host.replace(/^\*\./, ".");
  if (domain === "") return () => false;
  const below = domain.startsWith(".") ? domain : `.${domain}`;
  return (wanted, wantedPort) => (wanted.endsWith(below) || wanted === domain) && isPort(wantedPort);
}

function splitPort(entry: string): { readonly host: string; readonly port: Port } {
  const bracketed = /^\[(.*)\](?::(\d+))?$/.exec(entry);
  if (bracketed !== null) return { host: bracketed[1] as string, port: bracketed[2] ?? "" };
  const named = /^([^:]*):(\d+)$/.exec(entry);
  return named === null ? { host: entry, port: "" } : { host: named[1] as string, port: named[2] as string };
}

/**
 * Returns a function that says whether an address is in the network. It returns false for an address of the other
 * family, and for a text that is no address. Pure.
 */
export function inNetwork(network: string, prefix: number): (address: string) => boolean {
  const family = isIP(network);
  if (family === 0 || prefix > (family === 6 ? 128 : 32)) return () => false;
  const subnet = new BlockList();
  subnet.addSubnet(network, prefix, family === 6 ? "ipv6" : "ipv4");
  return (address) => isIP(address) === family && subnet.check(address, family === 6 ? "ipv6" : "ipv4");
}

function isSameAddress(one: string, other: string): boolean {
  return inNetwork(one, isIP(one) === 6 ? 128 : 32)(other);
}

/** Made at the first use, because compiling Node's pattern for IPv6 would delay the start of each command. */
let loopbacks: readonly ((address: string) => boolean)[] | undefined;

export function isLoopback(address: string): boolean {
  loopbacks ??= [inNetwork("127.0.0.0", 8), inNetwork("::1", 128)];
  return loopbacks.some((contains) => contains(address));
}
