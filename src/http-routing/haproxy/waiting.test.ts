// Which held requests a real HAProxy passes on, after their clients have closed their connections in various ways.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2, constants } from "node:http2";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { splice } from "../../base/splice.ts";
import type { Entry } from "../model.ts";
import { routeTable } from "../table.ts";
import { hasNoHaproxy, startTestProxy } from "./testing.ts";
import { httpRequest, servedBy, startTestTask } from "./testing-tasks.ts";

const never = new AbortController().signal;
const host = "a.example";
const held: Entry = { hosts: [host], path: "/", network: "n", port: 1, options: { holdMs: 60_000 } };
/** A request for this route gets its 503 when earlier ones have been held for as long. */
const brief: Entry = { ...held, hosts: ["brief.example"], options: { holdMs: 1000 } };
const passed: Entry = { ...held, hosts: ["mail.example"], options: { passesTls: true } };
const withMiddleware: Entry = { ...held, middlewares: [{ kind: "response-headers", headers: [["x-a", "b"]] }] };

const cases = {
  "without TLS": { entries: [held], isTls: false, isRelayed: false },
  "with TLS and a middleware": { entries: [withMiddleware], isTls: true, isRelayed: false },
  "through a relay, beside passed-through TLS": { entries: [held, passed], isTls: true, isRelayed: true },
};

describe("held requests run only if their clients still wait", { skip: hasNoHaproxy, concurrency: true }, () => {
  for (const [title, { entries, isTls, isRelayed }] of Object.entries(cases)) {
    test(title, async () => {
      await using stack = new AsyncDisposableStack();
      const proxy = stack.use(await startTestProxy());
      const task = stack.use(await startTestTask("one", "127.0.0.2"));
      const haproxy = proxy.open({ defaultCertificate: "self-signed", log: "all" });
      const table = routeTable([{ id: "a", name: "a", createdMs: 0, entries: [...entries, brief] }]);
      await haproxy.serve({ ...servedBy({}), table }, never);

      const proxyPort = isTls ? proxy.securePort : proxy.port;
      const relay = createServer((client) => splice(client, connect(proxyPort, "127.0.0.1"))).listen(0, "127.0.0.1");
      stack.defer(() => void relay.close());
      await once(relay, "listening");
      const to = { host: "127.0.0.1", port: isRelayed ? (relay.address() as AddressInfo).port : proxyPort };
      const open = async (protocol: string): Promise<Socket> => {
        const tls = { ...to, servername: host, rejectUnauthorized: false, ALPNProtocols: [protocol] };
        const socket = stack.adopt(isTls ? connectTls(tls) : connect(to), (one) => void one.destroy());
        await once(socket, isTls ? "secureConnect" : "connect");
        return socket;
      };
      const requestText = (path: string, version = "1.1") =>
        `POST ${path} HTTP/${version}\r\nhost: ${host}\r\nconnection: close\r\ncontent-length: 1\r\n\r\nx`;
      const post = async (path: string, version?: string) => {
        const socket = await open("http/1.1");
        socket.write(requestText(path, version));
        return socket;
      };
      const postHttp2 = async (path: string) => {
        const socket = await open("h2");
        const session = connectHttp2(`http://${host}`, { createConnection: () => socket }).on("error", () => {});
        const stream = session.request({ ":method": "POST", ":path": path }).on("error", () => {});
        return { socket, stream: stream.end("x") };
      };
      const responseOf = async (socket: Socket) => (await socket.toArray()).join("");

      const leaving = [await post("/left"), await post("/left-1.0", "1.0"), (await postHttp2("/left-h2")).socket];
      const [cancelled, waitingHttp2] = [await postHttp2("/cancelled"), await postHttp2("/waits-h2")];
      const waiting = [
        await post("/waits"),
        (await open("http/1.1")).end(requestText("/half-closed")),
        (await open("http/1.1")).end(requestText("/half-closed-1.0", "1.0")),
      ];
      const late = await post("/half-closed-late");
      assert.equal((await httpRequest(proxy.port, "brief.example")).status, 503);
      for (const socket of leaving) socket.destroy();
      cancelled.stream.close(constants.NGHTTP2_CANCEL);
      late.end();
      const responseHttp2 = once(waitingHttp2.stream, "response");
      await haproxy.serve({ ...servedBy({}), table, tasksOf: () => [task.server] }, never);

      for (const socket of waiting) assert.match(await responseOf(socket), /^HTTP\/1\.[01] 200 /);
      assert.match(await responseOf(late), /^HTTP\/1\.1 200 /m);
      assert.equal((await responseHttp2)[0][":status"], 200);
      while (proxy.log().match(/"method":"POST"/g)?.length !== 9) await sleep(10);
      assert.deepEqual(task.paths.toSorted(), [
        "/half-closed",
        "/half-closed-1.0",
        "/half-closed-late",
        "/waits",
        "/waits-h2",
      ]);
    });
  }
});
