import { shell } from "../../base/foreign-text.ts";
import type { EntryPoint, ProxySettings } from "../haproxy/settings.ts";
import type { TraefikSettings } from "../traefik-settings/model.ts";
import { LabelError } from "./values.ts";

/** The part of a set of proxies that Traefik's labels are read against. */
export interface Listening extends Pick<ProxySettings, "httpPort" | "httpsPort" | "entryPoints"> {
  /**
   * Missing if release 0.2.0 or an earlier one switched Traefik's labels on. Such proxies serve only the routers that
   * 0.2.0 served, so that an upgrade opens no route.
   */
  readonly traefik?: TraefikSettings;
}

/**
 * Completes the settings of proxies that release 0.1.0 set up. If all routers of the swarm name the same entry point, it
 * is the one that these proxies have been serving. With several names, some may be meant to be private. Pure.
 */
export function withOnlyEntryPoint(proxies: Listening, named: ReadonlySet<string>): Listening {
  const [name = ""] = named;
  if (proxies.entryPoints !== undefined || named.size !== 1 || isStandardEntryPoint(name)) return proxies;
  return { ...proxies, entryPoints: { [name]: { port: proxies.httpPort } } };
}

export function isStandardEntryPoint(name: string): boolean {
  return Object.hasOwn(standardPorts, name);
}

const standardPorts = { web: "httpPort", http: "httpPort", websecure: "httpsPort", https: "httpsPort" } as const;

/** Which of the proxies' two ports a router is for. */
export interface RouterPorts {
  readonly isForHttp: boolean;
  readonly isForHttps: boolean;
}

/**
 * Reads the label that lists a router's entry points. A router without this label is for all ports. Unknown names are
 * ignored if another name is known, as in Traefik. Pure.
 * @throws if the router is for none of these proxies' ports.
 */
export function routerPorts(label: string, text = "", proxies: Listening): RouterPorts {
  const { httpPort, httpsPort, entryPoints = {} } = proxies;
  if (text === "") return { isForHttp: true, isForHttps: true };
  const standard = Object.entries(standardPorts).map(([name, port]) => [name, { port: proxies[port] }] as const);
  const known = new Map<string, EntryPoint>([...standard, ...Object.entries(entryPoints)]);
  const reasons: string[] = [];
  const ports = text.split(",").map((given) => {
    const name = given.trim().toLowerCase();
    const { port, address } = known.get(name) ?? {};
    if (port === undefined) {
      reasons.push(
        `${name || '""'} is unknown: set its port with ${shell`weft http enable --entrypoint ${name || "NAME"}=PORT`}`,
      );
    } else if (address !== undefined) {
      reasons.push(`${name} is port ${port} only at ${address}, but these proxies answer on every address of a node`);
    } else {
      reasons.push(`${name} is port ${port}, but these proxies use ${httpPort} and ${httpsPort}`);
    }
    return address === undefined ? port : undefined;
  });
  const found = { isForHttp: ports.includes(httpPort), isForHttps: ports.includes(httpsPort) };
  if (found.isForHttp || found.isForHttps) return found;
  throw new LabelError(label, reasons.join("; "));
}
