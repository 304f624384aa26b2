import assert from "node:assert/strict";
import { once } from "node:events";
import { stat, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { test } from "node:test";
import * as fc from "fast-check";
import { silentLog } from "../../lib/base/log.ts";
import { eventually } from "../../lib/base/testing-eventually.ts";
import { fakeModules } from "./fake.ts";
import { type ApiFixture, openFixture } from "./fixture.ts";
import { openApi } from "./server.ts";

const isAlive = async (api: ApiFixture) => assert.equal((await api.request("GET", "/_ping")).text, "OK");

test("_ping has the headers that clients negotiate by", async () => {
  await using api = await openFixture();
  for (const [method, path] of [
    ["GET", "/_ping"],
    ["HEAD", "/_ping"],
    ["HEAD", "/v1.99/_ping"],
  ] as const) {
    const { status, head, text } = await api.request(method, path);
    assert.equal(status, 200);
    assert.equal(text, method === "GET" ? "OK" : "");
    for (const line of ["Api-Version: 1.57", "Docker-Experimental: false", "Ostype: linux", "Swarm: inactive"]) {
      assert.ok(head.includes(line), line);
    }
  }
});

for (const [name, path, status, message] of [
  ["an unknown page", "/v1.50/nope", 404, "page not found"],
  ["another method", "/_ping/", 404, "page not found"],
  ["a version to come", "/v1.99/info", 400, "client version 1.99 is too new. Maximum supported API version is 1.57"],
  ["a missing container", "/containers/nope/json", 404, "No such container: nope"],
  ["a bad filter", "/containers/json?filters=bad", 400, "invalid filter"],
  ["nodes outside a swarm", "/nodes", 503, undefined],
  ["services", "/services", 503, undefined],
] as const) {
  test(`${name} is answered ${status} with a message`, async () => {
    await using api = await openFixture();
    const response = await api.request("GET", path);
    assert.equal(response.status, status);
    const { message: found } = response.json<{ message: string }>();
    if (message !== undefined) assert.equal(found, message);
    else assert.match(found, /^This node is not a swarm manager/);
  });
}

test("repeated slashes count as one, as in names that are taken from a list", async () => {
  await using api = await openFixture();
  await api.request("POST", "/containers/create?name=web", { Image: "toolbox" });
  for (const path of ["/containers//web/json", "//containers/web/json", "//v1.50//containers///web/json?x=//"]) {
    assert.equal((await api.request("GET", path)).json()["Name"], "/web", path);
  }
});

// The texts were recorded from dockerd 28.5.2, unless a comment says something else.
for (const [name, body, headers, message] of [
  [
    "no content type",
    "{}",
    { "Content-Type": "text/plain" },
    "unsupported Content-Type header (text/plain): must be 'application/json'",
  ],
  ["no body", "", {}, "invalid JSON: got EOF while reading request body"],
  ["half a body", '{"Image":', {}, "invalid JSON: unexpected EOF"],
  ["something after the body", '{"Image":"toolbox"} trailing', {}, "unexpected content after JSON"],
  ["broken JSON", "{bad", {}, "invalid JSON: invalid character 'b' looking for beginning of object key string"],
  ["too many levels", "[".repeat(1001) + "]".repeat(1001), {}, "invalid JSON: exceeded max depth"],
  ["blanks", "  ", {}, "invalid JSON: got EOF while reading request body"],
  [
    "half a content type",
    "{}",
    { "Content-Type": "application/json; charset" },
    "malformed Content-Type header (application/json; charset): mime: invalid media parameter",
  ],
] as const) {
  test(`create with ${name} is refused`, async () => {
    await using api = await openFixture();
    const response = await api.request("POST", "/containers/create", body, headers);
    assert.deepEqual([response.status, response.json()["message"]], [400, message]);
    assert.equal(api.modules.containers.list().length, 0);
  });
}

test("a body that is too large is refused, and the daemon goes on", async () => {
  await using api = await openFixture();
  const response = await api.request("POST", "/containers/create", `{"Image":"${"x".repeat(5 * 1024 * 1024)}"}`);
  assert.equal(response.status, 400);
  assert.match(response.text, /request body too large/);
  await isAlive(api);
});

test("a half-closed client still gets its response", async () => {
  await using api = await openFixture();
  const client = api.open("");
  client.socket.end("GET /version HTTP/1.1\r\nHost: docker\r\n\r\n");
  await client.until(/"ApiVersion":"1.57"/);
});

test("clients that go away in the middle hurt nobody", async () => {
  await using api = await openFixture();
  for (const bytes of [
    "GET /vers",
    "POST /containers/create HTTP/1.1\r\nHost: docker\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{",
    "GET /events HTTP/1.1\r\nHost: docker\r\n\r\n",
    "POST /exec/x/start HTTP/1.1\r\nHost: docker\r\nUpgrade: tcp\r\nConnection: Upgrade\r\nContent-Length: 50\r\n\r\n{",
  ]) {
    const client = api.open(bytes);
    await new Promise((done) => setTimeout(done, 20));
    client.socket.destroy();
  }
  for (let i = 0; i < 4000 && api.modules.events.listeners > 0; i++) await new Promise((done) => setTimeout(done, 5));
  assert.equal(api.modules.events.listeners, 0);
  await isAlive(api);
});

test("random bytes and huge headers are refused, and the daemon goes on", async () => {
  await using api = await openFixture();
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 300 }), fc.boolean(), async (bytes, asRequest) => {
      const prefix = asRequest ? "POST /v1.50/containers/x/attach HTTP/1.1\r\n" : "";
      const client = api.open(Buffer.concat([Buffer.from(prefix), bytes, Buffer.from("\r\n\r\n")]));
      await new Promise((done) => setImmediate(done));
      client.socket.destroy();
    }),
    { numRuns: 150 },
  );
  assert.equal((await api.request("GET", `/version?Env=${"y".repeat(1024 * 1024)}`)).status, 200);
  const huge = await api.request("GET", "/_ping", undefined, { "X-Long": "y".repeat(1024 * 1024 + 5000) });
  assert.equal(huge.status, 431);
  await isAlive(api);
});

