// A site's subnet, ingress, ports and names change while clients call it by HTTP, TCP, UDP and a kept connection.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { namespacePath } from "../../../../src/clients/lab/model.ts";
import { appImage, formSwarm, loadAppImage } from "../../../support/app-image.ts";
import { healthcheck, openProject } from "../../../support/deploy.ts";
import { underEchoCalls } from "../../../support/echo-calls.ts";
import { weftOk } from "../../../support/edge.ts";
import { echoPort, echoProgram, loadEchoImage } from "../../../support/flows.ts";
import { eventually, withLab } from "../../../support/lab.ts";
import { underLightLoad } from "../../../support/requests.ts";

const deploy = { replicas: 2, update_config: { order: "start-first", monitor: "100ms" } };
const escaped = (text: string) => text.replaceAll("$", () => "$$");

function nginx(location: string) {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path /tmp/${kind};`);
  const http = `access_log off; ${paths.join(" ")} server { listen 80; location / { ${location} } }`;
  const config = `daemon off; user root; pid /tmp/pid; error_log stderr; events {} http { ${http} }`;
  return {
    image: appImage,
    command: ["sh", "-c", `echo '${config}' >/tmp/c && exec nginx -c /tmp/c`],
    stop_signal: "SIGQUIT",
    healthcheck: healthcheck("curl -sf http://127.0.0.1/"),
    deploy,
  };
}

/** It resolves `api` once, when it starts. */
const front = { ...nginx("proxy_pass http://api;"), ports: ["8080:80"] };
const api = nginx("return 200 api;");
const echo = {
  image: "echo",
  command: ["perl", "-e", escaped(echoProgram)],
  hostname: "{{.Task.ID}}",
  stop_signal: "SIGKILL",
  healthcheck: healthcheck(`echo | nc 127.0.0.1 ${echoPort}`),
  deploy,
};
const ports = ["tcp", "udp"].map((protocol) => `${echoPort}:${echoPort}/${protocol}`);
const networkWith = (subnet: string, more = {}) => ({
  networks: { default: { ipam: { config: [{ subnet }] }, ...more } },
});

test("networks, ports and names change without a failed request", { timeout: 1_800_000 }, async (t) => {
  await withLab("changing", 2, async (lab) => {
    await formSwarm(lab);
    await loadAppImage(lab);
    await loadEchoImage(lab);
    await using project = await openProject(lab, "site");
    const outside = namespacePath(lab.lab.switchNamespace);
    const hosts = lab.hosts.map(({ address }) => address);
    const urls = hosts.map((address) => `http://${address}:8080/`);

    const tasksOf = async (...services: readonly string[]) => {
      const ids = await lab.ok(1, "service", "ps", "-q", "--no-trunc", "-f", "desired-state=running", ...services);
      return ids.split("\n").sort();
    };
    const inspect = (network: string, format: string) => lab.ok(1, "network", "inspect", "-f", format, network);
    const subnetsOf = (network: string) => inspect(network, "{{range .IPAM.Config}}{{.Subnet}} {{end}}");
    const withoutFailures = async (part: TestContext, act: () => Promise<unknown>) => {
      let http: Awaited<ReturnType<typeof underLightLoad>> | undefined;
      const calls = await underEchoCalls(outside, hosts, async () => {
        http = await underLightLoad(outside, urls, (more) => act().then(() => more(10)));
      });
      part.diagnostic(`${http?.answered} requests by HTTP, and ${calls.count} other calls`);
      assert.deepEqual([http?.failures, calls.failures], [[], []]);
      const running = await lab.ok(1, "stack", "ps", "-q", "--no-trunc", "-f", "desired-state=running", "site");
      const cutOff = calls.closedBy.filter((task) => running.includes(task));
      assert.deepEqual(cutOff, [], "a kept connection ends only with its task");
    };

    let network: object = networkWith("10.70.0.0/24");
    let services: Record<string, object> = { front, api, echo: { ...echo, ports } };
    await project.define(services, network);
    await project.deploy();

    await t.test("the subnet, MTU and attachable change with the file", async (part) => {
      await project.define(services, networkWith("10.0.0.0/25"));
      await project.fails(
        /network site_default, subnet: 10.0.0.0\/25 overlaps 10.0.0.0\/24 of network ingress/,
        "--dry-run",
      );

      network = networkWith("10.71.0.0/24", {
        attachable: true,
        driver_opts: { "com.docker.network.driver.mtu": "1400" },
      });
      await project.define(services, network);
      const before = await tasksOf("site_front", "site_api");
      await withoutFailures(part, async () => {
        assert.match(await project.deploy(), /these tasks restart: 2 of site_api, 2 of site_echo, 2 of site_front/);
      });
      assert.equal(await subnetsOf("site_default"), "10.71.0.0/24");
      assert.equal(await inspect("site_default", "{{.Attachable}}"), "true");
      assert.ok(new Set(await tasksOf("site_front", "site_api")).isDisjointFrom(new Set(before)));
      assert.match(await project.exec("front.1", "ip addr"), /mtu 1350.*10\.71\.0\./s);
      assert.match(await project.deploy("--dry-run"), /^Nothing changes\.$/m);
    });

    await t.test("ingress moves", async (part) => {
      const move = ["--subnet-add", "10.72.0.0/24", "--subnet-rm", "10.0.0.0/24"];
      await withoutFailures(part, () => weftOk(lab, "network", "update", "ingress", ...move));
      assert.equal(await subnetsOf("ingress"), "10.72.0.0/24");
      for (const { number } of lab.hosts)
        assert.doesNotMatch(await lab.ok(number, "network", "inspect", "ingress"), /"10\.0\.0\./);
    });

    await t.test("a renamed service gets the callers of its alias", async (part) => {
      const backend = { ...nginx("return 200 backend;"), networks: { default: { aliases: ["api"] } } };
      services = { front, backend, echo: { ...echo, ports }, second: echo };
      await project.define(services, network);
      const before = await tasksOf("site_front");
      await withoutFailures(part, async () => {
        await project.deploy("--prune");
        for (const { number } of lab.hosts)
          await eventually(
            "the old tasks end",
            async () => (await lab.ok(number, "ps", "-q", "-f", "name=site_api")) === "",
          );
      });
      assert.deepEqual(await tasksOf("site_front"), before);
      assert.equal((await lab.inHost(2, "curl", "-s", ...urls)).stdout, "backendbackend");
    });

    await t.test("ports move to other services, whichever depends on the other", async (part) => {
      const { ports: webPorts, ...inner } = front;
      const edge = { ...nginx("proxy_pass http://front;"), ports: webPorts, depends_on: ["front"] };
      services = {
        ...services,
        edge,
        front: inner,
        echo: { ...echo, depends_on: ["second"] },
        second: { ...echo, ports },
      };
      await project.define(services, network);
      const before = await tasksOf("site_front", "site_echo");
      await withoutFailures(part, async () => {
        assert.match(await project.deploy(), /service edge, port 8080\/tcp: it stays open/);
        await eventually("the tasks with the ports are replaced", async () =>
          new Set(await tasksOf("site_front", "site_echo")).isDisjointFrom(new Set(before)),
        );
      });
      assert.equal(
        await lab.ok(1, "service", "inspect", "-f", "{{len .Endpoint.Ports}}", "site_front", "site_echo"),
        "0\n0",
      );
      assert.match(await project.deploy("--dry-run"), /^Nothing changes\.$/m);
    });

    await t.test("a failed release takes its network's changes back", async () => {
      const broken = { ...echo, command: "false", deploy: { restart_policy: { delay: "100ms" } } };
      await project.define({ ...services, broken }, networkWith("10.73.0.0/24"));
      const before = await tasksOf("site_front", "site_backend");
      await project.fails(/site_default: rolled back/);
      await eventually("the added subnet goes", async () => (await subnetsOf("site_default")) === "10.71.0.0/24");
      assert.equal(await inspect("site_default", "{{.Attachable}}"), "true");
      assert.deepEqual(await tasksOf("site_front", "site_backend"), before);
    });
  });
});
