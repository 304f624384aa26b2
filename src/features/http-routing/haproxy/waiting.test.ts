// Which held requests a real HAProxy passes on, after their clients have closed their connections in various ways.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2, constants } from "node:http2";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { splice } from "../../../lib/base/splice.ts";
import { eventually } from "../../../lib/base/testing-eventually.ts";
import type { Entry } from "../model.ts";
import { routeTable } from "../table.ts";
import { infoField } from "./statistics.ts";
import { hasNoHaproxy, startTestProxy } from "./testing.ts";
import { httpRequest, servedBy, startTestTask } from "./testing-tasks.ts";

const never = new AbortController().signal;
const host = "a.example";
const held: Entry = { hosts: [host], path: "/", network: "n", port: 1, options: { holdMs: 60_000 } };
/** A request for this route gets its 503 when earlier ones have been held for as long. */
const brief: Entry = { ...held, hosts: ["brief.example"], options: { holdMs: 1000 } };
const passed: Entry = { ...held, hosts: ["mail.example"], options: { passesTls: true } };
const withMiddleware: Entry = { ...held, middlewares: [{ kind: "response-headers", headers: [["x-a", "b"]] }] };

const cases = [
  { title: "without TLS", entries: [held], isTls: false, isRelayed: false, reloads: 0 },
  {
    title: "with a middleware and two new processes",
    entries: [withMiddleware],
    isTls: false,
    isRelayed: false,
    reloads: 2,
  },
  {
    title: "through a relay, beside passed-through TLS",
    entries: [held, passed],
    isTls: true,
    isRelayed: true,
    reloads: 1,
  },
];

describe("held requests run only if their clients still wait", { skip: hasNoHaproxy, concurrency: true }, () => {
  for (const { title, entries, isTls, isRelayed, reloads } of cases) {
    test(title, async () => {
      await using stack = new AsyncDisposableStack();
      const proxy = stack.use(await startTestProxy());
      const task = stack.use(await startTestTask("one", "127.0.0.2"));
      const haproxy = proxy.open({ defaultCertificate: "self-signed", log: "all" });
      const table = routeTable([{ id: "a", name: "a", createdMs: 0, entries: [...entries, brief] }]);
      await haproxy.serve({ ...servedBy({}), table }, never);

      const proxyPort = isTls ? proxy.securePort : proxy.port;
      let relayedEnds = 0;
      const connectOn = () => connect(proxyPort, "127.0.0.1").on("finish", () => (relayedEnds += 1));
      const relay = createServer((client) => splice(client, connectOn())).listen(0, "127.0.0.1");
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

      const leaving = [
        await post("/left-first"),
        await post("/left"),
        await post("/left-1.0", "1.0"),
        (await postHttp2("/left-h2")).socket,
      ];
      const [cancelled, waitingHttp2] = [await postHttp2("/cancelled"), await postHttp2("/waits-h2")];
      const halfClosed = [await open("http/1.1"), await open("http/1.1")] as const;
      const waiting = [await post("/waits"), ...halfClosed];
      // HAProxy must see the end together with the request, however slow this process is.
      const pid = infoField(await haproxy.info(never), "Pid");
      process.kill(pid, "SIGSTOP");
      halfClosed[0].end(requestText("/half-closed"));
      halfClosed[1].end(requestText("/half-closed-1.0", "1.0"));
      const haveEnded = () => (isRelayed ? relayedEnds === 2 : halfClosed.every((one) => one.writableFinished));
      await eventually("both ends are sent", haveEnded).finally(() => process.kill(pid, "SIGCONT"));
      const late = await post("/half-closed-late");
      const untilHeld = async () => assert.equal((await httpRequest(proxy.port, "brief.example")).status, 503);
      await untilHeld();
      leaving.shift()?.destroy();
      for (let count = 0; count < reloads; count++) {
        haproxy.forget();
        await haproxy.serve({ ...servedBy({}), table }, never);
        await untilHeld();
      }
      for (const socket of leaving) socket.destroy();
      cancelled.stream.close(constants.NGHTTP2_CANCEL);
      // The relay runs in this process, and could pass these ends on only after the task has come.
      if (isRelayed) await untilHeld();
      late.end();
      const responseHttp2 = once(waitingHttp2.stream, "response");
      await haproxy.serve({ ...servedBy({}), table, tasksOf: () => [task.server] }, never);

      for (const socket of waiting) assert.match(await responseOf(socket), /^HTTP\/1\.[01] 200 /);
      assert.match(await responseOf(late), /^HTTP\/1\.1 200 /m);
      assert.equal((await responseHttp2)[0][":status"], 200);
      await eventually(
        "all requests have ended",
        () => new Set(proxy.log().match(/"method":"POST".*?"status"/g)).size === 10,
      );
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

test("a replacement holds requests without a new process, unless a label sets the time", {
  skip: hasNoHaproxy,
}, async () => {
  await using proxy = await startTestProxy();
  await using task = await startTestTask("one", "127.0.0.2");
  const haproxy = proxy.open();
  const entries = [{ ...held, options: {} }, brief, { ...held, hosts: ["down.example"], port: 2, options: {} }];
  const served = { ...servedBy({}), table: routeTable([{ id: "a", name: "a", createdMs: 0, entries }]) };
  await haproxy.serve(served, never);
  const pid = infoField(await haproxy.info(never), "Pid");
  await haproxy.serve({ ...served, isHeld: ({ targets }) => targets[0]?.port === 1 }, never);
  const waiting = httpRequest(proxy.port, host);
  for (const other of ["brief.example", "down.example"])
    assert.equal((await httpRequest(proxy.port, other)).status, 503);
  await haproxy.serve({ ...served, tasksOf: () => [task.server] }, never);
  assert.equal((await waiting).status, 200);
  assert.equal(infoField(await haproxy.info(never), "Pid"), pid);
});
