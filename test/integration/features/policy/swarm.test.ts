// Tests network policy as users set it, on two hosts: between services, at published ports and routes, and over restarts.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { labelDigest } from "../../../../src/core/network/mod.ts";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import type { Flow, FlowsReport } from "../../../../src/server/api/mod.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { weft as weftProgram } from "../../../support/doctor.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { createService, labels, requestFrom, untilProxiesRun, weft } from "../../../support/http-routing.ts";
import { command, eventually, type TestLab, withLab } from "../../../support/lab.ts";

const on = (number: number) => ["--constraint", `node.hostname==host${number}`];
const office = "203.0.113.9";

function tryWeft(lab: TestLab, ...args: readonly string[]) {
  return command(["env", `DOCKER_HOST=unix://${lab.host(1).socket}`, ...weftProgram, ...args]);
}

function taskOf(lab: TestLab, number: number, service: string): Promise<string> {
  const filter = `label=com.docker.swarm.service.name=${service}`;
  return eventually(
    `a task of ${service} runs`,
    async () => (await lab.ok(number, "ps", "-q", "--filter", filter)) || undefined,
  );
}

test("network policy in a swarm", { timeout: 900_000 }, async (t) => {
  const flags = ["--metrics-addr=127.0.0.1:9323"];
  await withLab(
    "wpolicy",
    2,
    async (lab) => {
      await formSwarm(lab);
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--ipv6", "net");
      const gets = (number: number, container: string, url: string, ...options: readonly string[]) =>
        getsThrough("curl", lab.docker(number, "exec", container, "curl", "-sf", "-m", "20", ...options, url));
      const fromOutside = async (url: string, ...options: readonly string[]) =>
        (await requestFrom(lab, url, "x", ...options)).endsWith("200");
      const setLabel = async (service: string, label: string) => {
        const { code, output } = await lab.docker(1, "service", "update", "-d", "--label-add", label, service);
        assert.deepEqual([code, output.trim()], [0, service]);
      };
      const [one, two] = [lab.host(1).address, lab.host(2).address];
      await command(["ip", "-n", lab.lab.switchNamespace, "address", "add", `${office}/32`, "dev", "br0"]);
      const asOffice = ["--interface", office];

      await createService(lab, "db", [
        ...on(2),
        "--network",
        "net",
        "-p",
        "8080:80",
        ...labels("weft.allow.from=api:80,container:tool:80"),
      ]);
      await createService(lab, "api", [...on(1), "--network", "net"]);
      await createService(lab, "other", [...on(1), "--network", "net", "-p", "8081:80", "--cap-add", "NET_ADMIN"]);
      const [api, other] = [await taskOf(lab, 1, "api"), await taskOf(lab, 1, "other")];
      const db = await taskOf(lab, 2, "db");
      await eventually("api reaches db", () => gets(1, api, "http://db"));
      const addressOn = (network: string) =>
        lab.ok(2, "inspect", "-f", `{{.NetworkSettings.Networks.${network}.IPAddress}}`, db);

      const pingsOverIngress = async () =>
        getsThrough("ping", lab.docker(1, "exec", other, "ping", "-c1", "-W2", await addressOn("ingress")));

      await t.test("only the named services and containers reach a service on another host", async () => {
        for (const family of ["-4", "-6"]) {
          assert.deepEqual(
            [await gets(1, api, "http://db", family), await gets(1, other, "http://db", family)],
            [true, false],
          );
        }
        assert.ok((await gets(1, other, "http://api")) && (await gets(2, db, "http://other")));
        await lab.ok(1, "run", "-d", "--name", "tool", "--network", "net", "toolbox", "sleep", "9999");
        await eventually("the container reaches db", () => gets(1, "tool", "http://db"));
        await lab.ok(1, "rename", "tool", "former");
        await eventually("the renamed container does not", async () => !(await gets(1, "former", "http://db")));
        await lab.ok(1, "rm", "-f", "former");
      });

      await t.test("a rule can name any of a container's many labels on another host", async () => {
        const values = Array.from({ length: 300 }, (_, index) => `${index}`);
        // Records have the digests in sorted order.
        const last = values.reduce((a, b) => (labelDigest(`k${a}`, "v") > labelDigest(`k${b}`, "v") ? a : b));
        const flags = values.map((value) => `--label=k${value}=v`);
        await lab.ok(1, "run", "-d", "--name", "labelled", "--network", "net", ...flags, "toolbox", "sleep", "9999");
        await setLabel("db", `weft.allow.from=api:80,label:k${last}=v:80`);
        await eventually("the container reaches db", () => gets(1, "labelled", "http://db"));
        await lab.ok(1, "rm", "-f", "labelled");
        await setLabel("db", "weft.allow.from=api:80");
      });

      await t.test("a forged address does not leave the caller's host", async () => {
        const address = await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.Networks.net.IPAddress}}", api);
        const received = () => lab.ok(2, "exec", db, "awk", "/^Icmp: [0-9]/ { print $2 }", "/proc/net/snmp");
        await setLabel("db", "weft.allow.from=api");
        const before = Number(await received());
        const target = await addressOn("net");
        await lab.docker(
          1,
          "exec",
          other,
          "sh",
          "-c",
          `ip addr add ${address}/32 dev lo; ping -c1 -W1 -I ${address} ${target}; ip addr del ${address}/32 dev lo`,
        );
        await lab.ok(1, "exec", api, "ping", "-c1", target);
        assert.equal(Number(await received()) - before, 1);
        await setLabel("db", "weft.allow.from=api:80");
      });

      await t.test("a published port is no way round the rules, through any node or over ingress", async () => {
        for (const node of [one, two]) {
          await eventually("the port answers outside", () => fromOutside(`http://${node}:8080`));
          assert.equal(await gets(1, other, `http://${node}:8080`), false);
        }
        assert.equal(await pingsOverIngress(), false);
      });

      await t.test(
        "clients are limited on every node as soon as the update returns, and no task restarts",
        async () => {
          await setLabel("db", "weft.allow.clients=203.0.113.0/24");
          for (const node of [one, two]) {
            const url = `http://${node}:8080`;
            assert.deepEqual([await fromOutside(url), await fromOutside(url, ...asOffice)], [false, true]);
          }
          assert.equal(await taskOf(lab, 2, "db"), db);
          assert.match(await weft(lab, 1, "policy", "status"), /host1 +enforcing\s+host2 +enforcing/);
          assert.match(
            await weft(lab, 2, "firewall"),
            /^0\.0\.0\.0:8080\/tcp -> service db .*\n {2}other machines +rules .* admits only 203\.0\.113\.0\/24$/m,
          );
        },
      );

      await t.test("docker run -p follows the label of the container, and never that of its image", async () => {
        const server = ["httpd", "-f", "-p", "80", "-h", "/etc"];
        await lab.ok(
          1,
          "run",
          "-d",
          "--name",
          "plain",
          "-p",
          "8090:80",
          "-l",
          `weft.allow.clients=${office}`,
          "toolbox",
          ...server,
        );
        await lab.ok(1, "commit", "plain", "labelled");
        await lab.ok(1, "run", "-d", "--name", "inherits", "-p", "8091:80", "labelled", ...server);
        const page = (port: number) => `http://${one}:${port}/hostname`;
        await eventually("the office is served", () => fromOutside(page(8090), ...asOffice));
        await eventually("the image's label has no effect", () => fromOutside(page(8091)));
        assert.equal(await fromOutside(page(8090)), false);
        await lab.ok(
          1,
          "commit",
          "-c",
          "LABEL com.docker.compose.project=a com.docker.compose.service=b",
          "plain",
          "claims",
        );
        await lab.ok(1, "run", "-d", "--name", "claims", "claims", ...server);
        assert.match(
          (await tryWeft(lab, "policy", "check", "a_b", "plain:80")).stderr,
          /no service or running container is named a_b/,
        );
        await lab.ok(1, "rm", "-f", "plain", "inherits", "claims");
      });

      await t.test("rules with a mistake, or that could not hold, are refused", async () => {
        const refusals: readonly (readonly [RegExp, ...string[]])[] = [
          [/"api:http": expected a port/, "service", "update", "-d", "--label-add", "weft.allow.from=api:http", "db"],
          [/did you mean weft.allow.from/, "service", "update", "-d", "--label-add", "weft.alow.from=api", "db"],
          [/set it on the service/, "service", "update", "-d", "--container-label-add", "weft.allow.to=none", "api"],
          [
            /network host has the driver host/,
            "service",
            "create",
            "-d",
            "--no-resolve-image",
            "--network",
            "host",
            "-l",
            "weft.allow.to=none",
            "toolbox",
          ],
          [/host's network/, "create", "--network", "host", "-l", "weft.allow.to=none", "toolbox"],
          [/"10.0.0.1\/8": the range begins at/, "create", "-l", "weft.allow.to=10.0.0.1/8", "toolbox"],
          [/a network can only have/, "network", "create", "--label", "weft.allow.to=none", "bad"],
        ];
        for (const [expected, ...args] of refusals) assert.match((await lab.docker(1, ...args)).stderr, expected);
        assert.ok(await gets(1, api, "http://db"));
      });

      await t.test("check and doctor name the rule and the label that would allow the call", async () => {
        assert.equal((await tryWeft(lab, "policy", "check", "api", "db:80")).code, 0);
        assert.equal((await tryWeft(lab, "policy", "check", office, "db:80")).code, 0);
        assert.equal((await tryWeft(lab, "policy", "check", "198.51.100.1", "db:80")).code, 3);
        for (const closed of ["api:80", "other:81", "other:80/udp", "other:icmp"]) {
          const { code, stdout } = await tryWeft(lab, "policy", "check", office, closed);
          assert.match(stdout, /: not possible, because \w+ has neither such a published port nor an HTTP route/);
          assert.equal(code, 3);
        }
        const remedy = /weft.allow.from of db is "api:80"[\s\S]*--label-add 'weft.allow.from=api:80, other:80' db/;
        const check = await tryWeft(lab, "policy", "check", "other", "db:80");
        assert.equal(check.code, 3, check.output);
        assert.match(check.stdout, remedy);
        const doctor = await tryWeft(lab, "doctor", other, db, "--port", "80");
        assert.deepEqual(doctor.stdout.match(/WEFT\d+/g), ["WEFT216"], doctor.output);
        assert.match(doctor.stdout, remedy);
      });

      await t.test("the flow log has the calls of all nodes by name, live and in the metrics", async () => {
        const text = ({ from, to, port, verdict }: Flow) => `${from.name} ${to.name}:${port} ${verdict}`;
        const { flows }: FlowsReport = JSON.parse(await weft(lab, 1, "flows", "db", "--json"));
        const lines = flows.map(text);
        for (const line of [
          "api db:80 allowed",
          "other db:80 refused",
          `${office} db:80 allowed`,
          "db other:80 allowed",
        ]) {
          assert.ok(lines.includes(line), `${line} is not in\n${lines.join("\n")}`);
        }
        const env = { ...process.env, DOCKER_HOST: `unix://${lab.host(1).socket}` };
        const follower = spawn(
          process.execPath,
          [...weftProgram.slice(1), "flows", "--follow", "--refused", "--json"],
          { env },
        );
        using _ended = { [Symbol.dispose]: () => void follower.kill() };
        const live: string[] = [];
        createInterface({ input: follower.stdout }).on("line", (line) => live.push(text(JSON.parse(line))));
        await eventually(
          "the refusal is shown",
          async () => !(await gets(1, api, "http://db:81")) && live.includes("api db:81 refused"),
        );
        const { stdout } = await lab.inHost(2, "curl", "-s", "http://127.0.0.1:9323/metrics");
        assert.match(stdout, /^weft_flow_connections_total\{service="db",side="from",verdict="refused"\} [1-9]/m);
      });

      await t.test("with --since, following begins with the recorded flows", async () => {
        const env = { ...process.env, DOCKER_HOST: `unix://${lab.host(1).socket}` };
        const args = [...weftProgram.slice(1), "flows", "--follow", "--since", "1h", "--refused", "--json"];
        const follower = spawn(process.execPath, args, { env });
        using _ended = { [Symbol.dispose]: () => void follower.kill() };
        const shown: string[] = [];
        createInterface({ input: follower.stdout }).on("line", (line) => shown.push(line));
        await eventually("the earlier refusal is shown", () => shown.some((line) => JSON.parse(line).port === 81));
      });

      await t.test("an audit of a network lets everything pass and records what it would refuse", async () => {
        assert.match(await weft(lab, 1, "policy", "audit", "--network", "net"), /Auditing api, db, other on 2 nodes/);
        assert.ok(await gets(1, other, "http://db"));
        await eventually("ingress is open too", pingsOverIngress);
        await eventually("the call is recorded", async () =>
          /other +db +80\/tcp +1 +would be refused by weft.allow.from/.test(await weft(lab, 1, "flows", "--refused")),
        );
        await weft(lab, 1, "policy", "enforce", "db");
        assert.equal(await gets(1, other, "http://db"), false);
      });

      await t.test("a rule that is taken back cuts its open connections", async () => {
        const client = spawn("docker", ["-H", `unix://${lab.host(1).socket}`, "exec", "-i", api, "nc", "db", "80"]);
        const answer = client.stdout.toArray();
        await eventually("the connection is open", async () =>
          /:80 .*ESTABLISHED/.test(await lab.ok(2, "exec", db, "netstat", "-tn")),
        );
        await setLabel("db", "weft.allow.from=other:80");
        client.stdin.write("GET / HTTP/1.0\r\n\r\n");
        await once(client, "close");
        assert.deepEqual(await answer, []);
        await setLabel("db", "weft.allow.from=api:80");
      });

      await t.test("an HTTP route serves only the allowed clients", async () => {
        await weft(lab, 1, "http", "enable");
        await createService(lab, "admin", [
          "--network",
          "net",
          ...labels("hosts=admin.test", "port=80", "weft.allow.from=weft-http:80", "weft.allow.clients=internet"),
        ]);
        await untilProxiesRun(lab);
        for (const node of [one, two]) {
          const request = (...options: readonly string[]) =>
            requestFrom(lab, `http://${node}/`, "admin.test", ...options);
          await eventually("the office is served", async () => (await request(...asOffice)) === "admin 200");
          assert.match(await request(), /403$/);
          assert.equal(await gets(1, api, `http://${node}/`, "-H", "Host: admin.test"), false);
        }
        await weft(lab, 1, "http", "disable");
        await lab.ok(1, "service", "rm", "admin");
      });

      const expected = [true, false, true, false];
      const results = async (target: string) => [
        await gets(1, api, `http://${target}`),
        await gets(1, other, `http://${target}`),
        await fromOutside(`http://${two}:8080`, ...asOffice),
        await fromOutside(`http://${two}:8080`),
      ];

      await t.test("the rules hold while weftd is dead, and a change says which node lacks it", async () => {
        const target = await addressOn("net");
        await setLabel("api", "tier=front");
        await setLabel("db", "weft.allow.from=api:80,label:tier=front:81");
        const pid = weftdIn(lab.host(2).pidFile);
        assert.ok(pid !== undefined);
        process.kill(pid, "SIGKILL");
        assert.deepEqual(await results(target), expected);
        const { output } = await lab.docker(1, "service", "update", "-d", "--label-add", "weft.allow.to=none", "db");
        assert.match(output, /node host2 does not enforce the new rules yet/);
        const removal = await lab.docker(1, "service", "update", "-d", "--label-rm", "tier", "api");
        assert.match(removal.output, /node host2 does not enforce the new rules yet/);
        await setLabel("api", "unnamed=1");
        await startHost(lab.host(2), () => {});
        await eventually("host2 has caught up", async () => (await tryWeft(lab, "policy", "status")).code === 0);
      });

      await t.test("the rules hold after a reboot", async () => {
        await lab.powerOff(2);
        await lab.powerOn(2);
        await eventually("db is back, and has never let the wrong callers in", async () => {
          const found = await results("db");
          assert.deepEqual([found[1], found[3]], [false, false]);
          return found[0] === true && found[2] === true;
        });
      });
    },
    { flags },
  );
});
