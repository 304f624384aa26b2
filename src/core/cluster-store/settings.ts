// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../lib/base/errors.ts";
import { familyOf, formatHostPort, type IpAddress, isLoopback, isUnspecified, tryParseIp } from "../../lib/base/ip.ts";
import { getOwn } from "../../lib/base/records.ts";
import { shownUrl } from "../../lib/base/shown-url.ts";
import type { LinkInfo } from "../kernel/mod.ts";

/** The parsed options `cluster-store`, `cluster-advertise` and `cluster-store-opts`. */
export interface ClusterStoreSettings {
  /** The URL as it was given, for `docker info`. */
  readonly url: string;
  readonly kind: "consul" | "etcd";
  /** The addresses as `host:port`, in the order in which they are tried. */
  readonly addresses: readonly string[];
  /** The prefix of every key. It is empty or has no slash at its end. */
  readonly prefix: string;
  /** The address for other hosts, as `ip:port` or `interface:port`; empty if they cannot reach this host. */
  readonly advertise: string;
  /** The folder where hosts register, without the prefix. */
  readonly nodesPath: string;
  readonly heartbeatMs: number;
  readonly ttlMs: number;
  /** Paths of PEM files. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | undefined;
  /** How long a host must be gone before its addresses are free again; 0 means never. */
  readonly forgetAfterMs: number;
  /** A sentence for each unknown option. dockerd ignores them. */
  readonly warnings: readonly string[];
}

export interface GivenClusterStore {
  readonly store: string;
  readonly advertise: string;
  readonly options: Readonly<Record<string, string>>;
}

const defaultPorts = { consul: 8500, etcd: 2379 } as const;
const defaultHeartbeatSeconds = 20;
const heartbeatsPerTtl = 3;
const defaultForgetSeconds = 600;
/** Consul's sessions last at least 10 s, and a session lasts half of the requested time. */
const shortestConsulTtlSeconds = 20;
const knownOptions: ReadonlySet<string> = new Set([
  ...["discovery.heartbeat", "discovery.ttl", "kv.cacertfile", "kv.certfile", "kv.keyfile", "kv.path"],
  "weft.forget-after",
]);

/**
 * Parses the options; undefined if they name no store. Pure. @throws {SyntaxError} in dockerd's words if it has any.
 */
export function parseClusterStore(given: GivenClusterStore): ClusterStoreSettings | undefined {
  const { store, advertise, options } = given;
  if (store === "") {
    if (advertise !== "") {
      const text =
        "invalid cluster configuration. --cluster-advertise must be accompanied by --cluster-store configuration";
      throw new SyntaxError(text);
    }
    if (Object.keys(options).length > 0) throw new SyntaxError("--cluster-store-opt needs --cluster-store");
    return undefined;
  }
  if (/^[^/]*\/\/[^/]*@/.test(store)) {
    const remedy = "use kv.certfile and kv.keyfile, or CONSUL_HTTP_TOKEN or CONSUL_HTTP_AUTH for Consul";
    throw new SyntaxError(`--cluster-store cannot have a user or password: ${remedy}`);
  }
  const match = /^(consul|etcd):\/\/([^/]+)(?:\/(.*))?$/s.exec(store);
  if (match === null) {
    // compat: dockerd's words.
    const failure = "discovery initialization failed (discovery service not supported)";
    const expected = "consul://HOST:PORT or etcd://HOST:PORT, with several hosts as HOST:PORT,HOST:PORT";
    throw new SyntaxError(`${failure}: --cluster-store is ${JSON.stringify(shownUrl(store))}, expected ${expected}`);
  }
  const [, kind, hosts = "", path = ""] = match as unknown as [string, "consul" | "etcd", string, string?];
  if (advertise !== "") splitAdvertise(advertise);
  return {
    url: store,
    kind,
    addresses: hosts.split(",").map((host) => parseAddress(host, defaultPorts[kind], store)),
    prefix: trimmed(path),
    advertise,
    nodesPath: trimmed(options["kv.path"] ?? "") || "docker/nodes",
    ...parsePeriods(options, kind),
    tls: parseTls(options),
    forgetAfterMs: seconds(options, "weft.forget-after", defaultForgetSeconds, 0) * 1000,
    warnings: Object.keys(options)
      .filter((name) => !knownOptions.has(name))
      .map((name) => `--cluster-store-opt ${name} has no effect: expected one of ${[...knownOptions].join(", ")}`),
  };
}

/**
 * The address at which other hosts reach this one. The port only tells hosts apart.
 * @throws {EngineError} in dockerd's words.
 */
