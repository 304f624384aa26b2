// Websockets, HTTP/2 and what gRPC needs, through a real HAProxy on loopback.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect as connectHttp2, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import { Duplex, PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { promisify } from "node:util";
import { eventually } from "../../../lib/base/testing-eventually.ts";
import type { EntryOptions } from "../model.ts";
import { routeTable } from "../table.ts";
import type { Served } from "./haproxy.ts";
import type { ProxyServer } from "./server.ts";
import { hasNoHaproxy, startTestProxy } from "./testing.ts";

const never = new AbortController().signal;
/** The type of the frame with which both ends of HTTP/2 begin. */
const settingsFrame = 4;

function served(tasks: readonly ProxyServer[], options: EntryOptions = {}): Served {
  const entry = { hosts: ["a.example"], path: "/", network: "", port: 0, options };
  const table = routeTable([{ id: "a", name: "a", createdMs: 0, entries: [entry] }]);
  return { table, tasksOf: () => tasks, nameOf: () => "a", certificates: [], hasAllCertificates: true };
}

test("a websocket lives through changes, a restart of HAProxy, and the end of its task's turn", {
  skip: hasNoHaproxy,
}, async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(await startTestProxy());
  const server = createServer().on("upgrade", (_request, socket) => {
    // RFC 6455 section 1.3: the response to the key below.
    const accept = "sec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=";
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n${accept}\r\n\r\n`);
    socket.pipe(socket);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  stack.defer(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const task = { name: "one", address: "127.0.0.1", port };
  const haproxy = proxy.open();
  await haproxy.serve(served([task]), never);

  const client = connect(proxy.port, "127.0.0.1");
  stack.defer(() => void client.destroy());
  client.setEncoding("utf8");
  const key = "sec-websocket-version: 13\r\nsec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==";
  const upgrade = `connection: upgrade\r\nupgrade: websocket\r\n${key}`;
  client.write(`GET /ws HTTP/1.1\r\nhost: a.example\r\n${upgrade}\r\n\r\n`);
  assert.match(String(await once(client, "data")), /^HTTP\/1\.1 101 /);
  const echo = async (text: string) => {
    client.write(text);
    assert.equal(String(await once(client, "data")), text);
  };
  await echo("hello");
  await haproxy.serve(served([task, { ...task, name: "two" }]), never);
  await echo("after a change");
  await haproxy.serve(served([{ ...task, name: "two" }]), never);
  await echo("after its task was taken away");
  await haproxy.serve(served([task], { sticky: { kind: "cookie" } }), never);
  await echo("after a new start");
});

test("streams both ways at once with trailers, as gRPC needs them", { skip: hasNoHaproxy }, async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(await startTestProxy());
  const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.respond({ ":status": 200, "x-method": String(headers[":path"]) }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.on("data", (chunk: Buffer) => stream.write(`got ${String(chunk)}`));
    stream.on("end", () => stream.end());
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  stack.defer(() => void server.close());
  const { port } = server.address() as AddressInfo;
  await proxy.open().serve(served([{ name: "one", address: "127.0.0.1", port }], { protocol: "h2c" }), never);

  const session = connectHttp2(`http://127.0.0.1:${proxy.port}`);
  stack.defer(() => void session.destroy());
  const call = async (path: string) => {
    const stream = session.request({ ":method": "POST", ":path": path, ":authority": "a.example", te: "trailers" });
    stream.setEncoding("utf8");
    const trailers = once(stream, "trailers");
    for (const text of ["one", "two"]) {
      stream.write(text);
      assert.equal(String(await once(stream, "data")), `got ${text}`);
    }
    stream.end();
    stream.resume();
    const [{ "grpc-status": status }] = (await trailers) as [Readonly<Record<string, string>>];
    assert.equal(status, "0");
  };
  await Promise.all(Array.from({ length: 100 }, (_, index) => call(`/service/${index}`)));
});

test("many uploads without a length stream at once from HTTP/2 to HTTP/1", { skip: hasNoHaproxy }, async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(await startTestProxy());
  const server = createServer((request, response) => request.pipe(response)).listen(0, "127.0.0.1");
  await once(server, "listening");
  stack.defer(() => void server.close());
  const { port } = server.address() as AddressInfo;
  await proxy.open().serve(served([{ name: "one", address: "127.0.0.1", port }]), never);

  const session = connectHttp2(`http://127.0.0.1:${proxy.port}`);
  stack.defer(() => void session.destroy());
  const upload = async () => {
    const stream = session.request({ ":method": "POST", ":authority": "a.example" });
    for (const text of ["one", "two"]) {
      stream.write(text);
      assert.equal(String(await once(stream, "data")), text);
    }
    await once(stream.end().resume(), "end");
  };
  await Promise.all(Array.from({ length: 100 }, upload));
});

