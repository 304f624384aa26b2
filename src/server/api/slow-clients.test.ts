// Clients that stop reading, such as a docker command that was suspended, must not fill the daemon's memory.
import assert from "node:assert/strict";
import { Readable, Writable } from "node:stream";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Progress } from "../../core/engine/mod.ts";
import type { Call, Reply } from "../../lib/api/call.ts";
import { Query } from "../../lib/api/query.ts";
import { currentVersion } from "../../lib/api/version.ts";
import { type FakeModules, fakeModules } from "./fake.ts";
import { containerStatsRoutes } from "./routes/containers-stats.ts";
import { eventRoutes } from "./routes/events.ts";
import { withProgress } from "./routes/images-create.ts";

/** A client that accepts one write, and more only after `read`. */
class SlowClient extends Writable {
  readonly lines: string[] = [];
  readonly #reads = Promise.withResolvers<void>();

  constructor() {
    super({ highWaterMark: 1 });
  }

  read(): void {
    this.#reads.resolve();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.lines.push(...chunk.toString().trimEnd().split("\n"));
    void this.#reads.promise.then(done);
  }
}

function callOf(path: string, gone: AbortSignal): Call {
  const [, id = "", query = ""] = /^([^?]*)\??(.*)$/.exec(path) ?? [];
  const common = {
    headers: {},
    user: () => undefined,
    body: Readable.from([]),
    json: async () => undefined,
    signal: gone,
  };
  return { ...common, version: currentVersion, params: { id }, query: new Query(query), gone };
}

async function streamOf(reply: Reply | Promise<Reply> | undefined): Promise<(out: Writable) => Promise<void>> {
  const made = await reply;
  assert.equal(made?.kind, "stream");
  return made.kind === "stream" ? made.run : () => Promise.reject(new Error("no stream"));
}

const turns = async (count: number) => {
  for (let i = 0; i < count; i++) await nextTurn();
};

test("statistics wait until the client has read the last ones", async () => {
  const stop = new AbortController();
  let samples = 0;
  const fake = fakeModules();
  const modules: FakeModules = Object.assign(fake, {
    clock: { ...fake.clock, sleep: () => nextTurn() },
    containers: Object.assign(fake.containers, {
      find: () => ({ id: "x", name: "x" }),
      usage: {
        ...fake.containers.usage,
        statistics: async () => {
          samples += 1;
          return undefined;
        },
      },
    }),
  });
  const client = new SlowClient();
  const run = await streamOf(containerStatsRoutes[0]?.handle?.(callOf("x", stop.signal), modules));
  const running = run(client);
  await turns(50);
  assert.equal(samples, 1);
  client.read();
  await turns(50);
  assert.ok(samples > 1);
  stop.abort();
  await running;
});

test("a client that is far behind gets the events that wait for it, and then the end", async () => {
  const modules = fakeModules();
  const client = new SlowClient();
  const run = await streamOf(eventRoutes[0]?.handle?.(callOf("", new AbortController().signal), modules));
  const running = run(client);
  const event = { type: "container", action: "start", id: "x", scope: "local", attributes: {}, timeMs: 1 } as const;
  for (let i = 0; i < 20_000; i++) modules.events.publish(event);
  client.read();
  await running;
  assert.equal(client.lines.length, 10_000);
  assert.equal(modules.events.listeners, 0);
});

test("of a layer's progress only the last amount waits for the client; other lines all do, and make the work wait", async () => {
  const reported: unknown[] = [];
  const amount = (id: string, currentBytes: number): Progress => ({ id, status: "Downloading", currentBytes });
  const work = async (progress: (step: Progress) => unknown) => {
    progress({ id: "a", status: "Pulling fs layer" });
    // The client has received the first line, and reads no more.
    await turns(5);
    for (let i = 0; i < 5000; i++) reported.push(progress(amount(i % 2 === 0 ? "a" : "b", i)));
    reported.push(progress({ id: "a", status: "Download complete" }));
    reported.push(progress({ id: "a", status: "Extracting", currentBytes: 7 }));
    for (let i = 0; i < 2000; i++) reported.push(progress({ stream: `${i}\n` }));
  };
  const client = new SlowClient();
  const running = (await streamOf(withProgress(work)))(client);
  await turns(20);
  assert.equal(reported[0], undefined);
  assert.ok(reported.at(-1) instanceof Promise);
  client.read();
  await running;
  await reported.at(-1);
  const lines = client.lines.map((line) => JSON.parse(line) as { status?: string; progressDetail?: unknown });
  assert.deepEqual(
    lines.slice(0, 5).map(({ status, progressDetail }) => [status, progressDetail]),
    [
      ["Pulling fs layer", {}],
      ["Downloading", { current: 4998, total: 0 }],
      ["Downloading", { current: 4999, total: 0 }],
      ["Download complete", {}],
      ["Extracting", { current: 7, total: 0 }],
    ],
  );
  assert.equal(lines.length, 2005);
});
