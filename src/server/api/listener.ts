import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { chmod, chown, lstat, readFile, stat, unlink } from "node:fs/promises";
import { connect, type Server } from "node:net";
import { createSecureContext, type TlsOptions } from "node:tls";
import type { SocketFiles } from "../../core/kernel/mod.ts";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import { findHostGroup } from "../../lib/base/host-group.ts";
import { formatHostPort } from "../../lib/base/ip.ts";
import type { Log } from "../../lib/base/log.ts";
import { ifMissing, ifUnreadable } from "../../lib/base/missing.ts";
import { serviceVariables } from "../../lib/base/service-variables.ts";
import { activatedDescriptors, unixSocketPath } from "./socket-activation.ts";

/** The parsed value of one `-H` option. */
export type Listener =
  | { readonly kind: "unix"; readonly path: string; readonly group: string }
  | { readonly kind: "tcp"; readonly host: string; readonly port: number; readonly tls: TlsFiles | undefined }
  | {
      /** Sockets that systemd has opened: all of them, or one by number or name. */
      readonly kind: "fd";
      readonly wanted: string;
      readonly tls: TlsFiles | undefined;
      /** Whether a socket other than a unix socket may be served even if clients are not verified. */
      readonly allowsPlainTcp: boolean;
    };

export interface TlsFiles {
  readonly certificateFile: string;
  readonly keyFile: string;
  /** undefined: clients need no certificate. */
  readonly clientCaFile: string | undefined;
}

export interface Listening {
  readonly address: string;
  readonly close: () => Promise<void>;
}

const defaultGroup = "docker";

/** Makes the server for a socket. If it is not local, processes of other hosts can reach it. */
type Front = (tls: TlsOptions | undefined, isLocal: boolean) => Server;

interface ListenContext {
  readonly front: Front;
  readonly socketFiles: SocketFiles;
  readonly log: Log;
}

/**
 * Starts to listen, and yields each socket as soon as it must be closed again. A unix socket that nobody uses is
 * replaced, and one in use is refused. One that several listeners name is served once.
 */
export async function* listenAll(listeners: readonly Listener[], context: ListenContext): AsyncGenerator<Listening> {
  const { front, log } = context;
  const served = [...(await socketPathsOf(listeners.filter(({ kind }) => kind === "fd")))];
  // Sockets from systemd come last. If another one fails, they must still be open to give clients the reason.
  const ordered = listeners.toSorted((a, b) => Number(a.kind === "fd") - Number(b.kind === "fd"));
  for (const listener of ordered) {
    if (listener.kind !== "unix" && listener.tls !== undefined) await checkKeyFile(listener.tls.keyFile, log);
    switch (listener.kind) {
      case "unix":
        if (await isAmong(listener.path, served)) break;
        yield await listenUnix(listener, context);
        served.push(listener.path);
        break;
      case "tcp":
        yield await listenTcp(listener, front);
        break;
      case "fd":
        for (const descriptor of activatedDescriptors(listener.wanted, serviceVariables(), process.pid)) {
          const path = await unixSocketPath(descriptor);
          yield await listenOnActivatedSockets({ descriptor, isUnix: path !== undefined }, listener, front);
        }
    }
  }
}

/** The paths of the unix sockets on which these listeners will serve. */
export async function socketPathsOf(listeners: readonly Listener[]): Promise<readonly string[]> {
  const paths = listeners.flatMap((listener) => {
    if (listener.kind !== "fd") return Promise.resolve(listener.kind === "unix" ? listener.path : undefined);
    return activatedDescriptors(listener.wanted, serviceVariables(), process.pid).map(unixSocketPath);
  });
  return (await Promise.all(paths)).filter((path) => path !== undefined);
}

/** Whether one of the other paths leads to the same file, as /var/run/docker.sock and /run/docker.sock do. */
async function isAmong(path: string, others: readonly string[]): Promise<boolean> {
  const [file, ...files] = await Promise.all([path, ...others].map((one) => stat(one).catch(ifMissing(undefined))));
  return file !== undefined && files.some((other) => other?.dev === file.dev && other.ino === file.ino);
}

async function listenOnActivatedSockets(
  { descriptor, isUnix }: { readonly descriptor: number; readonly isUnix: boolean },
  { tls, allowsPlainTcp }: Extract<Listener, { kind: "fd" }>,
  front: Front,
): Promise<Listening> {
  if (!isUnix && tls?.clientCaFile === undefined && !allowsPlainTcp) {
    throw new EngineError(
      "invalid",
      `cannot serve descriptor ${descriptor}: it is not a unix socket, and without --tlsverify everybody who reaches it is root on this host`,
    );
  }
  // compat: unix sockets never use TLS.
  const server = front(isUnix || tls === undefined ? undefined : await readTls(tls), isUnix);
  await listening(server, { fd: descriptor });
  return { address: `fd://${descriptor}`, close: () => closed(server) };
}

