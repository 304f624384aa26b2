import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import type { TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { systemClock } from "../../../lib/base/clock.ts";
import { systemRandom } from "../../../lib/base/random.ts";
import { makeCertificate, type TestCertificate } from "../../../lib/base/testing-certificate.ts";
import { needsProgram } from "../../../lib/base/testing-programs.ts";
import { createAuthority, crossSign, signNodeCertificate } from "./authority.ts";
import { createRootRequest } from "./cross-sign-request.ts";
import { ExternalCas } from "./external-cas.ts";
import type { Authority, Identity, NodeCredentials } from "./model.ts";
import { createCertificateRequest } from "./request.ts";
import { verifyCrossSigned, verifySignedNode } from "./verify-external.ts";

const run = promisify(execFile);
const sources = { clock: systemClock, random: systemRandom };
const signal = new AbortController().signal;
const identity: Identity = { nodeId: "n".repeat(25), role: "manager", clusterId: "c".repeat(25) };
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

let directory: string;
let authority: Authority;
let own: Pick<NodeCredentials, "chainPem" | "keyPem">;
let server: Server;
let url: string;
let answer: { readonly status: number; readonly body: string };
let requested: { readonly body: string; readonly isKnown: boolean };

async function issue(by: Authority, to: Identity = identity) {
  const { csrPem, keyPem } = await createCertificateRequest();
  const request = { csrPem, identity: to, validityMs: 3_600_000 };
  return { csrPem, keyPem, chainPem: await signNodeCertificate(by, request, sources) };
}

function serverPair(name: string): TestCertificate {
  const issuer = { cert: authority.certificatePem, key: authority.keyPem.reveal() };
  return makeCertificate({ subject: "/CN=ca", names: [name], keyType: "rsa:2048", issuer });
}

async function setUp(): Promise<void> {
  directory = await mkdtemp(join(tmpdir(), "weft-external-"));
  authority = await createAuthority(sources);
  own = await issue(authority);
  server = createServer(
    {
      ...serverPair("IP:127.0.0.1"),
      ca: text(authority.certificatePem),
      requestCert: true,
      rejectUnauthorized: false,
    },
    (request, response) => {
      const chunks: Buffer[] = [];
      request.on("data", (chunk: Buffer) => chunks.push(chunk));
      request.on("end", () => {
        requested = { body: Buffer.concat(chunks).toString(), isKnown: (request.socket as TLSSocket).authorized };
        response.writeHead(answer.status).end(answer.body);
      });
    },
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/cfssl/sign`;
}

// A `before` hook would not do: if a name filter matches no test, `after` runs while that hook is still at work.
if (!needsProgram("openssl").skip) {
  await setUp();
  after(async () => {
    await new Promise((resolve) => server.close(resolve));
    await rm(directory, { recursive: true, force: true });
  });
}

const externalCas = new ExternalCas({ clock: systemClock, credentials: () => own });

async function sign(reply: unknown, where = [url], trust = authority.certificatePem): Promise<Uint8Array> {
  answer = { status: 200, body: typeof reply === "string" ? reply : JSON.stringify(reply) };
  const { csrPem } = await createCertificateRequest();
  const order = { csrPem, subject: { CN: "x", names: [{ OU: "swarm-worker", O: "c" }] }, hosts: ["swarm-worker", "x"] };
  return await externalCas.sign(where, order, trust, signal);
}

describe("an external CA", needsProgram("openssl"), () => {
  it("is shown the manager's certificate, sent the subject and names, and its certificate is taken", async () => {
    const signed = await sign({ success: true, result: { certificate: "PEM" }, errors: [], messages: [] });
    assert.equal(text(signed), "PEM");
    assert.ok(requested.isKnown);
    const { certificate_request, ...rest } = JSON.parse(requested.body);
    assert.match(certificate_request, /^-----BEGIN CERTIFICATE REQUEST-----/);
    assert.deepEqual(rest, {
      subject: { CN: "x", names: [{ OU: "swarm-worker", O: "c" }] },
      hosts: ["swarm-worker", "x"],
    });
    await externalCas.check(url, authority.certificatePem, signal);
  });

  it("is passed over for the next one when it fails", async () => {
    const dead = "https://127.0.0.1:9/api/v1/cfssl/sign";
    const good = { success: true, result: { certificate: "PEM" } };
    assert.equal(text(await sign(good, [dead, url])), "PEM");
    await assert.rejects(
      sign(good, [dead]),
      /external CA https:\/\/127.0.0.1:9\/.*: it cannot be reached \(ECONNREFUSED\)/,
    );
    await assert.rejects(externalCas.check(dead, authority.certificatePem, signal), /it cannot be reached/);
  });

  it("fails with the reason: another root, a refusal, a response that is too long or none", async () => {
    const other = await createAuthority(sources);
    const foreign = /its certificate is not signed by the swarm's root CA/;
    await assert.rejects(sign({}, [url], other.certificatePem), foreign);
    await assert.rejects(externalCas.check(url, other.certificatePem, signal), foreign);
    await assert.rejects(sign({ success: false, errors: [{ code: 5100, message: "policy" }] }), /it refused: policy/);
    await assert.rejects(sign({ success: true, result: {} }), /contains no certificate/);
    await assert.rejects(sign("<html>"), /its response is not JSON/);
    await assert.rejects(sign(" ".repeat(256 * 1024 + 1)), /the response is longer than 262144 bytes/);
    answer = { status: 404, body: "no such page" };
    const order = { csrPem: new Uint8Array(), subject: { CN: "x", names: [] }, hosts: [] };
    await assert.rejects(
      externalCas.sign([url], order, authority.certificatePem, signal),
      /it answered 404: no such page/,
    );
    await assert.rejects(sign({}, ["http://127.0.0.1/"]), /invalid HTTP scheme/);
    for (const invalid of ["http://weaver:warp@127.0.0.1/", "https://weaver:warp@127.0.0.1:port/"]) {
      await assert.rejects(sign({}, [invalid]), { message: /^(?!.*warp).*invalid .*127\.0\.0\.1/ });
    }
    const withPassword = url.replace("https://", "https://weaver:warp@");
    const isQuiet = ({ message }: Error) => /it refused/.test(message) && !/weaver|warp/.test(message);
    await assert.rejects(sign({ success: false }, [withPassword]), isQuiet);
    await assert.rejects(sign({}, [url.replace("127.0.0.1", "localhost")]), /is for another name|cannot be reached/);
  });
});

describe("what an external CA has signed", needsProgram("openssl"), () => {
  const now = new Date();
  it("is taken for the key, names and root that were requested, and nothing else", async () => {
    const { csrPem, chainPem } = await issue(authority);
    const rootPem = authority.certificatePem;
    verifySignedNode(chainPem, { csrPem, identity, rootPem }, now);
    const refused = (pem: Uint8Array, reason: RegExp) =>
      assert.throws(() => verifySignedNode(pem, { csrPem, identity, rootPem }, now), reason);
    refused((await issue(authority)).chainPem, /does not match the key of the request/);
    const signed = async (by: Authority, to: Identity) =>
      await signNodeCertificate(by, { csrPem, identity: to, validityMs: 3_600_000 }, sources);
    refused(await signed(authority, { ...identity, nodeId: "m".repeat(25) }), /and not for manager n{25}/);
    refused(await signed(authority, { ...identity, role: "worker" }), /swarm-worker.* and not for manager/s);
    refused(await signed(await createAuthority(sources), identity), /is not signed by the swarm's root CA/);
    refused(new Uint8Array(), /is not one certificate in PEM/);
    refused(Buffer.concat([chainPem, rootPem]), /is not one certificate in PEM/);
    const late = new Date(now.getTime() + 7_200_000);
    assert.throws(() => verifySignedNode(chainPem, { csrPem, identity, rootPem }, late), /is valid from .* only/);
  });

  it("may be a coming root, which must keep its name and key and be an authority", async () => {
    const next = await createAuthority(sources);
    const roots = { currentPem: authority.certificatePem, nextPem: next.certificatePem };
    verifyCrossSigned(await crossSign(authority, next.certificatePem, sources), roots, now);
    assert.throws(
      () => verifyCrossSigned(authority.certificatePem, roots, now),
      /does not match the key of the new root/,
    );
    assert.throws(() => verifyCrossSigned(next.certificatePem, roots, now), /is not signed by the swarm's root CA/);
    const order = await createRootRequest(next.certificatePem, next.keyPem);
    assert.deepEqual(order.subject, { CN: "swarm-ca", names: [] });
    const csr = join(directory, "root.csr");
    await writeFile(csr, order.csrPem);
    await run("openssl", ["req", "-in", csr, "-noout", "-verify"]);
  });
});
