// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { type Cidr, formatCidr } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { backoffMs } from "../../../lib/base/retry.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import { capabilities, capabilitiesHeader } from "../../../lib/base/weft-0.9/capabilities.ts";
import { CA, NodeCA } from "../../../lib/wire/gen/swarm_ca_pb.ts";
import type { NodeSpec_Availability } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { IssuanceStatus_State } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { verifyChain, verifyRoots } from "../../shared/ca/chain.ts";
import { caServerName, type Identity, type NodeCredentials } from "../../shared/ca/model.ts";
import { createCertificateRequest } from "../../shared/ca/request.ts";
import { dialManager, type ManagerConnection } from "../../shared/connection.ts";
import { etcdHeader, type ManagerSupport, managerProblemHeader } from "../../shared/state/manager-support.ts";
import { isRoot, rootDigestOf } from "../../shared/tokens/tokens.ts";

// Reference: swarm-control-plane 4.

/** The kernel notices a lost manager sooner. A slow one would store one more node for each new attempt. */
const callTimeoutMs = 40_000;
const attempts = 5;
const retryMs = 2000;
const firstPollPauseMs = 1000;
const maxPollPauseMs = 30_000;
/** Codes with which a manager refuses for good, so that asking again does not help. */
const finalCodes: ReadonlySet<Code> = new Set([
  Code.InvalidArgument,
  Code.FailedPrecondition,
  Code.PermissionDenied,
  Code.NotFound,
]);

export interface Enrolled {
  readonly identity: Identity;
  readonly credentials: NodeCredentials;
  /** The manager that has just admitted this node, if its swarm has tunnels. */
  readonly underlayAt?: string;
}

interface EnrolmentDeps {
  readonly clock: Clock;
  readonly log: Log;
  /** Set with a manager's token: what this host can do as a manager, which is found out in the meantime. */
  readonly ability?: Promise<ManagerSupport>;
  /** The subnets of a joining host's docker_gwbridge. */
  readonly gatewaySubnets?: readonly Cidr[];
  /** Called in each attempt of a join, when this host has nothing to do but wait for the manager's signature. */
  readonly onWaiting?: () => void;
}

type CertificateRequest = Awaited<ReturnType<typeof createCertificateRequest>>;

/** Steps 1 to 5 of a join: fetches the root and checks it by the token's digest, makes a key and gets a certificate. */
export async function enrol(
  request: {
    readonly remoteAddresses: readonly string[];
    readonly token: Secret<string>;
    readonly availability: NodeSpec_Availability;
  },
  deps: EnrolmentDeps,
  signal: AbortSignal,
): Promise<Enrolled> {
  const digest = rootDigestOf(request.token);
  let failure: unknown;
  for (let attempt = 0; attempt < attempts; attempt++) {
    if (attempt > 0) await deps.clock.sleep(retryMs, signal);
    const address = request.remoteAddresses[attempt % request.remoteAddresses.length] as string;
    try {
      const [rootPem, key] = await Promise.all([
        fetchRoot(address, digest, deps.clock, signal),
        createCertificateRequest(),
      ]);
      // The request is sent in the turn of the event loop that ends the handshake.
      const onIdentity = () => void deps.clock.after(0, () => deps.onWaiting?.());
      using connection = closing(dialManager(address, { kind: "root", rootPem, serverName: caServerName, onIdentity }));
      const { token, availability } = request;
      const { hasUnderlay, ...enrolled } = await obtainCertificate(
        { transport: connection.transport, rootPem, key, token: token.reveal(), availability },
        deps,
        signal,
      );
      return { ...enrolled, ...(hasUnderlay && { underlayAt: address }) };
    } catch (error) {
      if (signal.aborted || isFinalRefusal(error)) throw error;
      deps.log.warn("cannot join yet", { manager: address, attempt: attempt + 1, error });
      failure = error;
    }
  }
  throw failure;
}

