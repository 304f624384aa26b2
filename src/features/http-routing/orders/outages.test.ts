// Orders from pebble through a relay that fails at each step of the protocol, in each way.
import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempDisposable } from "node:fs/promises";
import { createServer, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Secret } from "../../../lib/base/secret.ts";
import { freePort } from "../../../lib/base/testing-port.ts";
import { isListening } from "../haproxy/testing.ts";
import { accountOf } from "./account.ts";
import { newAccountKey, thumbprintOf } from "./account-key.ts";
import { orderCertificate } from "./authority.ts";
import { hasNoPebble, startTestAuthority } from "./testing.ts";
import { type Fault, startRelay } from "./testing-relay.ts";

const never = new AbortController().signal;

/** pebble's paths, and which request for each is the first to fail. */
const steps = {
  directory: ["/dir", 1],
  nonce: ["/nonce-plz", 1],
  account: ["/sign-me-up", 1],
  order: ["/order-plz", 1],
  authorization: ["/authZ/", 1],
  challenge: ["/chalZ/", 1],
  "polling of the authorization": ["/authZ/", 2],
  finalization: ["/finalize-order/", 1],
  "polling of the order": ["/my-order/", 1],
  download: ["/certZ/", 1],
} as const;

const page =
  (status: number, headers = {}) =>
  (response: ServerResponse) =>
    void response.writeHead(status, headers).end("<h1>Sorry</h1>");

/** Each way to fail, with the end of its message. */
const failures = {
  "503": [page(503), /returned status 503$/],
  "500 with a problem": [
    (response) => response.writeHead(500).end(JSON.stringify({ detail: "no database" })),
    /returned status 500(: no database)?$/,
  ],
  "a page with 200": [page(200), /returned status 200 without an? .+$/],
  "a page with 403": [page(403), /returned status 403$/],
  "a closed connection": [(response) => response.destroy(), /did not respond: .+$/],
  "half a body": [
    (response) => response.writeHead(200, { "content-length": 99 }).write("{", () => response.destroy()),
    /(did not respond: .+|without a nonce)$/,
  ],
} as const satisfies Record<string, readonly [Fault["respond"], RegExp]>;

test("outages of the authority", { skip: hasNoPebble, concurrency: 20 }, async (t) => {
  await using stack = new AsyncDisposableStack();
  const { path: directory } = stack.use(await mkdtempDisposable(join(tmpdir(), "weft-outages-")));
  const key = newAccountKey();
  const site = createServer(({ url = "" }, response) => response.end(`${url.split("/").at(-1)}.${thumbprintOf(key)}`));
  const httpPort = await freePort();
  await once(stack.use(site).listen(httpPort, "127.0.0.1"), "listening");
  const ports = [await freePort(), await freePort(), await freePort(), await freePort()] as const;
  const options = { directory, address: "127.0.0.1", named: "127.0.0.1", httpPort, enter: [], isListening, ports };
  const pebble = await startTestAuthority(options, stack);
  let sites = 0;

  /** A client whose requests fail at one step, until `left` is 0. */
  const openClient = async ([prefix, first]: readonly [string, number], fault: Fault, left: number) => {
    const paths: string[] = [];
    const count = (start: string) => paths.filter((path) => path.startsWith(start)).length;
    const relay = await startRelay(pebble, (path) => {
      paths.push(path);
      return path.startsWith(prefix) && count(prefix) >= first && left-- > 0 ? fault : undefined;
    });
    const account = accountOf({ ...relay, email: "" }, new Secret(key));
    const name = `site${++sites}.example`;
    const request = { names: [name], environment: {}, directory, unfinished: new Map() };
    const order = () => orderCertificate(account, request, never);
    return {
      ...relay,
      count,
      order,
      async assertIssued() {
        const pem = await order();
        const certificate = new X509Certificate(pem);
        assert.equal(certificate.checkHost(name), name);
        assert.ok(certificate.checkPrivateKey(createPrivateKey(pem)));
        // An order whose response was lost cannot be found again.
        if (prefix !== "/order-plz") assert.equal(count("/order-plz"), 1);
        assert.equal(request.unfinished.size, 0);
      },
      endOutage: () => {
        left = 0;
      },
    };
  };

  const cases: Promise<void>[] = [];
  const add = (title: string, run: () => Promise<void>) => cases.push(t.test(title, run));
  for (const [stepName, step] of Object.entries(steps)) {
    for (const [failure, [respond, message]] of Object.entries(failures)) {
      for (const isDelivered of [false, true]) {
        const title = `${failure} ${isDelivered ? "after" : "before"} the ${stepName}`;
        add(`${title}, twice, goes unnoticed`, async () => {
          await using client = await openClient(step, { isDelivered, respond }, 2);
          await client.assertIssued();
          assert.ok(client.count(step[0]) >= step[1] + 2);
        });
      }

      add(`${failure} after the ${stepName}, for long, is named, and the next attempt continues`, async () => {
        await using client = await openClient(step, { isDelivered: true, respond }, Number.POSITIVE_INFINITY);
        await assert.rejects(client.order(), (error: Error) => {
          const named = `the certificate authority at ${new URL(step[0], client.directoryUrl)}`;
          assert.ok(error.message.startsWith(named), error);
          assert.match(error.message, message);
          return true;
        });
        client.endOutage();
        await client.assertIssued();
      });
    }

    for (const status of [429, 503]) {
      add(`${status} with Retry-After at the ${stepName} is not repeated, and keeps the order`, async () => {
        const respond = page(status, { "retry-after": "600" });
        await using client = await openClient(step, { isDelivered: false, respond }, 1);
        await assert.rejects(client.order(), { message: new RegExp(`status ${status}$`), retryAfterMs: 600_000 });
        assert.equal(client.count(step[0]), step[1]);
        await client.assertIssued();
      });
    }
  }

  for (const stepName of ["polling of the authorization", "polling of the order"] as const) {
    add(`a Retry-After of a day during the ${stepName} does not stop it`, async () => {
      const respond = (response: ServerResponse) =>
        void response.writeHead(200, { "retry-after": "86400" }).end(JSON.stringify({ status: "pending" }));
      await using client = await openClient(steps[stepName], { isDelivered: false, respond }, 1);
      await client.assertIssued();
    });
  }
  await Promise.all(cases);
});