export function resolveAdvertise(
  advertise: string,
  links: readonly LinkInfo[],
): { readonly address: IpAddress; readonly port: string; readonly key: string } {
  const { host, port } = splitAdvertise(advertise);
  const refuse = (reason: string) => new EngineError("invalid", `discovery advertise parsing failed (${reason})`);
  const ip = tryParseIp(host);
  if (ip !== undefined) {
    if (familyOf(ip) === 4 && !isUnspecified(ip)) return { address: ip, port, key: `${ip}:${port}` };
    throw refuse(`--cluster-advertise is ${advertise}: it must be an IPv4 address that other hosts can reach`);
  }
  const link = links.find(({ name }) => name === host);
  if (link === undefined) {
    throw refuse(
      `invalid cluster advertise IP address or interface name (${advertise}) : route ip+net: no such network interface`,
    );
  }
  const found = link.addresses.map(({ address }) => address).find((own) => familyOf(own) === 4 && !isLoopback(own));
  if (found === undefined) throw refuse(`couldnt find a valid ip-address in interface ${advertise}`);
  return { address: found, port, key: `${found}:${port}` };
}

function splitAdvertise(text: string): { readonly host: string; readonly port: string } {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text);
  if (match !== null && Number(match[3]) <= 65535) return { host: match[1] ?? match[2] ?? "", port: match[3] ?? "" };
  // compat: up to the second colon.
  const reason = `invalid --cluster-advertise configuration: ${text}: expected ADDRESS:PORT or INTERFACE:PORT`;
  throw new SyntaxError(`discovery advertise parsing failed (${reason})`);
}

function parseAddress(text: string, defaultPort: number, store: string): string {
  const match = /^(\[[0-9a-f:.]+\]|[a-z0-9_.-]+)(?::(\d{1,5}))?$/i.exec(text.trim());
  const port = Number(match?.[2] ?? defaultPort);
  if (match === null || port < 1 || port > 65535) {
    throw new SyntaxError(
      `--cluster-store is ${JSON.stringify(shownUrl(store))}: ${JSON.stringify(text)} is not HOST:PORT`,
    );
  }
  return formatHostPort((match[1] ?? "").replace(/^\[|\]$/g, ""), port);
}

function parsePeriods(options: GivenClusterStore["options"], kind: ClusterStoreSettings["kind"]) {
  const isGiven = (name: string) => getOwn(options, name) !== undefined;
  const givenTtl = seconds(options, "discovery.ttl", 0, 1);
  const heartbeat = isGiven("discovery.heartbeat")
    ? seconds(options, "discovery.heartbeat", 0, 1)
    : isGiven("discovery.ttl")
      ? givenTtl / heartbeatsPerTtl
      : defaultHeartbeatSeconds;
  const ttl = isGiven("discovery.ttl") ? givenTtl : heartbeat * heartbeatsPerTtl;
  if (ttl <= heartbeat) throw new SyntaxError("discovery.ttl timer must be greater than discovery.heartbeat");
  if (kind === "consul" && ttl < shortestConsulTtlSeconds) {
    throw new SyntaxError(`discovery.ttl is ${ttl}: Consul needs at least ${shortestConsulTtlSeconds}`);
  }
  return { heartbeatMs: heartbeat * 1000, ttlMs: ttl * 1000 };
}

function seconds(options: GivenClusterStore["options"], name: string, fallback: number, min: 0 | 1): number {
  const text = getOwn(options, name);
  if (text === undefined) return fallback;
  if (/^-?0*$/.test(text) ? min === 1 : text.startsWith("-")) throw new SyntaxError(`${name} must be positive`);
  if (!/^\d{1,8}$/.test(text)) throw new SyntaxError(`${name} is ${JSON.stringify(text)}: expected whole seconds`);
  return Number(text);
}

/**
 * Parses the paths of the certificates and the key. @throws {SyntaxError} if only some are given. dockerd would then
 * connect without TLS, which sends everything in clear.
 */
function parseTls(options: GivenClusterStore["options"]): ClusterStoreSettings["tls"] {
  const names = ["kv.cacertfile", "kv.certfile", "kv.keyfile"] as const;
  const [ca = "", cert = "", key = ""] = names.map((name) => options[name]);
  const missing = names.filter((name) => (options[name] ?? "") === "");
  if (missing.length === names.length) return undefined;
  if (missing.length > 0) {
    throw new SyntaxError(`TLS to the cluster store needs ${names.join(", ")}: ${missing.join(" and ")} missing`);
  }
  return { ca, cert, key };
}

function trimmed(path: string): string {
  return path.replace(/^\/+|\/+$/g, "");
}