test("a large upload without a length comes back while it is sent", {
  skip: hasNoHaproxy,
  timeout: 60_000,
}, async (t) => {
  await using proxy = await startTestProxy();
  const server = createServer((request, response) => request.pipe(response)).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  await proxy.open().serve(served([{ name: "one", address: "127.0.0.1", port }]), never);

  // The client's own window takes the whole response, so only the proxy's windows could stop it.
  const bytes = 50_000_000;
  const options = { settings: { initialWindowSize: bytes }, maxSessionMemory: 200 };
  const session = connectHttp2(`http://127.0.0.1:${proxy.port}`, options).on("error", () => {});
  t.after(() => session.destroy());
  await once(session, "connect");
  session.setLocalWindowSize(bytes);
  const stream = session.request({ ":method": "POST", ":authority": "a.example" }, { signal: t.signal });
  assert.equal((await buffer(stream.end(Buffer.alloc(bytes)))).length, bytes);
});

test("an upload over HTTP/2 may send a megabyte in one round trip", { skip: hasNoHaproxy }, async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(await startTestProxy());
  const server = createServer((request) => request.resume()).listen(0, "127.0.0.1");
  await once(server, "listening");
  stack.defer(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  await proxy.open().serve(served([{ name: "one", address: "127.0.0.1", port }]), never);

  // Once it is unpiped, the client gets no further permission to send.
  const toProxy = stack.adopt(connect(proxy.port, "127.0.0.1"), (socket) => void socket.destroy());
  // @ts-expect-error Node also joins its own streams, but its types name only those of the web.
  const relay = Duplex.from({ writable: toProxy, readable: toProxy.pipe(new PassThrough()) });
  const session = connectHttp2("http://a.example", { createConnection: () => relay }).on("error", () => {});
  stack.defer(() => void session.destroy());
  const megabyte = Buffer.alloc(1024 * 1024);
  const stream = session.request({ ":method": "POST", "content-length": 2 * megabyte.length }).on("error", () => {});
  stream.write("x");
  await once(server, "request");
  await promisify(session.ping.bind(session))();
  toProxy.unpipe();

  stream.write(megabyte);
  await eventually("the megabyte is sent", () => toProxy.bytesWritten > megabyte.length);
});

for (const http2 of [undefined, true, false]) {
  test(`clients get HTTP/2 on either port unless it is off: ${http2}`, { skip: hasNoHaproxy }, async () => {
    await using proxy = await startTestProxy();
    const settings = { defaultCertificate: "self-signed", ...(http2 !== undefined && { http2 }) } as const;
    await proxy.open(settings).serve(served([]), never);
    const secure = { host: "127.0.0.1", port: proxy.securePort, rejectUnauthorized: false };

    const offering = connectTls({ ...secure, ALPNProtocols: ["h2", "http/1.1"] });
    await once(offering, "secureConnect");
    assert.equal(offering.alpnProtocol, http2 === false ? "http/1.1" : "h2");
    offering.destroy();

    // Clients with prior knowledge ask nobody (RFC 9113 section 3.3).
    for (const socket of [connect(proxy.port, "127.0.0.1"), connectTls(secure)]) {
      socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
      socket.write(Buffer.of(0, 0, 0, settingsFrame, 0, 0, 0, 0, 0));
      const [first] = await socket.take(1).toArray();
      assert.equal(Buffer.isBuffer(first) && first[3] === settingsFrame, http2 !== false);
    }
  });
}