test("a client that never finishes its head is cut off", async () => {
  await using api = await openFixture({ headTimeoutMs: 100 });
  const slow = [api.open("GET /_ping HTTP/1.1\r\n"), api.open("")];
  await Promise.all(slow.map((client) => client.until("end")));
  // The short limit also holds for this client, and a busy machine can make it late.
  await eventually("the server answers", async () => (await api.request("GET", "/_ping")).text === "OK");
});

test("a socket that nobody listens on is replaced, a live one and a file are not", async () => {
  await using api = await openFixture();
  const mode = (await stat(api.socketPath)).mode & 0o777;
  assert.equal(mode.toString(8), "660");
  const open = (path: string) =>
    openApi(
      { modules: fakeModules(), listeners: [{ kind: "unix", path, group: "" }], log: silentLog },
      new AbortController().signal,
    );
  await assert.rejects(open(api.socketPath), /another daemon is listening there/);
  const file = `${api.socketPath}.file`;
  await writeFile(file, "precious");
  await assert.rejects(open(file), /it exists and is not a socket/);
  // This is the socket file that a killed daemon leaves behind.
  const stale = `${api.socketPath}.stale`;
  const dead = createServer();
  await new Promise<void>((done) => dead.listen({ path: `${stale}.live` }, done));
  const { rename } = await import("node:fs/promises");
  await rename(`${stale}.live`, stale);
  await new Promise((done) => dead.close(done));
  await using second = await open(stale);
  assert.deepEqual(second.addresses, [`unix://${stale}`]);
});

test("tcp:// serves the same API and says its port", async () => {
  const api = await openApi(
    {
      modules: fakeModules(),
      listeners: [{ kind: "tcp", host: "127.0.0.1", port: 0, tls: undefined }],
      log: silentLog,
    },
    new AbortController().signal,
  );
  await using _closed = api;
  const response = await fetch(`${(api.addresses[0] ?? "").replace("tcp", "http")}/v1.50/version`);
  assert.equal(((await response.json()) as { readonly ApiVersion: string }).ApiVersion, "1.57");
});

