import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { withSignal } from "../../lib/base/async.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { silentLog } from "../../lib/base/log.ts";
import { Scope } from "../../lib/base/scope.ts";
import { Secret } from "../../lib/base/secret.ts";
import { virtualTime } from "../../lib/base/testing-clock.ts";
import { type Secret as SecretObject, SecretSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceControl } from "../../swarm/shared/mod.ts";
import { type LeaderOptions, sendProblems } from "./leader.ts";
import type { Format } from "./model.ts";
import { createReceiver, listReceivers } from "./receivers.ts";
import { survey } from "./testing.ts";

/** A manager in virtual time. The receiver `hung` never responds, and neither do the nodes. */
function setUp(t: TestContext) {
  const { clock, timers, advanceInTurns } = virtualTime();
  const world = { isWritable: true, found: ["a"], writes: 0, changed: () => {} };
  const secrets = new Map<string, SecretObject>();
  const fake: Partial<ServiceControl> = {
    secrets: async () => [...secrets.values()],
    findSecret: async (id) => secrets.get(id) ?? Promise.reject(new EngineError("not-found", id)),
    secretData: async () => new Secret(new Uint8Array()),
    createSecret: async (spec) => {
      const secret = create(SecretSchema, { id: spec.annotations?.name ?? "", spec });
      secrets.set(secret.id, secret);
      world.changed();
      return secret;
    },
    updateSecret: async (id, _version, spec) => {
      if (!world.isWritable) throw new EngineError("unavailable", "the disk is full");
      world.writes += 1;
      secrets.set(id, create(SecretSchema, { id, spec }));
    },
    removeSecret: async (id) => void secrets.delete(id),
  };
  const store = fake as ServiceControl;
  const sent: string[] = [];
  const hang = (signal: AbortSignal) => withSignal(new Promise<never>(() => {}), signal);
  const options: LeaderOptions = {
    store,
    receivers: () => listReceivers(store),
    onChange: (listener) => {
      world.changed = listener;
      return { [Symbol.dispose]: () => {} };
    },
    doctor: {
      surveyRecords: async () => survey(world.found),
      surveyComparisons: hang,
      surveyRoutes: hang,
      surveyNodes: hang,
      surveyLinks: hang,
    },
    send: async ({ name }, { started, ended }, signal) => {
      if (name === "hung") await hang(signal);
      sent.push(`${clock.now() / 1000} ${name} +${started.length} -${ended.length}`);
      return undefined;
    },
    clock,
    log: silentLog,
  };
  const lead = () => {
    const scope = new Scope({ clock, log: silentLog });
    t.after(() => scope[Symbol.asyncDispose]());
    scope.run("notify", (signal) => sendProblems(options, signal));
    return () => scope[Symbol.asyncDispose]();
  };
  const resign = lead();
  const add = (name: string, format: Format = "webhook") =>
    createReceiver(store, { name, format, url: new Secret("") });
  return { lead, resign, world, store, sent, timers, add, pass: (seconds: number) => advanceInTurns(seconds * 1000) };
}

test("without receivers there is no timer, also after the last one was removed", async (t) => {
  const { store, sent, timers, add, pass } = setUp(t);
  await pass(10);
  assert.equal(timers.size, 0);
  await add("ops");
  await pass(44);
  await store.removeSecret("weft-notify-ops");
  await pass(30);
  assert.deepEqual([timers.size, sent], [0, []]);
});

test("a receiver or nodes that hang hold up nothing", async (t) => {
  const { sent, add, pass } = setUp(t);
  await Promise.all([add("hung"), add("ops")]);
  await pass(300);
  assert.deepEqual(sent, ["46 ops +1 -0"]);
});

test("only the leader sends a heartbeat, each minute and without a write", async (t) => {
  const { resign, world, sent, add, pass } = setUp(t);
  await add("beat", "heartbeat");
  await pass(150);
  await resign();
  await pass(300);
  assert.deepEqual([sent, world.writes], [["1 beat +0 -0", "61 beat +0 -0", "121 beat +0 -0"], 0]);
});

test("a record that cannot be written is written later, and the next term continues from it", async (t) => {
  const { lead, resign, world, sent, add, pass } = setUp(t);
  world.isWritable = false;
  await add("ops");
  await pass(100);
  world.isWritable = true;
  await pass(100);
  await resign();
  lead();
  await pass(100);
  world.found = [];
  await pass(100);
  assert.deepEqual([sent.map((line) => line.replace(/^\d+ /, "")), world.writes], [["ops +1 -0", "ops +0 -1"], 2]);
});
