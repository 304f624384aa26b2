import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { swarmBackupsFeature } from "../../features/backups/swarm/feature.ts";
import { httpRoutingFeature } from "../../features/http-routing/api/feature.ts";
import { notifyFeature } from "../../features/notify/feature.ts";
import { releasesFeature } from "../../features/releases/feature.ts";
import { makeCertificate } from "../../lib/base/testing-certificate.ts";
import { needsProgram } from "../../lib/base/testing-programs.ts";
import { openFixture } from "./fixture.ts";

const features = [httpRoutingFeature, notifyFeature, swarmBackupsFeature, releasesFeature];

type Type = "secret" | "config";

async function openManager(t: TestContext) {
  const api = await openFixture({ features });
  t.after(() => api[Symbol.asyncDispose]());
  const post = async (path: string, body: object) => {
    const { status, text } = await api.request("POST", path, body);
    assert.ok(status < 300, text);
  };
  await post("/swarm/init", { ListenAddr: "0.0.0.0:2377" });
  const list = (type: Type) => api.modules.swarm.services[`${type}s`]();
  const remove = async (path: string) => (await api.request("DELETE", path)).text;
  return {
    clock: api.modules.clock,
    list,
    post,
    remove,
    add: (type: Type, Name: string, Labels = {}, data: Buffer = Buffer.from("x")) =>
      post(`/${type}s/create`, { Name, Labels, Data: data.toString("base64") }),
    addService: (Name: string, Labels: object) =>
      post("/services/create", { Name, Labels, TaskTemplate: { ContainerSpec: { Image: "toolbox" } } }),
    /** Removes each by its id, and returns the names of those that stay. */
    async removeAll(type: Type) {
      for (const { id } of [...(await list(type))]) await remove(`/${type}s/${id}`);
      return (await list(type)).map(({ spec }) => spec?.annotations?.name).join(" ");
    },
  };
}

test("the account, its certificates, logins and receivers stay until their features end", async (t) => {
  const { post, add, remove, removeAll } = await openManager(t);
  await post("/weft/http/enable", { authority: { directoryUrl: "https://ca.test/dir" } });
  await add("secret", "ordered", { "weft.http.cert": "a.example", "weft.http.ordered": "true" });
  await add("secret", "login", { "weft.registry": "registry.example" });
  await add("secret", "weft-notify-ops", { "weft.notify.format": "webhook" });
  await add("secret", "unused");
  assert.equal(await removeAll("secret"), "weft-http-account ordered login weft-notify-ops");
  assert.match(await remove("/secrets/login"), /weft registry logout registry.example/);
  assert.match(await remove("/secrets/ordered"), /is in use by automatic certificates: .*--ca none/);
  await post("/weft/http/enable", { authority: null });
  assert.equal(await removeAll("secret"), "login weft-notify-ops");
});

test("a user's secret that HTTPS needs is only removed by its name", needsProgram("openssl"), async (t) => {
  const { clock, post, add, addService, remove, removeAll } = await openManager(t);
  await post("/weft/http/enable", {});
  for (const days of [10, 90, 20]) {
    const pem = Buffer.from(
      makeCertificate({ subject: "/CN=a", names: ["DNS:a.example"], keyType: "ed25519", days }).pem,
    );
    await add("secret", `for-${days}`, { "weft.http.cert": "" }, pem);
  }
  const choice = { directoryUrl: "", dnsProvider: { name: "exec", secret: "dns", resolvers: [] } };
  await add("secret", "weft-http-account", { "weft.http.account": JSON.stringify(choice) });
  for (const name of ["dns", "named"]) await add("secret", name);
  await addService("web", { "com.docker.lb.hosts": "b.example", "com.docker.lb.ssl_cert": "named" });
  // A certificate replaces no other before it begins.
  let nowMs = Date.now() - 3_600_000;
  t.mock.method(clock, "wall", () => new Date(nowMs));
  assert.equal(await removeAll("secret"), "for-10 for-90 for-20 weft-http-account dns named");
  nowMs = Date.now();
  assert.equal(await removeAll("secret"), "for-90 weft-http-account dns named");
  const longer = (keyType: "rsa:1024" | "P-256") =>
    Buffer.from(makeCertificate({ names: ["DNS:a.example"], keyType, days: 200 }).pem);
  await add("secret", "weak", { "weft.http.cert": "" }, longer("rsa:1024"));
  await add("secret", "staging", { "weft.http.cert": "", "weft.http.staging": "true" }, longer("P-256"));
  nowMs = Date.now();
  assert.match(await removeAll("secret"), /^for-90 /);
  for (const name of ["for-90", "dns", "named"]) assert.equal(await remove(`/secrets/${name}`), "");
});

test("five releases and the newest stay with their secrets, until the stack has no services", async (t) => {
  const { add, addService, remove, removeAll } = await openManager(t);
  const stack = { "com.docker.stack.namespace": "shop" };
  await addService("shop_web", stack);
  await add("secret", "external");
  for (const number of [8, 1, 2, 3, 4, 5, 6, 7]) {
    const services = [{ secrets: [{ name: `s${number}` }, { name: "external" }], configs: [] }];
    const data = number === 5 ? Buffer.from("damaged") : gzipSync(JSON.stringify({ content: { stack: { services } } }));
    const labels = { ...stack, "weft.release": `${number}`, "weft.release.deployed": `${number % 4 !== 0}` };
    await add("config", `r${number}`, labels, data);
    await add("secret", `s${number}`, stack);
  }
  assert.equal(await removeAll("secret"), "external s8 s2 s3 s6 s7");
  assert.equal(await removeAll("config"), "r8 r2 r3 r5 r6 r7");
  for (const path of ["/secrets/s2", "/secrets/external", "/configs/r3"]) assert.equal(await remove(path), "");
  await remove("/services/shop_web");
  assert.equal(await removeAll("secret"), "");
  assert.equal(await removeAll("config"), "");
});

test("the lock of a deployment stays until its holder removes it or it expires", async (t) => {
  const { add, clock, list, remove, removeAll } = await openManager(t);
  const holder = { "weft.deploy.holder": "ci" };
  await add("config", "of-an-earlier-client", holder);
  for (const name of ["first", "second"]) await add("config", name, { ...holder, "weft.deploy.protected": "true" });
  const [, first, second] = await list("config");
  let nowMs = timestampMs(second?.meta?.updatedAt ?? assert.fail());
  t.mock.method(clock, "wall", () => new Date(nowMs));
  assert.equal(await removeAll("config"), "first second");
  assert.match(await remove(`/configs/${first?.id}`), /in use by the deployment of ci: .*docker config rm first/);
  await remove(`/configs/${first?.id}?name=first`);
  assert.equal(await removeAll("config"), "second");
  nowMs += 60_000;
  assert.equal(await removeAll("config"), "");
});
