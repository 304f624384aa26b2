import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { hostBackupsFeature } from "../../features/backups/host/feature.ts";
import { notifyFeature } from "../../features/notify/feature.ts";
import { maximumJsonBytes } from "./body.ts";
import { openFixture } from "./fixture.ts";

const features = [hostBackupsFeature, notifyFeature];

interface Received {
  readonly name: string;
  readonly method: string;
  readonly RequestUri: string;
  readonly RequestBody?: string;
  readonly RequestHeaders: Readonly<Record<string, string>>;
  readonly ResponseStatusCode?: number;
}

/** An API whose plugins answer what `decide` says. */
async function guarded(decide: (received: Received) => object, names: readonly string[] = ["guard"]) {
  const api = await openFixture({ settings: { authorizationPlugins: names }, features });
  const received: Received[] = [];
  api.modules.plugins.activate = async () => {};
  api.modules.plugins.call = async (name, method, message) => {
    const one = { ...(message as Received), name, method };
    received.push(one);
    return decide(one);
  };
  return { ...api, heard: received };
}

const allow = () => ({ Allow: true });
const deny = () => ({ Allow: false, Msg: "no" });
const bodyOf = (received: Received | undefined) => Buffer.from(received?.RequestBody ?? "", "base64").toString();
const chunked = (text: string) => `${text.length.toString(16)}\r\n${text}\r\n0\r\n\r\n`;
const head = (path: string, ...lines: readonly string[]) =>
  [`POST ${path} HTTP/1.1`, "Host: docker", ...lines, "", ""].join("\r\n");

test("a later request on a connection is denied too, also one that would take it over", async () => {
  await using api = await guarded(({ RequestUri }) => ({ Allow: RequestUri === "/_ping", Msg: "no" }));
  const client = api.open(`GET /_ping HTTP/1.1\r\nHost: docker\r\n\r\n${head("/containers/x/attach")}`);
  assert.match(await client.until(/denied by plugin guard: no/), /200 OK.*403 Forbidden/s);
  client.socket.destroy();
});

test("plugins see a body however it is sent, and the path as it is routed", async () => {
  await using api = await guarded(deny);
  const [body, type] = ['{"Privileged":true}', "Content-Type: Application/JSON ; charset=utf-8"];
  for (const request of [
    head("//containers//create?a=//", type, "Transfer-Encoding: chunked") + chunked(body),
    head("/exec/x/start", "Transfer-Encoding: chunked") + chunked(body),
    head("/exec/x/start", `Content-Length: ${body.length}`) + body,
  ]) {
    const client = api.open(request);
    await client.until(/403 Forbidden/);
    client.socket.destroy();
  }
  assert.deepEqual(api.heard.map(bodyOf), [body, body, body]);
  assert.equal(api.heard[0]?.RequestUri, "/containers/create?a=//");
});

test("a body that plugins have not seen, or could read in another way, makes no container", async () => {
  await using api = await guarded(allow);
  const create = (body: string, headers = {}) => api.request("POST", "/containers/create", body, headers);
  const large = JSON.stringify({ Image: "toolbox", Labels: { a: "a".repeat(maximumJsonBytes) } });
  assert.match((await create(large)).text, /request body too large/);
  const client = api.open(
    head("/containers/create", "Content-Type: application/json", "Transfer-Encoding: chunked") + chunked(large),
  );
  await client.until(/request body too large/);
  client.socket.destroy();
  assert.equal((await create('{"Image":"toolbox"}', { "Content-Type": "text/plain" })).status, 400);
  assert.equal((await create('\ufeff{"Image":"toolbox"}')).status, 400);
  for (const twice of [
    '"HostConfig":{"ReadonlyRootfs":true},"HostConfig":{}',
    '"HostConfig":{"ReadonlyRootfs":true},"ho\\u017ftconfig" : {}',
    '"User":"1000","user":null',
    '"User":"1","user":"0","User":"1000"',
  ]) {
    assert.match((await create(`{"Image":"toolbox",${twice}}`)).text, /appears twice/, twice);
  }
  assert.deepEqual(api.modules.containers.list(), []);
  const fine = {
    Image: "toolbox",
    Labels: { a: '{"a":1,"a":2}\\', A: "Image" },
    Env: ["a", "a"],
    Volumes: { "/a": {} },
  };
  assert.equal((await create(JSON.stringify(fine))).status, 201);
});

test("plugins see no credentials", async () => {
  await using api = await guarded(deny);
  const headers = { Authorization: "s", "X-Registry-Auth": "s", "X-Registry-Config": "s", "Weft-Backup-Key": "s" };
  for (const path of ["/v1.41/auth", "/weft/registries", "/weft/notifications"])
    await api.request("POST", path, { password: "s" }, headers);
  assert.deepEqual(api.heard.map(bodyOf), ["", "", ""]);
  assert.deepEqual(Object.keys(api.heard[0]?.RequestHeaders ?? {}), ["Connection", "Content-Type", "Content-Length"]);
});

test("all plugins are asked in order, and one of them can hold the answer back", async () => {
  const decide = ({ name, method }: Received) => ({ Allow: name === "a" || method.endsWith("Req"), Msg: "no" });
  await using api = await guarded(decide, ["a", "b", "a"]);
  const response = await api.request("GET", "/version");
  assert.deepEqual([response.status, response.json()], [403, { message: "authorization denied by plugin b: no" }]);
  assert.deepEqual(
    api.heard.map(({ name, ResponseStatusCode }) => `${name} ${ResponseStatusCode ?? "request"}`),
    ["a request", "b request", "a 200", "b 200"],
  );
});

test("only a clear yes allows a request", async () => {
  const fail = () => assert.fail("it is away");
  for (const decide of [() => ({}), () => ({ Allow: "true" }), () => ({ Allow: 1 }), fail]) {
    await using api = await guarded(decide);
    const { status } = await api.request("POST", "/containers/create", { Image: "toolbox" });
    assert.ok(status === 403 || status === 500);
    assert.deepEqual(api.modules.containers.list(), []);
  }
});

test("a restore is answered before weftd restarts, however long plugins take", async () => {
  const steps: string[] = [];
  const restarted = Promise.withResolvers<void>();
  await using api = await guarded(({ method }) => sleep(20).then(() => ({ Allow: steps.push(method) > 0 })));
  Object.assign(api.modules, { backups: { restore: async () => ({}), restart: () => restarted.resolve() } });
  const response = api.request("POST", "/weft/restore");
  await restarted.promise;
  assert.deepEqual(steps, ["AuthZPlugin.AuthZReq", "AuthZPlugin.AuthZRes"]);
  assert.equal((await response).status, 200);
});
