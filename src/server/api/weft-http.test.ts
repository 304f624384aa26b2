import assert from "node:assert/strict";
import { createPrivateKey } from "node:crypto";
import { type TestContext, test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { httpRoutingFeature } from "../../features/http-routing/api/feature.ts";
import { accountSecretName, parseAccountLabels, settingsOfProxy } from "../../features/http-routing/mod.ts";
import { thumbprintOf } from "../../features/http-routing/orders/account-key.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { makeCertificate } from "../../lib/base/testing-certificate.ts";
import { needsProgram } from "../../lib/base/testing-programs.ts";
import { NodeSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeRole, NodeStatus_State } from "../../lib/wire/gen/swarm_types_pb.ts";
import { isTrusted } from "../../swarm/shared/mod.ts";
import type { HttpStatus } from "./contract/mod.ts";
import { type ApiFixture, openFixture } from "./fixture.ts";

const features = [httpRoutingFeature];

async function manager(): Promise<ApiFixture> {
  const api = await openFixture({ features });
  await api.request("POST", "/swarm/init", { ListenAddr: "0.0.0.0:2377" });
  return api;
}

async function enable(api: ApiFixture, body: object): Promise<void> {
  const response = await api.request("POST", "/weft/http/enable", body);
  assert.equal(response.status, 200, response.text);
}

/** Reads the settings, constraints and authority that are in force. */
async function inForce({ modules }: ApiFixture, name = "weft-http") {
  const { services } = modules.swarm;
  const { task } = (await services.findService(name)).spec ?? {};
  assert.ok(task !== undefined);
  const account = (await services.secrets()).find(({ spec }) => spec?.annotations?.name === accountSecretName);
  const { thumbprint = "", ...settings } = settingsOfProxy({ spec: task });
  const constraints = task.placement?.constraints.slice(2);
  return {
    settings,
    constraints,
    thumbprint,
    authority: parseAccountLabels(account?.spec?.annotations?.labels ?? {}).choice,
  };
}

const ca = "https://ca.test/dir";
const all = {
  httpPort: 8080,
  httpsPort: 8443,
  log: "all",
  readsTraefik: true,
  trusted: ["10.0.0.0/8"],
  entryPoints: { internal: { port: 9000, address: "10.0.0.1" } },
  constraints: ["node.labels.zone==inner"],
  authority: { directoryUrl: ca, email: "ops@a.test", rootPem: "PEM" },
};

test("what is not given to weft http enable stays as it is", async () => {
  await using api = await manager();
  await enable(api, all);
  const before = await inForce(api);
  assert.deepEqual(before.constraints, all.constraints);
  assert.deepEqual(before.authority, all.authority);
  assert.notEqual(before.thumbprint, "");
  await enable(api, {});
  assert.deepEqual(await inForce(api), before);
  await enable(api, { log: "errors" });
  assert.deepEqual(await inForce(api), { ...before, settings: { ...before.settings, log: "errors" } });
  await enable(api, { authority: { email: "new@a.test" }, trusted: [], constraints: [] });
  const after = await inForce(api);
  assert.deepEqual(after.authority, { ...all.authority, email: "new@a.test" });
  assert.deepEqual([after.thumbprint, after.settings.trusted, after.constraints], [before.thumbprint, [], []]);
  await enable(api, { authority: { directoryUrl: "staging" } });
  const staging = "https://acme-staging-v02.api.letsencrypt.org/directory";
  assert.deepEqual((await inForce(api)).authority, { directoryUrl: staging, email: "new@a.test" });
  await enable(api, { authority: null });
  assert.deepEqual([(await inForce(api)).authority, (await inForce(api)).thumbprint], [undefined, ""]);
});

test("constraints that docker service update has set stay too", async () => {
  await using api = await manager();
  await enable(api, {});
  const { placement } = (await api.modules.swarm.services.findService("weft-http")).spec?.task ?? {};
  placement?.constraints.push("node.role==worker");
  await enable(api, { log: "all" });
  assert.deepEqual((await inForce(api)).constraints, ["node.role==worker"]);
});

test("nodes that join after weft http enable get no proxy until a manager trusts them", async () => {
  await using api = await manager();
  const { swarm } = api.modules;
  const worker = (id: string) =>
    create(NodeSchema, {
      id,
      role: NodeRole.WORKER,
      spec: { annotations: { labels: { zone: "a" } } },
      description: { engine: { labels: { "weft.http": "haproxy" } } },
      status: { state: NodeStatus_State.READY },
    });
  const untrusted = async () => {
    const { nodes } = (await api.request("GET", "/weft/http")).json<{ nodes: { name: string; fault: string }[] }>();
    return nodes
      .filter(({ fault: problem }) => /not trusted.*--label-add weft\.trusted=true/.test(problem))
      .map(({ name }) => name);
  };
  swarm.workers.push(worker("early"));
  assert.deepEqual(await untrusted(), ["early"]);
  await enable(api, {});
  assert.deepEqual(swarm.workers[0]?.spec?.annotations?.labels, { zone: "a", "weft.trusted": "true" });
  swarm.workers.push(worker("late"));
  await enable(api, { log: "all" });
  await enable(api, { cluster: "inner", httpPort: 81, httpsPort: 444 });
  assert.deepEqual(await untrusted(), ["late"]);
  const { placement } = (await swarm.services.findService("weft-http-inner")).spec?.task ?? {};
  assert.deepEqual(placement?.constraints, ["engine.labels.weft.http==haproxy", "node.trusted==true"]);
});

test("other sets of proxies follow a change of the authority, and keep their settings", async () => {
  await using api = await manager();
  await enable(api, { cluster: "inner", httpPort: 81, httpsPort: 444, constraints: all.constraints });
  const { settings, constraints } = await inForce(api, "weft-http-inner");
  for (const authority of [all.authority, { directoryUrl: "staging" }, null]) {
    await enable(api, { authority });
    const [first, inner] = [await inForce(api), await inForce(api, "weft-http-inner")];
    assert.equal(first.thumbprint === "", authority === null);
    assert.deepEqual(inner, { ...first, settings, constraints });
  }
});

/** Lets the `failing`-th write to the swarm fail, before or after it has taken effect. Returns whether it came. */
function failWrite(t: TestContext, { modules: { swarm } }: ApiFixture, failing: number, when: "before" | "after") {
  let writes = 0;
  const failable =
    <A extends unknown[], R>(write: (...args: A) => Promise<R>) =>
    async (...args: A) => {
      if (++writes !== failing) return await write(...args);
      if (when === "after") await write(...args);
      throw new EngineError("unavailable", "the leader is gone");
    };
  const { services } = swarm;
  t.mock.method(swarm, "updateNode", failable(swarm.updateNode.bind(swarm)));
  t.mock.method(services, "createService", failable(services.createService.bind(services)));
  t.mock.method(services, "updateService", failable(services.updateService.bind(services)));
  t.mock.method(services, "createSecret", failable(services.createSecret.bind(services)));
  t.mock.method(services, "updateSecret", failable(services.updateSecret.bind(services)));
  t.mock.method(services, "removeSecret", failable(services.removeSecret.bind(services)));
  return () => writes >= failing;
}

const plainWorker = (id: string, labels = {}) =>
  create(NodeSchema, { id, role: NodeRole.WORKER, spec: { annotations: { labels } } });

for (const [name, earlier, body] of [
  ["the first one", "never", all],
  ["another authority", "enabled", { authority: { directoryUrl: "staging" } }],
  ["a binding", "enabled", { authority: { binding: { keyId: "id", macKey: "key" } } }],
  ["another address", "enabled", { authority: { email: "new@a.test" } }],
  ["no authority", "enabled", { authority: null }],
  ["the defaults after disable", "disabled", {}],
  ["the default authority after disable", "disabled", { authority: { email: "new@a.test" } }],
] as const) {
  test(`weft http enable is completed by the next one after a failure at any write: ${name}`, async (t) => {
    const outcome = async (failing: number, when: "before" | "after") => {
      await using api = await manager();
      const { swarm } = api.modules;
      if (earlier !== "never") await enable(api, all);
      if (earlier === "disabled") await api.request("POST", "/weft/http/disable", {});
      swarm.workers.push(plainWorker("one"), plainWorker("two"));
      const hasFailed = failWrite(t, api, failing, when);
      await api.request("POST", "/weft/http/enable", body);
      const isInterrupted = hasFailed();
      if (isInterrupted) await enable(api, body);
      const { thumbprint, ...state } = await inForce(api);
      const [key = ""] = (await swarm.services.secrets()).map(({ spec }) => new TextDecoder().decode(spec?.data));
      assert.equal(thumbprint, key && thumbprintOf(key));
      return {
        isInterrupted,
        state: { ...state, hasBinding: /binding/.test(key), trusted: swarm.workers.map(isTrusted) },
      };
    };
    const whole = await outcome(Number.POSITIVE_INFINITY, "before");
    for (const when of ["before", "after"] as const) {
      for (let failing = 1, goesOn = true; goesOn; failing++) {
        const { isInterrupted, state } = await outcome(failing, when);
        assert.deepEqual(state, whole.state, `${when} write ${failing}`);
        assert.ok(isInterrupted || failing > 2);
        goesOn = isInterrupted;
      }
    }
  });
}

test("a refused weft http enable leaves the nodes' labels as they were", async (t) => {
  await using api = await manager();
  const { swarm } = api.modules;
  const labels = [{ zone: "a" }, { "weft.trusted": "false" }];
  swarm.workers.push(plainWorker("one", labels[0]), plainWorker("two", labels[1]));
  t.mock.method(swarm.services, "createService", () => Promise.reject(new EngineError("invalid", "port in use")));
  assert.equal((await api.request("POST", "/weft/http/enable", {})).status, 400);
  assert.deepEqual(
    swarm.workers.map(({ spec }) => spec?.annotations?.labels),
    labels,
  );
});

test("after weft http disable, and for another set of proxies, the defaults hold", async () => {
  await using api = await manager();
  await enable(api, {});
  const defaults = await inForce(api);
  await enable(api, all);
  const { thumbprint } = await inForce(api);
  await enable(api, { cluster: "inner", httpPort: 81, httpsPort: 444 });
  const inner = await inForce(api, "weft-http-inner");
  const ports = { cluster: "inner", httpPort: 81, httpsPort: 444 };
  assert.deepEqual(inner.settings, { ...defaults.settings, ...ports });
  assert.deepEqual([inner.constraints, inner.thumbprint], [[], thumbprint]);
  await api.request("POST", "/weft/http/disable", {});
  await enable(api, {});
  assert.deepEqual(await inForce(api), defaults);
});

test("a root certificate alone names no authority", async () => {
  await using api = await manager();
  const response = await api.request("POST", "/weft/http/enable", { authority: { rootPem: "PEM" } });
  assert.deepEqual([response.status, api.modules.swarm.services.list], [400, []]);
});

test("the status and the response to docker service create say why a router of Traefik's is not served", async () => {
  await using api = await manager();
  const network = await api.request("POST", "/networks/create", { Name: "front", Driver: "overlay" });
  const create = (name: string, entryPoint: string) => {
    const router = `traefik.http.routers.${name}`;
    const Labels = {
      [`${router}.rule`]: `Host(\`${name}.example\`)`,
      [`${router}.entrypoints`]: entryPoint,
      [`traefik.http.services.${name}.loadbalancer.server.port`]: "80",
    };
    const TaskTemplate = { ContainerSpec: { Image: "toolbox" }, Networks: [{ Target: network.json()["Id"] }] };
    return api.request("POST", "/services/create", { Name: name, Labels, TaskTemplate });
  };
  await enable(api, { readsTraefik: true, entryPoints: { internal: { port: 9000 } } });
  const { Warnings = [] } = (await create("admin", "internal")).json<{ readonly Warnings?: readonly string[] }>();
  assert.match(Warnings?.join() ?? "", /internal is port 9000, but these proxies use 80 and 443$/);
  await create("shop", "websecure");
  await create("web", "web");
  const { routes } = (await api.request("GET", "/weft/http")).json<{
    readonly routes: readonly { readonly service: string; readonly fault: string }[];
  }>();
  const problems = new Map(routes.map(({ service, fault: problem }) => [service, problem]));
  assert.match(problems.get("admin") ?? "", /internal is port 9000/);
  assert.match(problems.get("shop") ?? "", /^is for HTTPS only and has no certificate: /);
  assert.equal(problems.get("web"), "no running task");
});

test("a proxy is what runs as weft http enable made it, whatever labels say", async () => {
  await using api = await manager();
  await enable(api, all);
  const isEnabled = async () =>
    (await api.request("GET", "/weft/http")).json<{ readonly isEnabled: boolean }>().isEnabled;
  type Spec = { Name: string; TaskTemplate: { ContainerSpec: Record<string, unknown>; Placement: object } };
  const read = async () => {
    const service = await api.request("GET", "/services/weft-http");
    return service.json<{ readonly ID: string; readonly Version: { readonly Index: number }; readonly Spec: Spec }>();
  };
  /** Updates the service in the same way as `docker service update`. */
  const update = async (container: Spec["TaskTemplate"]["ContainerSpec"]) => {
    const { ID, Version, Spec } = await read();
    Spec.TaskTemplate.ContainerSpec = container;
    const response = await api.request("POST", `/services/${ID}/update?version=${Version.Index}`, Spec);
    assert.equal(response.status, 200, response.text);
  };
  const made = (await read()).Spec.TaskTemplate.ContainerSpec;
  const { StartInterval: _, ...healthcheck } = made["Healthcheck"] as Record<string, unknown>;
  // The CLI sorts mounts, and an old CLI leaves out fields that it does not know.
  const Mounts = (made["Mounts"] as readonly unknown[]).toReversed();
  await update({ ...made, Mounts, Healthcheck: healthcheck, StopGracePeriod: 60e9, Hosts: ["192.0.2.1 log"] });
  assert.equal(await isEnabled(), true);
  for (const [name, other] of Object.entries({
    image: { Image: "toolbox:latest" },
    command: { Command: ["sh"] },
    environment: { Env: ["PERL5OPT=-Mmine"] },
    mounts: { Mounts: [] },
    labels: { Labels: { "weft.http.proxy": JSON.stringify({ trusted: ["10.0.0.0/8 }\n lua-load /mine"] }) } },
  })) {
    await update({ ...made, ...other });
    assert.equal(await isEnabled(), false, name);
    await update(made);
    assert.equal(await isEnabled(), true);
  }
  await api.request("POST", "/weft/http/disable", {});
  const own = { Name: "own", TaskTemplate: { ContainerSpec: { Image: "toolbox:latest", Labels: made["Labels"] } } };
  assert.equal((await api.request("POST", "/services/create", own)).status, 201);
  assert.equal(await isEnabled(), false);
});

test(
  "the status names each certificate that cannot be used, until it is replaced",
  needsProgram("openssl"),
  async () => {
    await using api = await manager();
    await enable(api, {});
    const { cert, key, pem } = makeCertificate({ names: ["DNS:a.example"] });
    const encrypted = (type: "pkcs8" | "sec1") =>
      createPrivateKey(key).export({ type, format: "pem", cipher: "aes-256-cbc", passphrase: "secret" });
    const put = (Name: string, text: string) =>
      api.request("POST", "/secrets/create", { Name, Labels: { "weft.http.cert": "" }, Data: btoa(text) });
    const unusable = async () => {
      const { unusableCertificates } = (await api.request("GET", "/weft/http")).json<HttpStatus>();
      return unusableCertificates?.map(({ secrets, reason }) => `${secrets.join()}: ${reason}`);
    };
    const texts = { good: pem, cert, key, pkcs8: cert + encrypted("pkcs8"), sec1: cert + encrypted("sec1") };
    for (const [name, text] of Object.entries(texts)) await put(name, text);
    assert.deepEqual(await unusable(), [
      "cert: it contains no private key (PEM, without a password)",
      "key: it contains no certificate that matches the private key",
      "pkcs8: its private key has a password",
      "sec1: its private key has a password",
    ]);

    const network = await api.request("POST", "/networks/create", { Name: "front", Driver: "overlay" });
    const labels = { hosts: "a.example", port: "80", ssl_cert: "cert", ssl_key: "key" };
    await api.request("POST", "/services/create", {
      Name: "web",
      Labels: Object.fromEntries(Object.entries(labels).map(([name, value]) => [`com.docker.lb.${name}`, value])),
      TaskTemplate: { ContainerSpec: { Image: "toolbox" }, Networks: [{ Target: network.json<{ Id: string }>().Id }] },
    });
    for (const name of ["pkcs8", "sec1"]) {
      await api.request("DELETE", `/secrets/${name}`);
      await put(name, pem);
    }
    assert.deepEqual(await unusable(), []);
  },
);

test("load balancers and the size of headers are kept and checked", async () => {
  await using api = await manager();
  const given = { proxyProtocol: ["10.1.0.0/16", "192.0.2.1"], maxHeaderKb: 64 };
  await enable(api, given);
  await enable(api, { log: "all" });
  const attempt = (body: object) => api.request("POST", "/weft/http/enable", body);
  for (const body of [{ proxyProtocol: ["2001:db8::/32"] }, { maxHeaderKb: 15 }, { maxHeaderKb: 257 }])
    assert.equal((await attempt(body)).status, 400);
  assert.partialDeepStrictEqual((await inForce(api)).settings, given);
  await enable(api, { proxyProtocol: [] });
});

test("HTTP/2 stays off until it is turned on", async () => {
  await using api = await manager();
  const previewed = async () => (await api.request("POST", "/weft/http/preview", {})).json<{ http2: boolean }>().http2;
  assert.equal(await previewed(), true);
  await enable(api, { http2: false });
  await enable(api, { log: "all" });
  assert.equal(await previewed(), false);
  assert.partialDeepStrictEqual((await inForce(api)).settings, { http2: false });

  await enable(api, { http2: true });
  assert.equal(await previewed(), true);
});
