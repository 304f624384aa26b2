import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { EngineError, messageOf } from "../../../../lib/base/errors.ts";
import { pathExists } from "../../../../lib/base/missing.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import { shownUrl } from "../../../../lib/base/shown-url.ts";

/** The directories where plugins announce themselves (reference: network-data-plane 12.1). */
export interface PluginDirectories {
  readonly sockets: string;
  readonly specs: readonly string[];
}

export const pluginDirectories: PluginDirectories = {
  sockets: "/run/docker/plugins",
  specs: ["/etc/docker/plugins", "/usr/lib/docker/plugins"],
};

/** How a plugin is reached. */
export type PluginAddress =
  | { readonly kind: "unix"; readonly path: string }
  | { readonly kind: "http"; readonly url: string }
  | { readonly kind: "https"; readonly url: string; readonly tls: PluginTls };

interface PluginTls {
  readonly verifies: boolean;
  readonly caFile: string | undefined;
  readonly certificateFile: string | undefined;
  readonly keyFile: string | undefined;
}

/**
 * Finds the plugin `name`: its socket, its `.spec` or its `.json`, in this order; undefined if there is none.
 *
 * @throws {EngineError} `invalid` for a file that does not parse.
 */
export function findPlugin(name: string, directories: PluginDirectories): PluginAddress | undefined {
  if (!isPluginName(name)) return undefined;
  for (const path of [`${name}.sock`, join(name, `${name}.sock`)]) {
    const socket = join(directories.sockets, path);
    if (isSocket(socket)) return { kind: "unix", path: socket };
  }
  for (const extension of [".spec", ".json"]) {
    for (const directory of directories.specs) {
      for (const path of [`${name}${extension}`, join(name, `${name}${extension}`)]) {
        const file = join(directory, path);
        const text = tryRead(file);
        if (text !== undefined) return extension === ".spec" ? parseSpec(file, text) : parseJson(file, text);
      }
    }
  }
  return undefined;
}

/** Whether the name stays inside the plugins' directories. */
function isPluginName(name: string): boolean {
  return name !== "" && !name.includes("/") && !name.includes("\0") && name !== "." && name !== "..";
}

/** Parses a `.spec` file, which contains one URL. Its scheme is mandatory. */
function parseSpec(file: string, text: string): PluginAddress {
  const url = text.trim();
  if (!/^(unix|tcp|http|https):\/\/./.test(url)) {
    throw new EngineError("invalid", `unknown protocol in plugin file ${file}: expected unix://, tcp:// or http://`);
  }
  const unverified = { verifies: false, caFile: undefined, certificateFile: undefined, keyFile: undefined };
  return addressOf(file, url, unverified);
}

function parseJson(file: string, text: string): PluginAddress {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    throw new EngineError("invalid", `plugin file ${file} is not JSON: ${messageOf(error)}`, { cause: error });
  }
  const { Addr: url, TLSConfig: tls } = (json ?? {}) as { Addr?: unknown; TLSConfig?: unknown };
  if (typeof url !== "string" || url === "") {
    throw new EngineError("invalid", `plugin file ${file} has no "Addr": expected the plugin's URL`);
  }
  const fields = (typeof tls === "object" && tls !== null ? tls : {}) as Readonly<Record<string, unknown>>;
  const name = (key: string) => {
    const value = getOwn(fields, key);
    return typeof value === "string" && value !== "" ? value : undefined;
  };
  const caFile = name("CAFile");
  return addressOf(file, url, {
    // compat: no CA, no verification.
    verifies: caFile !== undefined && fields["InsecureSkipVerify"] !== true,
    caFile,
    certificateFile: name("CertFile"),
    keyFile: name("KeyFile"),
  });
}

function addressOf(file: string, url: string, tls: PluginTls): PluginAddress {
  if (url.startsWith("unix://")) return { kind: "unix", path: url.slice("unix://".length) };
  const http = url.replace(/^tcp:\/\//, tls.certificateFile === undefined ? "http://" : "https://");
  if (!URL.canParse(http) || !/^https?:/.test(http)) {
    throw new EngineError(
      "invalid",
      `plugin file ${file} has an invalid address: ${JSON.stringify(shownUrl(url))} is not a URL`,
    );
  }
  return http.startsWith("https:") ? { kind: "https", url: http, tls } : { kind: "http", url: http };
}

function isSocket(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isSocket() === true;
}

function tryRead(path: string): string | undefined {
  return pathExists(path) ? readFileSync(path, "utf8") : undefined;
}
