import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { test } from "node:test";
import { Secret } from "../../../lib/base/secret.ts";
import { makeCertificate } from "../../../lib/base/testing-certificate.ts";
import { freePort } from "../../../lib/base/testing-port.ts";
import { needsProgram } from "../../../lib/base/testing-programs.ts";
import { accountOf } from "./account.ts";
import { newAccountKey } from "./account-key.ts";
import { AcmeClient, anyObject } from "./acme.ts";

test("a refusal of one name keeps the authority's Retry-After", async () => {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/`;
  await using server = createServer((request, response) => {
    const problem = { subproblems: [{ detail: "too many", identifier: { value: "a.example" } }] };
    const isPost = request.method === "POST";
    response.writeHead(isPost ? 429 : 200, { "replay-nonce": "one", "retry-after": "3600" });
    response.end(JSON.stringify(isPost ? problem : { newOrder: url }));
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  const account = accountOf({ directoryUrl: url, rootPem: undefined, email: "" }, new Secret(newAccountKey()));
  const client = new AcmeClient({ ...account, binding: undefined, environment: {} });
  const never = new AbortController().signal;
  try {
    await client.readDirectory(never);
    const reasons = new Map([["a.example", "the certificate authority rejected the request: too many"]]);
    await assert.rejects(client.post(url, {}, anyObject, never), { reasons, retryAfterMs: 3_600_000 });
  } finally {
    client.close();
  }
});

test("an authority with HTTPS cannot name a URL with plain HTTP", needsProgram("openssl"), async (t) => {
  const requested: unknown[] = [];
  const plainPort = await freePort();
  await using plain = createServer((request, response) => {
    requested.push(request.url);
    response.writeHead(200, { "replay-nonce": "one", location: "/account" }).end("{}");
  });
  await once(plain.listen(plainPort, "127.0.0.1"), "listening");

  const port = await freePort();
  const [own, other] = [`https://127.0.0.1:${port}/`, `http://127.0.0.1:${plainPort}/`];
  const { cert, key } = makeCertificate({ names: ["IP:127.0.0.1"] });
  let directory = {};
  await using authority = createHttpsServer({ cert, key }, ({ method }, response) => {
    response
      .writeHead(200, { ...(method === "HEAD" && { "replay-nonce": "one" }), location: own })
      .end(JSON.stringify(directory));
  });
  await once(authority.listen(port, "127.0.0.1"), "listening");

  const account = accountOf({ directoryUrl: own, rootPem: cert, email: "" }, new Secret(newAccountKey()));
  const use = async (urls: object, orderUrl = own) => {
    directory = { newNonce: own, newAccount: own, newOrder: own, renewalInfo: own, ...urls };
    const client = new AcmeClient({ ...account, binding: undefined, environment: {} });
    try {
      await client.open("", t.signal);
      await client.get("renewalInfo", "id", anyObject, t.signal);
      await client.post(orderUrl, undefined, anyObject, t.signal);
    } finally {
      client.close();
    }
  };

  await use({});
  const refusal = /^refusing to follow 127\.0\.0\.1:\d+ to http:.*HTTPS may not lead to plain HTTP/;
  for (const name of ["newNonce", "newAccount", "renewalInfo"]) {
    await assert.rejects(use({ [name]: other }), { message: refusal });
  }
  await assert.rejects(use({}, other), { message: refusal });
  assert.deepEqual(requested, []);
});

test("errors have no secret of the authority's URL", async (t) => {
  await using server = createServer((_request, response) => response.end("{}"));
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  const directoryUrl = `http://me:hunter2@127.0.0.1:${port}/directory?key=hunter2`;
  const account = accountOf({ directoryUrl, rootPem: undefined, email: "" }, new Secret(newAccountKey()));
  const client = new AcmeClient({ ...account, binding: undefined, environment: {} });
  t.after(() => client.close());
  assert.throws(() => client.urlOf("newOrder"), { message: /^(?!.*hunter2).*\/directory/ });
});
