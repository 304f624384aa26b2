import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { inspect } from "node:util";
import { systemClock } from "../../../../lib/base/clock.ts";
import { openAddress } from "./address.ts";
import { decodeRegistryError } from "./errors.ts";

const options = {
  insecureRegistries: [],
  mirrors: [],
  certsDir: "",
  proxyEnv: {},
  userAgent: "weft",
  clock: systemClock,
};

test("no failure of a download quotes a password or a signed query", async (t) => {
  const locations = new Map([
    ["/signed", "/broken?X-Amz-Signature=hunter2"],
    ["/loop", "/loop"],
    ["/invalid", "http://["],
  ]);
  await using server = createServer((request, response) => {
    const [path = ""] = request.url?.split("?") ?? [];
    const location = locations.get(path);
    if (path === "/broken") request.socket.destroy();
    else if (location === undefined) response.writeHead(404).end();
    else response.writeHead(307, { location }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;

  for (const account of ["", "me:hunter2@", "hunter2@"]) {
    for (const query of ["", "?token=hunter2"]) {
      for (const [scheme, path, message] of [
        ["http", "/missing", /^Get "http:.*\/missing.*": received status 404 Not Found$/],
        ["http", "/broken", /^Get "http:.*\/broken.*": read: connection reset by peer$/],
        ["http", "/signed", /^Get "http:.*\/broken\?xxxxx": read: connection reset by peer$/],
        ["http", "/loop", /^Get "http:.*\/loop.*": stopped after 10 redirects$/],
        ["http", "/invalid", /^Get "http:.*\/invalid.*": failed to parse Location header$/],
        ["ftp", "/file", /^invalid source "ftp:.*\/file.*": not an HTTP URL$/],
      ] as const) {
        await assert.rejects(
          openAddress(`${scheme}://${account}${host}${path}${query}`, options, t.signal),
          (error) => {
            assert.match((error as Error).message, message);
            assert.doesNotMatch(inspect(error), /hunter2/);
            return true;
          },
        );
      }
    }
  }
});

test("a registry's error loses the signature of a URL that it quotes", () => {
  const body = JSON.stringify({ errors: [{ message: 'Get "https://s3.example/blob?Signature=hunter2": EOF' }] });
  assert.equal(decodeRegistryError(500, body).message, 'unknown: Get "https://s3.example/blob?xxxxx": EOF');
});
