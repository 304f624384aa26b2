import assert from "node:assert/strict";
import { once } from "node:events";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { silentLog } from "../../lib/base/log.ts";
import { sendEndless } from "../../lib/base/testing-endless.ts";
import { maximumJsonBytes } from "./body.ts";
import { fakeModules } from "./fake.ts";
import { openFixture } from "./fixture.ts";
import { bodyOf } from "./request-body.ts";
import { openApi } from "./server.ts";

const mebibyte = Buffer.alloc(1024 * 1024, "x");

function write(socket: NodeJS.WritableStream, data: Buffer | string): Promise<void> {
  return new Promise((resolve, reject) => socket.write(data, (error) => (error ? reject(error) : resolve())));
}

/** Sends the whole body even if a response comes meanwhile, as some clients do that read the answer afterwards. */
async function send(socket: NodeJS.WritableStream, mebibytes: number): Promise<void> {
  for (let i = 0; i < mebibytes; i++) await write(socket, mebibyte);
}

const head = (path: string, mebibytes: number, more = "") =>
  `POST ${path} HTTP/1.1\r\nHost: docker\r\nContent-Length: ${mebibytes * mebibyte.length}\r\n${more}\r\n`;

for (const [name, path, status, pattern] of [
  ["what is not supported", "/plugins/create", 501, /managed plugins/],
  ["an unknown page", "/nope", 404, /page not found/],
  ["a version to come", "/v1.99/build", 400, /is too new/],
] as const) {
  test(`a client that sends 64 MiB to ${name} can send all of it and reads the answer`, {
    timeout: 120_000,
  }, async () => {
    await using api = await openFixture();
    const client = api.open(head(path, 64, "Connection: close\r\n"));
    await send(client.socket, 64);
    const received = await client.until("end");
    assert.ok(received.startsWith(`HTTP/1.1 ${status} `), received);
    assert.match(received, pattern);
  });
}

test("a JSON body of 16 MiB is refused, and the connection is used again", { timeout: 120_000 }, async () => {
  await using api = await openFixture();
  const client = api.open(head("/containers/create", 16, "Content-Type: application/json\r\n"));
  await send(client.socket, 16);
  await client.until(/^HTTP\/1.1 400 .*request body too large/s);
  client.socket.write("GET /_ping HTTP/1.1\r\nHost: docker\r\nConnection: close\r\n\r\n");
  assert.match(await client.until("end"), /HTTP\/1\.1 200 OK.*\r\n\r\nOK$/s);
});

test("a body in chunks is read as one of known length", { timeout: 120_000 }, async () => {
  await using api = await openFixture();
  const client = api.open(
    "POST /containers/create?name=chunks HTTP/1.1\r\nHost: docker\r\nContent-Type: application/json\r\n" +
      'Transfer-Encoding: chunked\r\nConnection: close\r\n\r\n5\r\n{"Ima\r\ne\r\nge":"toolbox"}\r\n',
  );
  await new Promise((done) => setTimeout(done, 10));
  client.socket.write("0\r\n\r\n");
  assert.match(await client.until("end"), /"Id":"[0-9a-f]{64}"/);
});

test("a body that never ends is answered, then its connection ends, and memory stays", {
  timeout: 120_000,
}, async () => {
  const limit = { maxDiscardedBytes: 32 << 20 };
  await using local = await openFixture(limit);
  const listeners = [{ kind: "tcp", host: "127.0.0.1", port: 0, tls: undefined }] as const;
  const options = { modules: fakeModules(), listeners, log: silentLog, ...limit };
  await using remote = await openApi(options, new AbortController().signal);
  const port = Number(remote.addresses[0]?.split(":").at(-1));
  const before = process.memoryUsage().rss;
  for (const server of [{ path: local.socketPath }, { port }]) {
    for (const [request, status] of [
      ["POST /containers/create HTTP/1.1\r\nContent-Type: application/json", 400],
      ["POST /nope HTTP/1.1", 404],
      ["GET /_ping HTTP/1.1", 200],
      ["POST /exec/x/start HTTP/1.1\r\nContent-Type: application/json", 400],
    ] as const) {
      const { answer: response, sentBytes, isClosed } = await sendEndless(server, request);
      assert.ok(isClosed, `${request}: ${sentBytes >> 20} MiB were read`);
      assert.ok(response.startsWith(`HTTP/1.1 ${status} `), `${request}: ${response}`);
    }
  }
  const grownBytes = process.memoryUsage().rss - before;
  assert.ok(grownBytes < 150 << 20, `memory grew by ${grownBytes >> 20} MiB`);
});

const upgrade = "Connection: Upgrade\r\nUpgrade: tcp\r\n";
const tooLarge = "x".repeat(maximumJsonBytes + 1);

for (const [name, status, request] of [
  ["stdin for an unknown container", 404, head("/containers/nope/attach?stdin=1", 0, upgrade)],
  ["stdin without Upgrade", 404, head("/containers/nope/attach?stdin=1", 0)],
  ["too large a body for an exec", 400, head("/exec/x/start", 64, upgrade) + tooLarge],
  ["headers that are too long", 431, `GET /_ping HTTP/1.1\r\nX-Long: ${mebibyte}${"x".repeat(5000)}`],
  ["a broken chunk", 400, "POST /containers/create HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"],
  ["what is not HTTP", 400, "hello\r\n\r\n"],
] as const) {
  test(`a client that is still sending ${name} has time to read the refusal`, { timeout: 120_000 }, async (t) => {
    await using api = await openFixture();
    t.mock.timers.enable({ apis: ["setTimeout"] });
    try {
      const client = api.open(request);
      await once(client.socket, "end");
      assert.ok(client.received.startsWith(`HTTP/1.1 ${status} `), client.received);
      // A closed socket would fail these writes, and clients report that instead of a response that they have not read.
      await write(client.socket, "more");
      await once(api.open("GET /_ping HTTP/1.1\r\nHost: docker\r\nConnection: close\r\n\r\n").socket, "end");
      await write(client.socket, "and more, when the server has had its turn");

      const failed = once(client.socket, "error");
      client.socket.write(Buffer.alloc(64 << 20));
      t.mock.timers.runAll();
      assert.match((await failed)[0].code, /^(EPIPE|ECONNRESET)$/);
    } finally {
      t.mock.timers.reset();
    }
  });
}

test("a client may leave while a route pauses between two reads of its body", async () => {
  const request = new IncomingMessage(new Socket());
  const body = bodyOf(request);
  request.push("the beginning");
  await once(body, "readable");
  request.destroy();
  while (!body.closed) await setImmediate();
  await setImmediate();
  await assert.rejects(text(body), /the client disconnected while sending the request body/);
});
