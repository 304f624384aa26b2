import assert from "node:assert/strict";
import { createSecureServer, type ServerHttp2Stream } from "node:http2";
import { before, describe, it } from "node:test";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { systemClock } from "../../lib/base/clock.ts";
import { systemRandom } from "../../lib/base/random.ts";
import type { Secret } from "../../lib/base/secret.ts";
import { CA } from "../../lib/wire/gen/swarm_ca_pb.ts";
import { createAuthority, crossSign, signNodeCertificate } from "./ca/authority.ts";
import { type Authority, caServerName, managerServerName, type Role } from "./ca/model.ts";
import { createCertificateRequest } from "./ca/request.ts";
import { isForeignCertificate } from "./ca/tls-errors.ts";
import { certificatePem, importSigningKey, x509 } from "./ca/x509.ts";
import { dialManager, type Trust } from "./connection.ts";

const sources = { clock: systemClock, random: systemRandom };
const dayMs = 86_400_000;

interface Shown {
  readonly chainPem: Uint8Array;
  readonly keyPem: Secret<string>;
}

async function issue(authority: Authority, role: Role, validityMs = dayMs): Promise<Shown> {
  const { csrPem, keyPem } = await createCertificateRequest();
  const identity = { nodeId: "n".repeat(25), role, clusterId: "c".repeat(25) };
  return { keyPem, chainPem: await signNodeCertificate(authority, { csrPem, identity, validityMs }, sources) };
}

/** Signs a root as Go does it: both roots have one name, so Go leaves out which key signed. */
async function crossSignLikeGo(authority: Authority, newRootPem: Uint8Array): Promise<Uint8Array> {
  const old = new x509.X509Certificate(Buffer.from(authority.certificatePem).toString());
  const root = new x509.X509Certificate(Buffer.from(newRootPem).toString());
  const { key, algorithm } = await importSigningKey(authority.keyPem);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: root.subjectName,
    issuer: old.subjectName,
    publicKey: root.publicKey,
    signingKey: key,
    serialNumber: "0123456789",
    notBefore: root.notBefore,
    notAfter: root.notAfter,
    signingAlgorithm: algorithm,
    extensions: root.extensions,
  });
  return certificatePem(certificate);
}

/** Calls a manager that shows these credentials. Returns why the client refused it; undefined if it did not. */
async function refusal(shown: Shown, trust: Trust): Promise<ConnectError | undefined> {
  let calls = 0;
  const server = createSecureServer({ key: shown.keyPem.reveal(), cert: Buffer.from(shown.chainPem) });
  server.on("sessionError", () => {});
  server.on("stream", (stream: ServerHttp2Stream) => {
    calls += 1;
    stream.on("error", () => {});
    const headers = { ":status": 200, "content-type": "application/grpc", "grpc-status": String(Code.Unimplemented) };
    stream.respond(headers, { endStream: true });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const connection = dialManager(`127.0.0.1:${(server.address() as { port: number }).port}`, trust);
  try {
    await createClient(CA, connection.transport).getRootCACertificate({}, { timeoutMs: 10_000 });
    return assert.fail("the call was answered");
  } catch (error) {
    assert.ok(error instanceof ConnectError, String(error));
    const isThrough = error.code === Code.Unimplemented;
    assert.equal(calls, isThrough ? 1 : 0, "who is not known is told nothing");
    return isThrough ? undefined : error;
  } finally {
    connection.close();
    await new Promise((resolve) => server.close(resolve));
  }
}

describe("a manager that is dialled", () => {
  let [older, newer, unknownClient] = [] as unknown as [Authority, Authority, Authority];
  const trusting = ({ certificatePem: rootPem }: Authority, own?: Shown): Trust => {
    return { kind: "root", rootPem, serverName: managerServerName, ...(own === undefined ? {} : { own }) };
  };

  before(async () => {
    [older, newer, unknownClient] = (await Promise.all([1, 2, 3].map(() => createAuthority(sources)))) as [
      Authority,
      Authority,
      Authority,
    ];
  });

  it("is known by the root, under a manager's names", async () => {
    const manager = await issue(older, "manager");
    assert.equal(await refusal(manager, trusting(older)), undefined);
    assert.equal(await refusal(manager, { ...trusting(older), serverName: caServerName } as Trust), undefined);
    assert.equal(await refusal(manager, { kind: "none" }), undefined);
  });

  it("is known by the old and the new root during a rotation, dockerd's too", async () => {
    for (const sign of [
      crossSignLikeGo,
      (...args: Parameters<typeof crossSignLikeGo>) => crossSign(...args, sources),
    ]) {
      const intermediatesPem = await sign(older, newer.certificatePem);
      const manager = await issue({ ...newer, intermediatesPem }, "manager");
      assert.equal(await refusal(manager, trusting(older)), undefined);
      assert.equal(await refusal(manager, trusting(newer)), undefined);
      assert.ok(await refusal(manager, trusting(unknownClient)));
      // This manager renewed its certificate after the rotation had ended. The node was asleep in between, and already
      // has a certificate of the new root.
      const later = await issue(newer, "manager");
      assert.ok(await refusal(later, trusting(older)));
      assert.equal(
        await refusal(later, trusting(older, await issue({ ...newer, intermediatesPem }, "worker"))),
        undefined,
      );
    }
  });

  it("is refused when it is of another root, before it is sent anything", async () => {
    const error = await refusal(await issue(unknownClient, "manager"), trusting(older));
    assert.match(error?.message ?? "", /is not signed by its issuer/);
    assert.ok(isForeignCertificate(error));
  });

  it("is refused when it is a worker, or out of date, or signed by who is no authority", async () => {
    const worker = await issue(older, "worker");
    const asWorker = await refusal(worker, trusting(older));
    assert.match(
      asWorker?.message ?? "",
      /not a manager's certificate: it is for DNS:swarm-worker, .* not for swarm-manager/,
    );
    assert.ok(!isForeignCertificate(asWorker));
    assert.match(
      (await refusal(await issue(older, "manager", -1000), trusting(older)))?.message ?? "",
      /is valid from/,
    );
    const forger: Authority = {
      certificatePem: worker.chainPem,
      keyPem: worker.keyPem,
      intermediatesPem: worker.chainPem,
    };
    const forged = await refusal(await issue(forger, "manager"), trusting(older));
    assert.match(forged?.message ?? "", /is not signed by its issuer/);
  });
});
