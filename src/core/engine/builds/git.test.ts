// Tests where real git connects for a build. All servers are on loopback.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, connect, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { systemClock } from "../../../lib/base/clock.ts";
import { splice } from "../../../lib/base/splice.ts";
import { makeCertificate } from "../../../lib/base/testing-certificate.ts";
import { needsProgram } from "../../../lib/base/testing-programs.ts";
import { fetchRepository } from "./git.ts";

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Makes a repository whose file `name` has its name, with a submodule `sub` if an address is given. */
function makeRepository(root: string, name: string, submodule?: { readonly url: string; readonly commit: string }) {
  const place = join(root, name);
  const author = ["-c", "user.name=test", "-c", "user.email=test@localhost"];
  const git = (...args: readonly string[]) => String(execFileSync("git", ["-C", place, ...author, ...args])).trim();
  execFileSync("git", ["init", "-q", place]);

  writeFileSync(join(place, "name"), name);
  if (submodule !== undefined) {
    writeFileSync(join(place, ".gitmodules"), `[submodule "sub"]\npath = sub\nurl = ${submodule.url}\n`);
  }
  git("add", ".");
  if (submodule !== undefined) git("update-index", "--add", "--cacheinfo", `160000,${submodule.commit},sub`);
  git("commit", "-qm", "one");
  return git("rev-parse", "HEAD");
}

/** Serves the repositories with git's CGI program. `/to/SCHEME/HOST/…` redirects to that server. */
async function serveGit(root: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { pathname, search } = new URL(request.url ?? "", "http://any");
  const [, scheme, rest] = /^\/to\/(\w+)\/(.*)/.exec(pathname) ?? [];
  if (scheme !== undefined) return void response.writeHead(302, { location: `${scheme}://${rest}${search}` }).end();

  const env = {
    PATH: process.env["PATH"],
    GIT_PROJECT_ROOT: root,
    GIT_HTTP_EXPORT_ALL: "1",
    PATH_INFO: pathname,
    QUERY_STRING: search.slice(1),
    REQUEST_METHOD: request.method,
    CONTENT_TYPE: request.headers["content-type"],
  };
  const backend = spawn("git", ["http-backend"], { env, stdio: ["pipe", "pipe", "ignore"] });
  request.pipe(backend.stdin.on("error", () => {}));
  const output = await buffer(backend.stdout);
  const type = /^Content-Type: (.*)\r$/m.exec(String(output))?.[1] ?? "";
  response.writeHead(200, { "content-type": type }).end(output.subarray(output.indexOf("\r\n\r\n") + 4));
}

const skip = needsProgram("git").skip || needsProgram("openssl").skip;

test("git follows redirects and submodules only as the policy allows", { skip }, async (t) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "weft-git-"));
  const root = directory.path;
  const serve = (request: IncomingMessage, response: ServerResponse) => void serveGit(root, request, response);

  let plainConnections = 0;
  await using plainServer = createServer(serve).on("connection", () => plainConnections++);
  const plain = await listen(plainServer);

  const tls = makeCertificate({ names: ["IP:127.0.0.1", "DNS:far.invalid"] });
  await using secureServer = createHttpsServer(tls, serve);
  const secure = await listen(secureServer);

  // The operator's proxy. Every name leads to the same server.
  await using proxyServer = createServer(serve).on("connect", (_request, client) => {
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    splice(client, connect((secureServer.address() as AddressInfo).port, "127.0.0.1"));
  });
  const proxy = await listen(proxyServer);

  // git gets no variables of the caller, so a script in front of it names the authority.
  const realGit = String(execFileSync("sh", ["-c", "command -v git"])).trim();
  writeFileSync(join(root, "root.pem"), tls.cert);
  writeFileSync(join(root, "git"), `#!/bin/sh\nGIT_SSL_CAINFO=${root}/root.pem exec ${realGit} "$@"\n`, {
    mode: 0o755,
  });
  const environment = () => ({ PATH: `${root}:${process.env["PATH"]}`, HTTP_PROXY: proxy, HTTPS_PROXY: proxy });

  let fetches = 0;
  const read = async (remote: string, path = "name") => {
    const place = join(root, `fetched-${fetches++}`);
    await fetchRepository({ remote, ref: "HEAD", directory: "" }, place, { clock: systemClock, environment }, t.signal);
    return readFileSync(join(place, path), "utf8");
  };

  const commit = makeRepository(root, "leaf");
  makeRepository(root, "top", { url: "../mid", commit: makeRepository(root, "mid", { url: "../leaf", commit }) });
  makeRepository(root, "by-http", { url: `http://${plain}/leaf`, commit });
  const byGit = makeRepository(root, "by-git", { url: `git://${plain}/leaf`, commit });
  makeRepository(root, "above-git", { url: "../by-git", commit: byGit });

  assert.equal(await read("https://far.invalid/top", "sub/sub/name"), "leaf");
  assert.equal(await read(`https://${secure}/leaf`), "leaf");

  for (const [remote, message] of [
    [`https://${secure}/to/http/${plain}/leaf`, /HTTPS may not lead to plain HTTP/],
    [`https://${secure}/by-http`, /HTTPS may not lead to plain HTTP/],
    [`https://far.invalid/to/https/${plain}/leaf`, /loopback address/],
    [`http://far.invalid/to/http/${plain}/leaf`, /loopback address/],
    ["http://far.invalid/by-http", /loopback address/],
    ["http://far.invalid/above-git", /loopback address/],
  ] as const) {
    await assert.rejects(read(remote), { code: "forbidden", message }, remote);
  }
  assert.equal(plainConnections, 0);

  assert.equal(await read(`http://${proxy}/to/http/${plain}/leaf`), "leaf");
  assert.equal(await read(`http://${proxy}/by-http`, "sub/name"), "leaf");
  assert.ok(plainConnections > 0);

  await plainServer[Symbol.asyncDispose]();
  await assert.rejects(read(`https://${plain}/leaf`), /ECONNREFUSED/);
  await listen(plainServer);
});

test("git's errors have no secret of a submodule's address", needsProgram("git"), async (t) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "weft-git-"));
  const root = directory.path;
  await using server = createServer((request, response) => {
    if (request.url?.startsWith("/missing")) response.writeHead(404).end();
    else void serveGit(root, request, response);
  });
  const host = await listen(server);
  makeRepository(root, "top", { url: `http://me:hunter2@${host}/missing`, commit: makeRepository(root, "leaf") });

  const address = { remote: `http://${host}/top`, ref: "HEAD", directory: "" };
  const deps = { clock: systemClock, environment: () => ({ PATH: process.env["PATH"] }) };
  await assert.rejects(fetchRepository(address, join(root, "fetched"), deps, t.signal), {
    message: /^(?!.*hunter2).*\/missing/s,
  });
});
