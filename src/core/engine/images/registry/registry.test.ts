import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { proxyFor } from "../../../../lib/base/proxy-variables.ts";
import { parseReference } from "../reference.ts";
import { parseChallenges } from "./challenge.ts";
import { endpointsFor } from "./endpoint.ts";
import { decodeRegistryError, pullError } from "./errors.ts";

describe("parseChallenges()", () => {
  it("reads what registries send", () => {
    assert.deepEqual(
      parseChallenges('Bearer realm="https://auth.docker.io/token",service="registry.docker.io",scope="a:b:pull,push"'),
      [
        {
          scheme: "bearer",
          parameters: {
            realm: "https://auth.docker.io/token",
            service: "registry.docker.io",
            scope: "a:b:pull,push",
          },
        },
      ],
    );
    assert.deepEqual(parseChallenges('Basic realm="a \\"b\\"", Bearer realm = x'), [
      { scheme: "basic", parameters: { realm: 'a "b"' } },
      { scheme: "bearer", parameters: { realm: "x" } },
    ]);
    assert.deepEqual(parseChallenges("Negotiate, Basic"), [
      { scheme: "negotiate", parameters: {} },
      { scheme: "basic", parameters: {} },
    ]);
  });

  it("is total", async () => {
    const header = fc.oneof(fc.string(), fc.stringMatching(/^[a-z =",\\]*$/));
    await fc.assert(fc.property(header, (text) => assert.ok(Array.isArray(parseChallenges(text)))));
  });
});

describe("endpointsFor()", () => {
  const hosts: Readonly<Record<string, readonly string[]>> = {
    "reg.lan": ["192.0.2.7", "10.1.1.1"],
    "here.lan": ["127.0.0.1"],
  };
  const urls = async (domain: string, insecure: string[] = []) => {
    const endpoints = endpointsFor(domain, insecure, async (host) => hosts[host] ?? []);
    return (await Array.fromAsync(endpoints)).map(({ baseUrl }) => baseUrl);
  };

  it("speaks in the clear to loopback and to what the operator named, to nobody else", async () => {
    assert.deepEqual(await urls("docker.io"), ["https://registry-1.docker.io"]);
    assert.deepEqual(await urls("ghcr.io"), ["https://ghcr.io"]);
    for (const domain of ["localhost:5000", "127.0.0.1:5000", "127.9.9.9", "[::1]:5000"]) {
      assert.deepEqual(await urls(domain), [`https://${domain}`, `http://${domain}`], domain);
    }
    assert.equal((await urls("127.evil.com")).length, 1);
    assert.equal((await urls("10.1.2.3:5000", ["10.0.0.0/8"])).length, 2);
    assert.equal((await urls("11.1.2.3:5000", ["10.0.0.0/8"])).length, 1);
    assert.equal((await urls("reg.lan:5000", ["reg.lan:5000"])).length, 2);
    assert.equal((await urls("reg.lan:5001", ["reg.lan:5000"])).length, 1);
  });

  it("finds a name's addresses in the networks that the operator named, after the secure way has failed", async () => {
    const [secure, unverified, plain] = ["https://reg.lan:5000", "https://reg.lan:5000", "http://reg.lan:5000"];
    assert.deepEqual(await urls("reg.lan:5000", ["10.0.0.0/8"]), [secure, unverified, plain]);
    assert.deepEqual(await urls("reg.lan:5000", ["11.0.0.0/8", "2001:db8::/32"]), [secure]);
    assert.equal((await urls("here.lan")).length, 3);
    assert.equal((await urls("unknown.lan", ["0.0.0.0/0"])).length, 1);
    const never = async () => assert.fail("nothing is looked up while the registry answers");
    for await (const endpoint of endpointsFor("reg.lan", ["10.0.0.0/8"], never)) {
      assert.equal(endpoint.verifyTls, true);
      break;
    }
  });
});

describe("proxyFor()", () => {
  it("reads the environment as Go does", () => {
    const proxy = "http://user:secret@proxy:3128";
    const uses = (url: string, noProxy: string) =>
      proxyFor(url, { HTTPS_PROXY: proxy, http_proxy: "plain:80", NO_PROXY: noProxy }) === proxy;
    assert.equal(proxyFor("http://reg.lan/v2/", { http_proxy: "plain:80" }), "http://plain:80");
    assert.equal(proxyFor("https://reg.lan/v2/", { http_proxy: "plain:80" }), undefined);
    for (const own of ["https://localhost:5000", "https://127.9.0.1", "https://[::1]:5000"])
      assert.equal(uses(own, ""), false);
    for (const [url, noProxy, isUsed] of [
      ["https://reg.lan", "", true],
      ["https://reg.lan", "*", false],
      ["https://reg.lan", "lan", false],
      ["https://Reg.LAN", "other, REG.lan", false],
      ["https://a.reg.lan", "reg.lan", false],
      ["https://xreg.lan", "reg.lan", true],
      ["https://reg.lan", ".reg.lan", true],
      ["https://a.reg.lan", "*.reg.lan", false],
      ["https://reg.lan:5000", "reg.lan:5000", false],
      ["https://reg.lan:5001", "reg.lan:5000", true],
      ["https://reg.lan", "reg.lan:443", false],
      ["https://10.1.2.3:5000", "10.0.0.0/8", false],
      ["https://11.1.2.3", "10.0.0.0/8", true],
      ["https://10.1.2.3:5000", "10.1.2.3", false],
      ["https://10.1.2.3:5000", "10.1.2.3:80", true],
      ["https://[2001:db8::7]:5000", "2001:db8::/32", false],
      ["https://[2001:db8::7]", "[2001:db8::7]:443", false],
      ["https://reg.lan", ":443, ,10.0.0.0/99", true],
    ] as const) {
      assert.equal(uses(url, noProxy), isUsed, `${url} with ${JSON.stringify(noProxy)}`);
    }
  });
});

describe("pullError()", () => {
  const reference = parseReference("127.0.0.1:5000/x:y");
  const messageFor = (status: number, body: string) =>
    (pullError(decodeRegistryError(status, body), reference) as Error).message;

  it("says what dockerd says", () => {
    const coded = (code: string, message: string) => JSON.stringify({ errors: [{ code, message, detail: {} }] });
    assert.equal(
      messageFor(404, coded("MANIFEST_UNKNOWN", "manifest unknown")),
      "manifest for 127.0.0.1:5000/x:y not found: manifest unknown: manifest unknown",
    );
    assert.equal(
      messageFor(403, coded("DENIED", "requested access to the resource is denied")),
      "pull access denied for 127.0.0.1:5000/x, repository does not exist or may require 'docker login': denied: requested access to the resource is denied",
    );
    const limit = "You have reached your pull rate limit";
    for (const body of [coded("TOOMANYREQUESTS", limit), JSON.stringify({ details: limit })]) {
      assert.equal(messageFor(429, body), `toomanyrequests: ${limit}`);
    }
    assert.equal(messageFor(502, "<html>"), "received unexpected HTTP status: 502 Bad Gateway");
  });
});