test("info counts the images without listing them, which would measure their layers", async (t) => {
  await using api = await openFixture();
  const list = t.mock.method(api.modules.images, "list");
  const { text } = await api.request("GET", "/info");
  assert.equal(JSON.parse(text).Images, 1);
  assert.equal(list.mock.callCount(), 0);
});

test("a client that disconnects while it waits is not logged as an error", async (t) => {
  const [started, logged] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()];
  for (const level of ["debug", "error"] as const) t.mock.method(silentLog, level, () => logged.resolve(level));
  await using api = await openFixture();
  t.mock.method(api.modules.images, "search", async (_: unknown, signal: AbortSignal) => {
    started.resolve();
    await once(signal, "abort");
    throw signal.reason;
  });
  const client = api.open("GET /images/search?term=a HTTP/1.1\r\nHost: docker\r\n\r\n");
  await started.promise;
  client.socket.end();
  assert.equal(await logged.promise, "debug");
});

test("pull: a failure before any progress is a status, later it is the last line", async () => {
  await using api = await openFixture();
  const early = await api.request("POST", "/images/create?fromImage=early&tag=1");
  assert.deepEqual([early.status, early.json()["message"]], [404, "manifest for early:1 not found"]);
  const late = await api.request("POST", "/images/create?fromImage=late&tag=1");
  assert.equal(late.status, 200);
  assert.match(late.text, /"progressDetail":\{"current":1,"total":2\},"id":"layer"/);
  assert.match(late.text, /\{"errorDetail":\{"message":"the registry went away"\},"error":"the registry went away"\}/);
});

test("import: with the platform that is requested", async () => {
  await using api = await openFixture();
  const response = await api.request("POST", "/images/create?fromSrc=-&platform=linux/arm64", "tar");
  assert.match(response.text, /"status":"sha256:/);
  assert.equal(api.modules.images.importedFor, "linux/arm64");
});

test("import: the progress has no secret of the address", async () => {
  await using api = await openFixture();
  const query = new URLSearchParams({ fromSrc: "me:hunter2@a.example/root.tar?signature=hunter2" });
  const { text } = await api.request("POST", `/images/create?${query}`);
  assert.match(text, /"Downloading from xxxxx:xxxxx@a\.example\/root\.tar\?xxxxx"/);
});

test("events: past ones by since, with old fields and nanoseconds", async () => {
  await using api = await openFixture();
  const made = await api.request("POST", "/containers/create?name=box", { Image: "toolbox" });
  api.modules.events.publish({
    type: "container",
    action: "create",
    id: made.json<{ Id: string }>().Id,
    attributes: { image: "toolbox", name: "box" },
    scope: "local",
    timeMs: 1_767_323_045_678,
  });
  const response = await api.request("GET", '/v1.51/events?since=1&until=1767323046&filters={"container":["box"]}');
  assert.match(
    response.text,
    /"status":"create",.*"from":"toolbox","Type":"container".*"time":1767323045,"timeNano":1767323045678000000\}/,
  );
  for (const [until, count] of [
    ["1767323046", 1],
    ["1767323045", 0],
  ] as const) {
    const all = await api.request("GET", `/events?until=${until}`);
    assert.equal(all.text.match(/"Action":"create"/g)?.length ?? 0, count, "without since all of the past");
  }
  const other = await api.request("GET", '/events?since=1&until=1767323046&filters={"type":["network"]}');
  assert.doesNotMatch(other.text, /container/);
});

test("info does not name crun while runc starts the containers instead", async (t) => {
  await using api = await openFixture();
  const settings = { ...api.modules.settings(), usualRuntime: "crun" };
  t.mock.method(api.modules, "settings", () => settings);
  const info = async () => (await api.request("GET", "/info")).json<{ DefaultRuntime: string; Warnings: unknown }>();
  assert.equal((await info()).DefaultRuntime, "crun");
  t.mock.method(api.modules.containers, "crunFailure", () => "no such rule");
  const { DefaultRuntime, Warnings } = await info();
  assert.equal(DefaultRuntime, "runc");
  assert.deepEqual(Warnings, ['WARNING: runc started the last container, because crun could not: "no such rule"']);
});

