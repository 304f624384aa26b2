import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { after, describe, test } from "node:test";
import { Code, ConnectError, type ConnectRouter, createRouterTransport } from "@connectrpc/connect";
import { connectNodeAdapter, createGrpcTransport } from "@connectrpc/connect-node";
import { type Clock, systemClock } from "../../../lib/base/clock.ts";
import { Http2Sessions } from "../../../lib/base/http2-sessions.ts";
import { Heartbeats } from "../../../lib/wire/gen/heartbeats_pb.ts";
import { Dispatcher } from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { HeartbeatSender } from "./heartbeat-sender.ts";

const timeoutMs = 10_000;

type Routes = (router: ConnectRouter) => void;

/** The server ends with the test. */
async function connectOverHttp2(routes: Routes) {
  const server = createServer(connectNodeAdapter({ routes })).listen(0, "127.0.0.1");
  await once(server, "listening");
  const sessions = new Http2Sessions(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  after(() => {
    sessions.abort();
    server.close();
  });
  return { transport: createGrpcTransport({ baseUrl: sessions.authority, sessionManager: sessions }), sessions };
}

const managers = [
  { place: "on another host", connect: connectOverHttp2 },
  { place: "in this process", connect: async (routes: Routes) => ({ transport: createRouterTransport(routes) }) },
];

for (const { place, connect } of managers) {
  describe(`with a manager ${place}`, () => {
    const senderTo = async (routes: Routes, signal: AbortSignal, clock: Clock = systemClock) =>
      new HeartbeatSender({ connection: await connect(routes), sessionId: "s", clock }, signal);

    test("heartbeats share a stream, which is replaced after a minute", async ({ signal }) => {
      const received: string[] = [];
      let streams = 0;
      let now = 0;
      const routes = (router: ConnectRouter) =>
        router.service(Heartbeats, {
          async *exchange(requests) {
            const stream = ++streams;
            for await (const { sessionId } of requests) {
              yield { period: { seconds: BigInt(received.push(`${sessionId} in ${stream}`)) } };
            }
          },
        });
      const sender = await senderTo(routes, signal, { ...systemClock, now: () => now });
      const periods: unknown[] = [];
      for (now of [0, 500, 1000, 61_000, 61_500]) periods.push((await sender.send()).period?.seconds);
      assert.deepEqual(periods, [1n, 2n, 3n, 4n, 5n]);
      assert.deepEqual(received, ["s in 1", "s in 1", "s in 1", "s in 2", "s in 2"]);
    });

    test("a manager that does not serve the stream gets calls, and its refusals arrive", async ({ signal }) => {
      let calls = 0;
      const heartbeat = () => {
        if (++calls > 2) throw new ConnectError("node not registered", Code.NotFound);
        return {};
      };
      const sender = await senderTo((router) => router.service(Dispatcher, { heartbeat }), signal);
      await sender.send();
      await sender.send();
      await assert.rejects(sender.send(), { code: Code.NotFound });
    });

    test("a refusal in the stream keeps its code, and silence ends with the session", async ({ signal }) => {
      const ending = (end: (signal: AbortSignal) => Promise<void>) => (router: ConnectRouter) =>
        router
          .service(Dispatcher, { heartbeat: (_request, context) => end(context.signal).then(() => ({})) })
          .service(Heartbeats, {
            async *exchange(requests, context) {
              let responses = 0;
              for await (const _ of requests) {
                if (responses++ > 0) await end(context.signal);
                yield {};
              }
            },
          });
      const refusing = await senderTo(
        ending(() => Promise.reject(new ConnectError("node not registered", Code.NotFound))),
        signal,
      );
      await refusing.send();
      await assert.rejects(refusing.send(), { code: Code.NotFound });

      const session = new AbortController();
      const silent = await senderTo(
        ending((cancelled) => systemClock.sleep(timeoutMs, cancelled)),
        session.signal,
      );
      await silent.send();
      const unanswered = silent.send();
      session.abort(new Error("the session has ended"));
      await assert.rejects(unanswered, /the session has ended/);
    });
  });
}