async function listenTcp(listener: Extract<Listener, { kind: "tcp" }>, front: Front): Promise<Listening> {
  const server = front(listener.tls === undefined ? undefined : await readTls(listener.tls), false);
  await listening(server, { host: listener.host, port: listener.port });
  const bound = server.address();
  const port = typeof bound === "object" && bound !== null ? bound.port : listener.port;
  return { address: `tcp://${formatHostPort(listener.host, port)}`, close: () => closed(server) };
}

async function listenUnix(
  listener: Extract<Listener, { kind: "unix" }>,
  { front, socketFiles }: ListenContext,
): Promise<Listening> {
  const groupId = await findHostGroup(listener.group);
  if (groupId === undefined && listener.group !== "" && listener.group !== defaultGroup) {
    // compat: only the default group may be missing.
    throw new EngineError("invalid", `cannot listen on ${listener.path}: group ${listener.group} not found`);
  }
  if (!socketFiles.has(listener.path)) await clearStaleSocket(listener.path);
  const socket = socketFiles.open(listener.path);
  try {
    if (groupId !== undefined) await chown(listener.path, 0, groupId);
  } catch (error) {
    // A user namespace may lack the default group.
    if (listener.group !== defaultGroup) throw error;
  }
  await chmod(listener.path, 0o660);
  const server = front(undefined, true);
  await listening(server, { fd: socket.descriptor });
  const close = () => {
    socket[Symbol.dispose]();
    return closed(server);
  };
  return { address: `unix://${listener.path}`, close };
}

async function clearStaleSocket(path: string): Promise<void> {
  const found = await lstat(path).catch(ifMissing(undefined));
  if (found === undefined) return;
  if (!found.isSocket()) throw new EngineError("conflict", `cannot listen on ${path}: it exists and is not a socket`);
  if (await responses(path)) {
    throw new EngineError("conflict", `cannot listen on ${path}: another daemon is listening there`);
  }
  await unlink(path);
}

function responses(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect(path);
    probe.once("connect", () => {
      probe.destroy();
      resolve(true);
    });
    probe.once("error", () => resolve(false));
  });
}

/**
 * Warns if everybody can read the key, since whoever has it can pretend to be this server. This is no error, because
 * dockerd ignores it.
 */
async function checkKeyFile(path: string, log: Log): Promise<void> {
  // A missing file is reported when it is read.
  const mode = (await stat(path).catch(ifUnreadable(undefined)))?.mode ?? 0;
  if ((mode & 0o007) === 0) return;
  const octal = `0${(mode & 0o777).toString(8)}`;
  log.warn("the API's private key is world-readable: run chmod 0600 on it", {
    file: path,
    mode: octal,
  });
}

/**
 * Reads the files.
 * @throws {EngineError} which names the file that cannot be used.
 */
async function readTls(files: TlsFiles): Promise<TlsOptions> {
  const read = async (what: string, path: string) => {
    try {
      return await readFile(path);
    } catch (cause) {
      // compat: the text begins as dockerd's does.
      const text = `invalid TLS configuration: could not read ${what} ${path}: ${messageOf(cause)}`;
      throw new EngineError("invalid", text, { cause });
    }
  };
  // The files are read one after another, so that the first missing one is always the one reported.
  const cert = await read("certificate", files.certificateFile);
  const key = await read("key", files.keyFile);
  const ca = files.clientCaFile === undefined ? undefined : await read("CA certificate", files.clientCaFile);
  if (ca !== undefined && !holdsCertificate(ca)) {
    throw new EngineError("invalid", `invalid TLS configuration: no usable certificate in ${files.clientCaFile}`);
  }
  try {
    createSecureContext({ cert, key, ca });
  } catch (cause) {
    const paths = `${files.certificateFile}, ${files.keyFile}${ca === undefined ? "" : `, ${files.clientCaFile}`}`;
    const text = `invalid TLS configuration: no usable certificate and key in ${paths}: ${messageOf(cause)}`;
    throw new EngineError("invalid", text, { cause });
  }
  const verify = ca === undefined ? {} : { ca, requestCert: true, rejectUnauthorized: true };
  return { cert, key, minVersion: "TLSv1.2", ...verify };
}

/** Whether a file contains a certificate. OpenSSL accepts a file without any, and then refuses every client. */
function holdsCertificate(pem: Buffer): boolean {
  try {
    return new X509Certificate(pem) !== undefined;
  } catch {
    return false;
  }
}

async function listening(server: Server, where: { host: string; port: number } | { fd: number }): Promise<void> {
  await once(server.listen(where), "listening");
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    // New connections are refused from now on. The API server ends the open ones.
    resolve();
  });
}