test("events since the time that info reports are those that follow, however close", async (t) => {
  await using api = await openFixture();
  const timeMs = api.modules.clock.wall().getTime();
  const publish = (action: string) =>
    api.modules.events.publish({ type: "container", action, id: "x", attributes: {}, scope: "local", timeMs });
  t.mock.method(api.modules.clock, "wall", () => new Date(timeMs));
  publish("before");
  const { SystemTime: time } = (await api.request("GET", "/info")).json<{ SystemTime: string }>();
  publish("after");
  publish("later");
  const [, fraction = ""] = time.split(".");
  const since = `${Math.floor(timeMs / 1000)}.${fraction.replace("Z", "")}`;
  const response = await api.request("GET", `/events?since=${since}&until=${since.split(".")[0]}.999999`);
  assert.deepEqual(response.text.match(/(?<="Action":")\w+/g), ["after", "later"]);
});

test("what is no JSON is reported before anything is looked for, and no body is one without fields", async () => {
  await using api = await openFixture();
  const refuse = async (path: string, body: string | undefined, message: RegExp, headers = {}) => {
    const response = await api.request("POST", path, body, headers);
    assert.match(response.json<{ message: string }>().message, message, path);
    assert.equal(response.status, 400, path);
  };
  const paths = ["/containers/nope/exec", "/exec/nope/start", "/commit?container=nope", "/containers/nope/update"];
  const more = ["/networks/nope/connect", "/networks/nope/disconnect", "/services/create", "/secrets/create"];
  for (const path of [...paths, ...more, "/services/x/update", "/configs/x/update", "/nodes/x/update", "/swarm/init"]) {
    await refuse(path, "{bad", /looking for beginning of object key string$/);
    await refuse(path, "{}", /^unsupported Content-Type header \(text\/plain\)/, { "Content-Type": "text/plain" });
  }
  await refuse("/containers/nope/exec", undefined, /^No exec command specified$/);
  await refuse("/networks/create", undefined, /^invalid name: name is empty$/);
  await refuse("/networks/bridge/connect", undefined, /^invalid name or ID supplied: ""$/);
  assert.equal((await api.request("POST", "/volumes/create")).status, 201);
});

test("numbers out of range are reported as such, and signals have all of their names", async () => {
  await using api = await openFixture();
  await api.request("POST", "/containers/create?name=box", { Image: "toolbox" });
  const output = async (path: string) => {
    const response = await api.request("POST", `/containers/box/${path}`);
    return response.status === 400 ? response.json<{ message: string }>().message : response.status;
  };
  assert.equal(await output("resize?h=4294967296&w=1"), 'invalid resize height "4294967296": value out of range');
  assert.equal(await output("resize?h=1&w=-1"), 'invalid resize width "-1": value out of range');
  assert.equal(await output("resize?h=x&w=1"), 'invalid resize height "x": invalid syntax');
  assert.equal(await output("resize?h=4294967295&w=1"), 200);
  for (const signal of ["65", "-1", "999"]) {
    const reason = `the linux daemon does not support signal ${signal}`;
    assert.equal(await output(`kill?signal=${signal}`), `cannot kill container: box: ${reason}`);
  }
  for (const signal of ["0", "bogus", "99999999999999999999"]) {
    assert.equal(await output(`kill?signal=${signal}`), `cannot kill container: box: invalid signal: ${signal}`);
  }
  for (const signal of ["028", "%2B28", "SIGCLD", "sigwinch"]) assert.equal(await output(`kill?signal=${signal}`), 204);
  assert.match(String(await output("stop?t=99999999999999999999")), /value out of range$/);
});

test("volume prune leaves volumes that were made with options, and those of other drivers", async () => {
  await using api = await openFixture();
  const options = { type: "nfs", o: "addr=192.0.2.1", device: ":/data" };
  await api.request("POST", "/volumes/create", { Name: "plain" });
  await api.request("POST", "/volumes/create", { Name: "elsewhere", DriverOpts: options });
  await api.request("POST", "/volumes/create", { Name: "plugged", Driver: "other" });
  for (const deleted of [["plain"], []]) {
    const response = await api.request("POST", `/volumes/prune?filters=${encodeURIComponent('{"all":["true"]}')}`);
    assert.deepEqual(response.json()["VolumesDeleted"], deleted);
  }
});