export function isFinalRefusal(error: unknown): boolean {
  return error instanceof EngineError || (error instanceof ConnectError && finalCodes.has(error.code));
}

/** Renews the certificate of a node. `transport` presents the current one. */
export async function renewCertificate(
  options: { readonly transport: Transport; readonly rootPem: Uint8Array },
  deps: EnrolmentDeps,
  signal: AbortSignal,
): Promise<Enrolled> {
  const key = await createCertificateRequest();
  return await obtainCertificate({ ...options, key, token: "", availability: 0 }, deps, signal);
}

async function fetchRoot(address: string, digest: string, clock: Clock, signal: AbortSignal): Promise<Uint8Array> {
  using connection = closing(dialManager(address, { kind: "none" }));
  const client = createClient(CA, connection.transport);
  const until = AbortSignal.any([signal, clock.timeout(callTimeoutMs)]);
  const { certificate } = await client.getRootCACertificate({}, { signal: until });
  if (!isRoot(certificate, digest)) {
    throw new EngineError("invalid", `remote CA does not match fingerprint. Expected: ${digest}`);
  }
  verifyRoots(certificate, clock.wall());
  return certificate;
}

async function obtainCertificate(
  options: {
    readonly transport: Transport;
    readonly rootPem: Uint8Array;
    readonly key: CertificateRequest;
    readonly token: string;
    readonly availability: NodeSpec_Availability;
  },
  { clock, ability, gatewaySubnets = [] }: EnrolmentDeps,
  signal: AbortSignal,
): Promise<Enrolled & { readonly hasUnderlay: boolean }> {
  const { rootPem, token, availability } = options;
  const { keyPem, csrPem } = options.key;
  const client = createClient(NodeCA, options.transport);
  const until = AbortSignal.any([signal, clock.timeout(callTimeoutMs)]);
  const { problem = "", etcd = "" } = (await ability) ?? {};
  const headers = {
    [managerProblemHeader]: problem,
    [etcdHeader]: etcd,
    [capabilitiesHeader]: capabilities.join(),
  };
  const { nodeId, weftUnderlay: hasUnderlay } = await client.issueNodeCertificate(
    { csr: csrPem, token, availability, weftUnderlay: true, weftGatewaySubnets: gatewaySubnets.map(formatCidr) },
    { signal: until, headers },
  );
  for (let polls = 0; ; polls++) {
    const chainPem = await pollCertificate(
      client,
      { nodeId, csrPem },
      AbortSignal.any([signal, clock.timeout(callTimeoutMs)]),
    );
    if (chainPem !== undefined) {
      const identity = verifyChain(chainPem, rootPem, clock.wall());
      return { identity, hasUnderlay, credentials: { keyPem, chainPem, rootPem } };
    }
    await clock.sleep(backoffMs({ firstMs: firstPollPauseMs, maxMs: maxPollPauseMs }, polls), signal);
  }
}

/** Requests the certificate; undefined if it is not ready yet. */
async function pollCertificate(
  client: ReturnType<typeof createClient<typeof NodeCA>>,
  wanted: { readonly nodeId: string; readonly csrPem: Uint8Array },
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  const { status, certificate } = await client.nodeCertificateStatus({ nodeId: wanted.nodeId }, { signal });
  if (status?.state === IssuanceStatus_State.FAILED) {
    throw new EngineError("invalid", `the manager refused to issue a certificate: ${status.err}`);
  }
  // The answer can be about an earlier request of this node (T6).
  const isOurs = certificate !== undefined && Buffer.from(certificate.csr).equals(wanted.csrPem);
  const isThere = status?.state === IssuanceStatus_State.ISSUED && certificate !== undefined;
  return isOurs && isThere ? certificate.certificate : undefined;
}

function closing(connection: ManagerConnection): ManagerConnection & Disposable {
  return { ...connection, [Symbol.dispose]: () => connection.close() };
}
