import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { systemClock } from "../../../../lib/base/clock.ts";
import { hasCode } from "../../../../lib/base/errors.ts";
import { silentLog } from "../../../../lib/base/log.ts";
import { manualTimers } from "../../../../lib/base/testing-clock.ts";
import { aesSeal, MemoryStore } from "../../../../lib/store/mod.ts";
import { findPlugin, type PluginDirectories } from "./discovery.ts";
import { Outbox } from "./outbox.ts";
import { MethodMissing, PluginRefusal, Plugins } from "./plugins.ts";

const signal = new AbortController().signal;
let root: string;
let directories: PluginDirectories;
const servers: Server[] = [];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "weft-plugins-"));
  directories = { sockets: join(root, "run"), specs: [join(root, "etc"), join(root, "lib")] };
  for (const directory of [directories.sockets, ...directories.specs]) mkdirSync(directory);
});

afterEach(() => {
  for (const server of servers.splice(0)) server.close();
  rmSync(root, { recursive: true });
});

type Handle = (body: string) => { readonly status?: number; readonly json: unknown };

/** A plugin on a socket; a method that is missing is answered with 404. */
async function serve(path: string, methods: Readonly<Record<string, Handle>>): Promise<readonly string[]> {
  const calls: string[] = [];
  const server = createServer(async (request, response) => {
    let text = "";
    for await (const chunk of request) text += String(chunk);
    const method = request.url?.slice(1) ?? "";
    calls.push(`${method} ${text}`.trim());
    const { status = 200, json } = methods[method]?.(text) ?? { status: 404, json: {} };
    response.writeHead(status);
    response.end(typeof json === "string" ? json : JSON.stringify(json));
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(path, resolve));
  return calls;
}

const activates: Handle = () => ({ json: { Implements: ["NetworkDriver"] } });

function openPlugins(): Plugins {
  return new Plugins({ clock: systemClock, log: silentLog, directories });
}

test("findPlugin() takes the socket, then .spec, then .json, in folders of the plugin's name as well", async () => {
  assert.equal(findPlugin("p", directories), undefined);
  writeFileSync(join(root, "lib", "p.json"), JSON.stringify({ Addr: "https://h:1", TLSConfig: { CertFile: "/c" } }));
  assert.deepEqual(findPlugin("p", directories), {
    kind: "https",
    url: "https://h:1",
    tls: { verifies: false, caFile: undefined, certificateFile: "/c", keyFile: undefined },
  });
  mkdirSync(join(root, "lib", "p"));
  writeFileSync(join(root, "lib", "p", "p.spec"), " tcp://127.0.0.1:99\n");
  assert.deepEqual(findPlugin("p", directories), { kind: "http", url: "http://127.0.0.1:99" });
  writeFileSync(join(root, "etc", "p.spec"), "unix:///somewhere.sock");
  assert.deepEqual(findPlugin("p", directories), { kind: "unix", path: "/somewhere.sock" });
  mkdirSync(join(root, "run", "p"));
  await serve(join(root, "run", "p", "p.sock"), {});
  assert.deepEqual(findPlugin("p", directories), { kind: "unix", path: join(root, "run", "p", "p.sock") });
});

test("findPlugin() verifies by a CA only, and refuses what does not parse", () => {
  const tls = { CAFile: "/ca", InsecureSkipVerify: false };
  writeFileSync(join(root, "etc", "a.json"), JSON.stringify({ Addr: "https://h", TLSConfig: tls }));
  const found = findPlugin("a", directories);
  assert.ok(found?.kind === "https" && found.tls.verifies);
  writeFileSync(join(root, "etc", "b.spec"), "somewhere:99");
  assert.throws(() => findPlugin("b", directories), /unknown protocol in plugin file .*b\.spec/);
  writeFileSync(join(root, "etc", "c.json"), "{");
  assert.throws(() => findPlugin("c", directories), /c\.json is not JSON/);
  for (const name of ["", "..", "../etc/b", "a/b"]) assert.equal(findPlugin(name, directories), undefined);
});

test("activate() greets once, and refuses a plugin of another kind or none", async () => {
  const calls = await serve(join(root, "run", "p.sock"), { "Plugin.Activate": activates });
  const plugins = openPlugins();
  await plugins.activate("p", "NetworkDriver", signal);
  await plugins.activate("p", "NetworkDriver", signal);
  assert.deepEqual(calls, ["Plugin.Activate"]);
  await assert.rejects(plugins.activate("p", "IpamDriver", signal), /does not implement the requested driver/);
  await assert.rejects(plugins.activate("q", "IpamDriver", signal), {
    code: "not-found",
    message: "could not find plugin q in v1 plugin registry: plugin not found",
  });
});

test("call() passes on the plugin's own words, and tells a missing method from a failure", async () => {
  await serve(join(root, "run", "p.sock"), {
    "NetworkDriver.Join": () => ({ json: { Err: "no such endpoint" } }),
    "NetworkDriver.Leave": () => ({ status: 500, json: { Err: "boom" } }),
    "NetworkDriver.Odd": () => ({ json: "[1]" }),
    "NetworkDriver.Empty": () => ({ json: "" }),
  });
  const plugins = openPlugins();
  const call = (method: string) => plugins.call("p", `NetworkDriver.${method}`, {}, "Err", signal);
  await assert.rejects(
    call("Join"),
    (error) => error instanceof PluginRefusal && error.message === "remote: no such endpoint",
  );
  await assert.rejects(call("Leave"), /^.*NetworkDriver\.Leave: boom$/);
  await assert.rejects(call("Odd"), /not a JSON object/);
  await assert.rejects(call("DeleteEndpoint"), (error) => error instanceof MethodMissing);
  assert.deepEqual(await call("Empty"), {});
});

test("call() waits for a plugin that is coming, and says so when it does not come", async () => {
  const path = join(root, "late.sock");
  writeFileSync(join(root, "etc", "p.spec"), `unix://${path}`);
  const plugins = openPlugins();
  const response = plugins.call("p", "NetworkDriver.Join", {}, "Err", signal);
  await new Promise((resolve) => setTimeout(resolve, 50));
  await serve(path, { "NetworkDriver.Join": () => ({ json: { Gateway: "10.0.0.1" } }) });
  assert.deepEqual(await response, { Gateway: "10.0.0.1" });
  servers.splice(0).forEach((server) => void server.close());
  const refused = plugins.call("p", "NetworkDriver.Join", {}, "Err", signal, { retryForMs: 0 });
  await assert.rejects(refused, (error) => hasCode(error, "unavailable") && /start the plugin/.test(error.message));
});

test("call() retries a plugin that does not listen for 16 s", async () => {
  writeFileSync(join(root, "etc", "p.spec"), `unix://${join(root, "missing.sock")}`);
  const { clock: manual, block } = manualTimers();
  const clock = { ...manual, sleep: async (delayMs: number) => block(delayMs) };
  const call = new Plugins({ clock, log: silentLog, directories }).call("p", "NetworkDriver.Join", {}, "Err", signal);
  await assert.rejects(call, /start the plugin/);
  assert.equal(Math.round(clock.now() / 1000), 16);
});

test("Outbox keeps messages over a restart, in order, until the plugin is back", async () => {
  const store = new MemoryStore();
  const seal = aesSeal(new Uint8Array(32));
  const deps = () => ({ plugins: openPlugins(), store, seal, clock: systemClock, log: silentLog });
  const message = (n: number) => ({
    plugin: "p",
    method: "IpamDriver.ReleasePool",
    body: { n },
    errorField: "Error" as const,
  });
  const first = new Outbox(deps());
  await first.post([message(1), message(2)]);
  first[Symbol.dispose]();
  assert.equal((await store.list("plugin-message/")).length, 2);

  const refuses: Handle = (body) => ({ json: body.includes("1") ? { Error: "unknown pool" } : {} });
  const calls = await serve(join(root, "run", "p.sock"), { "IpamDriver.ReleasePool": refuses });
  const second = new Outbox(deps());
  await second.load();
  await second.post([message(3)]);
  assert.deepEqual(
    calls,
    [1, 2, 3].map((n) => `IpamDriver.ReleasePool {"n":${n}}`),
  );
  assert.deepEqual(await store.list("plugin-message/"), []);
  second[Symbol.dispose]();
});
