// Renewal information (RFC 9773) with pebble, Let's Encrypt's test authority.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { hasNoHaproxy, isListening, startTestProxy } from "../../../../../src/features/http-routing/haproxy/testing.ts";
import { routeTable } from "../../../../../src/features/http-routing/mod.ts";
import { newAccountKey, thumbprintOf } from "../../../../../src/features/http-routing/orders/account-key.ts";
import { AcmeClient } from "../../../../../src/features/http-routing/orders/acme.ts";
import { orderCertificate } from "../../../../../src/features/http-routing/orders/authority.ts";
import { readRenewalWindows, renewalId } from "../../../../../src/features/http-routing/orders/renewal-info.ts";
import { hasNoPebble, startTestAuthority } from "../../../../../src/features/http-routing/orders/testing.ts";
import { home } from "../../../../../src/lib/base/installation.ts";
import { Secret } from "../../../../../src/lib/base/secret.ts";
import { freePort } from "../../../../../src/lib/base/testing-port.ts";

const never = new AbortController().signal;

test("the authority says when to renew, and learns what an order replaces", {
  skip: hasNoHaproxy || hasNoPebble,
}, async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(await startTestProxy());
  const { directory } = proxy;
  const { directoryUrl, rootPem } = await startTestAuthority(
    {
      program: `${home}/.weft/tools/pebble/usr/bin/pebble`,
      directory,
      address: "127.0.0.1",
      named: "127.0.0.1",
      httpPort: proxy.port,
      enter: [],
      isListening,
      ports: [await freePort(), await freePort(), await freePort(), await freePort()],
    },
    stack,
  );
  const key = newAccountKey();
  const names = ["a.example"];
  const entry = { hosts: names, path: "/", network: "", port: 0, options: {} };
  const table = routeTable([{ id: "a", name: "a", createdMs: 0, entries: [entry] }]);
  const served = { table, tasksOf: () => [], nameOf: () => "a", certificates: [], hasAllCertificates: true };
  await proxy.open({ thumbprint: thumbprintOf(key) }).serve(served, never);
  const account = { directoryUrl, rootPem, email: "", keyPem: new Secret(key) };
  const order = (replaces?: string) =>
    orderCertificate(account, { names, replaces, environment: {}, directory }, never);
  const windowOf = async (id: string) =>
    (await readRenewalWindows(account, { ids: [id], environment: {} }, never)).get(id);

  const pem = await order();
  const [certificate, id = ""] = [new X509Certificate(pem), renewalId(pem)];
  const { startMs = 0, endMs = 0, retryAfterMs } = (await windowOf(id)) ?? {};
  assert.ok(Date.now() < startMs && endMs < certificate.validToDate.getTime(), `${startMs} to ${endMs}`);
  assert.equal(retryAfterMs, 6 * 3_600_000);
  assert.equal(await windowOf(id.replace(/\..*/, ".AQ")), undefined);

  const client = stack.adopt(new AcmeClient({ ...account, binding: undefined, environment: {} }), (one) => one.close());
  await client.open("", never);
  const post = (name: string, payload: object) =>
    client.post(client.urlOf(name), payload, { name: "anything", read: () => true }, never);
  await post("revokeCert", { certificate: certificate.raw.toString("base64url") });
  const revoked = await windowOf(id);
  assert.ok(revoked !== undefined && revoked.startMs < Date.now());

  await order(id);
  const again = { identifiers: [{ type: "dns", value: "a.example" }], replaces: id };
  await assert.rejects(post("newOrder", again), /replace/);
  // A refused `replaces` must not keep the name from its certificate.
  assert.notEqual(renewalId(await order(id)), id);
});
