// A manager's port 2377 on a loopback address, with certificates of every kind for callers, and calls that are made of
// single frames.
import { readdirSync } from "node:fs";
import { type ClientHttp2Session, connect, type SecureClientSessionOptions } from "node:http2";
import { create, type DescService } from "@bufbuild/protobuf";
import { systemClock } from "../../src/lib/base/clock.ts";
import { silentLog } from "../../src/lib/base/log.ts";
import { systemRandom } from "../../src/lib/base/random.ts";
import { Secret } from "../../src/lib/base/secret.ts";
import { aesSeal, MemoryStore } from "../../src/lib/store/mod.ts";
import { IssueNodeCertificateRequestSchema } from "../../src/lib/wire/gen/swarm_ca_pb.ts";
import { Manager } from "../../src/swarm/manager/control/manager.ts";
import { createSwarm } from "../../src/swarm/manager/control/new-swarm.ts";
import { createAuthority, type Sources, signNodeCertificate } from "../../src/swarm/shared/ca/authority.ts";
import type { Authority, Identity, NodeCredentials } from "../../src/swarm/shared/ca/model.ts";
import { createCertificateRequest } from "../../src/swarm/shared/ca/request.ts";

export interface ManagerPort extends AsyncDisposable {
  readonly manager: Manager;
  readonly address: string;
  readonly port: number;
  readonly clusterId: string;
  readonly authority: Authority;
  /** The manager's own credentials. */
  readonly own: NodeCredentials;
  /** Adds a node to the store, with a certificate. */
  admit(): Promise<{ readonly id: string; readonly credentials: NodeCredentials }>;
}

const sources: Sources = { clock: systemClock, random: systemRandom };

export async function openManagerPort(address: string, port = 2377): Promise<ManagerPort> {
  const shared = { ...sources, store: new MemoryStore(), seal: aesSeal(systemRandom.bytes(32)), log: silentLog };
  const { objects, nodeId, credentials } = await createSwarm(shared, {
    spec: undefined,
    addressPools: ["10.0.0.0/8"],
    subnetSize: 24,
    dataPathPort: 4789,
    availability: 0,
    hostSubnets: [],
  });
  const manager = await Manager.open(
    {
      features: [],
      ...shared,
      objects,
      nodeId,
      credentials,
      listen: { address, portHostOrder: port },
      advertise: `${address}:${port}`,
    },
    new AbortController().signal,
  );
  const cluster = objects.cluster();
  const authority = {
    certificatePem: credentials.rootPem,
    keyPem: new Secret(new TextDecoder().decode(cluster.rootCa?.caKey)),
  };
  return {
    manager,
    address,
    port,
    clusterId: cluster.id,
    authority,
    own: credentials,
    async admit() {
      const { csrPem, keyPem } = await createCertificateRequest();
      const token = objects.cluster().rootCa?.joinTokens?.worker ?? "";
      const request = create(IssueNodeCertificateRequestSchema, { csr: csrPem, token });
      const { nodeId: id } = await manager.term.certificates.issue(
        request,
        { identity: undefined, address: "", isOurs: true },
        new AbortController().signal,
      );
      const chainPem = objects.get("node", id)?.certificate?.certificate ?? new Uint8Array();
      return { id, credentials: { keyPem, chainPem, rootPem: authority.certificatePem } };
    },
    [Symbol.asyncDispose]: () => manager[Symbol.asyncDispose](),
  };
}

/** Makes a certificate by any authority, for anybody, and for any time. */
export async function certificateFor(
  authority: Authority,
  identity: Identity,
  time: { readonly agoMs?: number; readonly validityMs?: number } = {},
): Promise<NodeCredentials> {
  const { csrPem, keyPem } = await createCertificateRequest();
  const clock = { ...systemClock, wall: () => new Date(Date.now() - (time.agoMs ?? 0)) };
  const chainPem = await signNodeCertificate(
    authority,
    { csrPem, identity, validityMs: time.validityMs ?? 3_600_000 },
    { ...sources, clock },
  );
  return { keyPem, chainPem, rootPem: authority.certificatePem };
}

export const anotherAuthority = (): Promise<Authority> => createAuthority(sources);

/** Every `service` of the generated code, so that new ones in the protos are found automatically. */
export async function servicesInProtos(): Promise<readonly DescService[]> {
  const folder = new URL("../../src/lib/wire/gen/", import.meta.url);
  const services: DescService[] = [];
  for (const file of readdirSync(folder).filter((name) => /^swarm_.*_pb\.ts$/.test(name))) {
    const exports = (await import(new URL(file, folder).href)) as Readonly<Record<string, { readonly kind?: string }>>;
    for (const item of Object.values(exports)) if (item?.kind === "service") services.push(item as DescService);
  }
  return services;
}

/** Opens an HTTP/2 connection that trusts any server, with or without a certificate of its own. */
export async function dial(
  to: Pick<ManagerPort, "address" | "port">,
  credentials?: Pick<NodeCredentials, "keyPem" | "chainPem">,
  more: SecureClientSessionOptions = {},
): Promise<ClientHttp2Session> {
  const own =
    credentials === undefined ? {} : { key: credentials.keyPem.reveal(), cert: Buffer.from(credentials.chainPem) };
  const session = connect(`https://${to.address}:${to.port}`, { ...own, rejectUnauthorized: false, ...more });
  await new Promise<void>((resolve, reject) => {
    session.once("connect", () => resolve());
    session.once("error", reject);
  });
  session.on("error", () => {});
  return session;
}

export interface Response {
  /** gRPC's code, or 0 for a stream that sent its first message; undefined if neither came in time. */
  readonly code: number | undefined;
  readonly message: string;
}

/** Makes one call. The body is sent as it is, and the first message or the end is the response. */
export function call(
  session: ClientHttp2Session,
  method: string,
  options: {
    readonly body?: Uint8Array;
    readonly headers?: Readonly<Record<string, string>>;
    readonly waitMs?: number;
  } = {},
): Promise<Response> {
  return new Promise((resolve) => {
    const stream = session.request({
      ":method": "POST",
      ":path": `/${method}`,
      "content-type": "application/grpc",
      te: "trailers",
      ...options.headers,
    });
    const settle = (code: number | undefined, message = "") => {
      clearTimeout(timer);
      resolve({ code, message: decodeURIComponent(message) });
      stream.close();
    };
    const timer = setTimeout(() => settle(undefined, "no answer"), options.waitMs ?? 5000);
    const read = (headers: Readonly<Record<string, unknown>>) => {
      const status = headers["grpc-status"];
      if (status !== undefined) settle(Number(status), String(headers["grpc-message"] ?? ""));
    };
    stream.on("response", read);
    stream.on("trailers", read);
    stream.on("error", (error) => settle(undefined, error.message));
    stream.on("close", () => settle(undefined, "closed"));
    // A stream's first message counts as success. After a unary call's message, the trailers follow immediately.
    stream.once("data", () => setTimeout(() => settle(0), 50));
    stream.end(options.body ?? frame(new Uint8Array()));
  });
}

/** Makes gRPC's length-prefixed message. */
export function frame(message: Uint8Array, isCompressed = false): Buffer {
  const head = Buffer.alloc(5);
  head[0] = isCompressed ? 1 : 0;
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}
