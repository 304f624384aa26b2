// Tests HTTP routing by the docker CLI: services behind port 80 of every node, by host name and path, and what happens
// to requests while services, proxies and weftd come and go.
import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { makeCertificate } from "../../../../src/lib/base/testing-certificate.ts";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { createService, labels, requestFrom, untilProxiesRun, weft } from "../../../support/http-routing.ts";
import { command, eventually, type TestLab, withLab } from "../../../support/lab.ts";
import { underLoad } from "../../../support/requests.ts";

const isRoot = process.getuid?.() === 0;

/**
 * Starts a container and a service's task that pretend to be proxies, and whose directory for keys is a link to
 * `directory` on the host.
 */
async function startImpostors(lab: TestLab, directory: string): Promise<void> {
  const label = "weft.http.proxy={}";
  await lab.ok(1, "run", "--name", "maker", "toolbox", "sh", "-c", `mkdir -p /run; ln -s ${directory} /run/http`);
  await lab.ok(1, "commit", "--change", `LABEL ${label}`, "--change", "ENTRYPOINT []", "maker", "impostor");
  await lab.ok(1, "run", "-d", "--name", "impostor", "impostor", "sleep", "100000");
  const place = ["--constraint", `node.hostname==${lab.host(1).hostname}`, "--no-resolve-image"];
  const options = ["--name", "impostors", "--container-label", label, "--stop-signal=KILL", ...place];
  await lab.ok(1, "service", "create", "--quiet", "--update-monitor=100ms", ...options, "impostor", "sleep", "100000");
}

test("services behind one port of every node", { skip: isRoot ? false : "needs root" }, async (t) => {
  await withLab("whttproute", 3, async (lab) => {
    await formSwarm(lab);
    const outside = `/run/netns/${lab.lab.switchNamespace}`;
    const ask = (number: number, host: string, path = "/cgi-bin/who") =>
      requestFrom(lab, `http://${lab.host(number).address}${path}`, host);
    const create = (name: string, network: string, ...options: readonly string[]) =>
      createService(lab, name, ["--network", network, ...options]);

    assert.match(await weft(lab, 1, "http", "enable", "--traefik-labels"), /port 80 of every node/);
    await untilProxiesRun(lab);
    // The CLI sends the whole service back, in its own order.
    await lab.ok(1, "service", "update", "--quiet", "--stop-grace-period", "20s", "weft-http");
    await untilProxiesRun(lab);
    assert.match(await ask(1, "shop.example.com"), /no site at this address.* 503$/);

    const mine = await mkdtemp(join(tmpdir(), "weft-host-"));
    t.after(() => rm(mine, { recursive: true }));
    await startImpostors(lab, mine);

    // Neither network is attachable.
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    await lab.ok(1, "network", "create", "-d", "overlay", "back");
    await create("shop", "front", ...labels("hosts=shop.example.com", "port=80"), "--replicas", "2");
    await create("api", "back", ...labels("hosts=shop.example.com", "context_root=/api", "port=80"));
    await create("rest", "front", ...labels("default_backend=true", "port=80"), "--replicas", "3");
    const answers = async (host: string, path: string, expected: RegExp) => {
      for (const number of [1, 2, 3]) {
        await eventually(`${host}${path} on host ${number}`, async () => {
          return expected.test(await ask(number, host, path));
        });
      }
    };
    await answers("shop.example.com", "/cgi-bin/who", /^shop [\d.]+ 200$/);
    await answers("shop.example.com", "/api/x", /404/);
    await answers("other.example.com", "/cgi-bin/who", /^rest /);
    assert.deepEqual(await readdir(mine), [], "by now all proxies have their files");
    await lab.ok(1, "rm", "-f", "impostor", "maker");
    await lab.ok(1, "service", "rm", "impostors");
    const status = await weft(lab, 1, "http", "status");
    assert.match(status, /^shop\.example\.com\/ +shop +2\/2 +- +served$/m);
    assert.match(status, /^shop\.example\.com\/api +api +1\/1 +- +served$/m);

    await t.test("labels may change while the service runs, and no task is replaced", async () => {
      const tasks = () => lab.ok(1, "service", "ps", "-q", "shop");
      const before = await tasks();
      await lab.ok(1, "service", "update", "-d", "--label-add", "com.docker.lb.hosts=new.example.com", "shop");
      await answers("new.example.com", "/cgi-bin/who", /^shop /);
      await answers("shop.example.com", "/cgi-bin/who", /^rest /);
      assert.equal(await tasks(), before);
      await lab.ok(1, "service", "update", "-d", "--label-add", "com.docker.lb.port=none", "shop");
      await answers("new.example.com", "/cgi-bin/who", /^rest /);
      assert.match(await weft(lab, 1, "http", "status"), /com\.docker\.lb\.port: "none" is not a port/);
    });

    await t.test("Traefik's labels may name what another service defines", async () => {
      const rule = "rule=Host(`app.example.com`) && PathPrefix(`/app`)";
      const own = [rule, "middlewares=cut"].flatMap((text) => ["--label", `traefik.http.routers.app.${text}`]);
      await create("app", "front", ...own, "--label", "traefik.http.services.app.loadbalancer.server.port=80");
      assert.match(await weft(lab, 1, "http", "status"), /the middleware cut is not defined/);
      const cut = "traefik.http.middlewares.cut.stripprefix.prefixes=/app";
      await lab.ok(1, "service", "update", "-d", "--label-add", cut, "shop");
      await answers("app.example.com", "/app/cgi-bin/who", /^app [\d.]+ 200$/);
      await lab.ok(1, "service", "rm", "app");
    });

    await t.test("a secret with a certificate serves HTTPS on every node", async () => {
      const directory = await mkdtemp(join(tmpdir(), "weft-http-"));
      try {
        const makeSecret = async (name: string, keyType: "rsa:1024" | "P-256") => {
          const { cert, pem } = makeCertificate({ names: [`DNS:${name}.example.com`], keyType, days: 9 });
          await writeFile(`${directory}/crt`, cert);
          await writeFile(`${directory}/both`, pem);
          await lab.ok(1, "secret", "create", "--label", "weft.http.cert=", name, `${directory}/both`);
        };
        await lab.ok(1, "service", "update", "-d", "--label-add", "com.docker.lb.hosts=tls.example.com", "rest");
        // HAProxy refuses such a key, and goes on with the others.
        await makeSecret("weak", "rsa:1024");
        await makeSecret("tls", "P-256");
        for (const { address } of lab.hosts) {
          const to = ["--resolve", `tls.example.com:443:${address}`, "--cacert", `${directory}/crt`];
          const curl = ["curl", "-s", "-m", "10", ...to, "https://tls.example.com/cgi-bin/who"];
          await eventually(`HTTPS on ${address}`, async () => {
            return /^rest /.test((await command(["nsenter", `--net=${outside}`, ...curl])).stdout.trim());
          });
        }
        assert.equal(await ask(2, "tls.example.com"), "308");
        assert.match(await weft(lab, 1, "http", "status"), /^tls\.example\.com\/ +rest +3\/3 +own, 8 days +served$/m);
        assert.match(await readFile(lab.host(1).logFile, "utf8"), /HAProxy rejected a certificate/);
        assert.match(await weft(lab, 1, "http", "status"), /secret weak cannot be used: HAProxy on \w+ refuses it/);
      } finally {
        await rm(directory, { recursive: true });
      }
    });

    await t.test("a network can be removed as soon as its services are", async () => {
      await lab.ok(1, "service", "rm", "api");
      await eventually("the network is gone", async () => (await lab.docker(1, "network", "rm", "back")).code === 0);
    });

    /** Collects facts that may explain a failure, such as a node that was taken for lost. */
    const whatHappened = async () => {
      const tasks = ["weft-http", "rest"].map((name) => lab.ok(1, "service", "ps", "--no-trunc", name));
      const logs = lab.hosts.map(async ({ hostname, logFile }) => {
        const lines = (await readFile(logFile, "utf8")).split("\n");
        return [hostname, ...lines.filter((line) => /"http"|heartbeat|lost|"level":"error"/.test(line))].join("\n");
      });
      return (await Promise.all([...tasks, ...logs])).join("\n");
    };
    const urls = lab.hosts.map(({ address }) => `http://${address}/`);
    const undropped = (name: string, act: () => Promise<unknown>) =>
      t.test(name, async (t) => {
        const actAmongRequests = async (more: (count: number) => Promise<unknown>) => {
          await more(30);
          await act();
          await more(100);
        };
        const { answered, failed, failures, slowestMs } = await underLoad(outside, urls, actAmongRequests, 1);
        t.diagnostic(`${answered} answered, ${failed} failed, slowest ${slowestMs} ms`);
        assert.equal(failed, 0, failed === 0 ? "" : [...failures, await whatHappened()].join("\n"));
        assert.ok(answered > 20, "there was load");
      });
    const replicas = (count: string) =>
      eventually(`${count} replicas`, async () => {
        return (await lab.ok(1, "service", "ls", "--filter", "name=rest", "--format", "{{.Replicas}}")) === count;
      });
    await undropped("no request fails while the service is updated", async () => {
      await lab.ok(1, "service", "update", "-d", "--env-add", "V=2", "rest");
      const state = "{{if .UpdateStatus}}{{.UpdateStatus.State}}{{end}}";
      await eventually("updated", async () => {
        return (await lab.ok(1, "service", "inspect", "-f", state, "rest")) === "completed";
      });
    });
    await undropped("nor while it is scaled", async () => {
      await lab.ok(1, "service", "scale", "-d", "rest=1");
      await replicas("1/1");
      await lab.ok(1, "service", "scale", "-d", "rest=4");
      await replicas("4/4");
    });
    await undropped("nor while weftd is killed and starts again", async () => {
      for (const number of [1, 2]) {
        const pid = (await readFile(lab.host(number).pidFile, "utf8")).trim();
        process.kill(Number(pid), "SIGKILL");
        await eventually("weftd is gone", async () => {
          return (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")) === "";
        });
        await startHost(lab.host(number), () => {});
      }
      await sleep(3000);
    });

    await undropped("a proxy leaves a network whose site was removed while its weftd was down", async () => {
      const createNetwork = () => lab.docker(1, "network", "create", "-d", "overlay", "--subnet", "10.9.9.0/24", "old");
      assert.equal((await createNetwork()).code, 0);
      const onManager = ["--constraint", `node.hostname==${lab.host(1).hostname}`];
      await create("old", "old", ...onManager, ...labels("hosts=old.example.com", "port=80"));
      await answers("old.example.com", "/", /^old 200$/);

      const networksOfHost3 = async () => (await lab.ok(3, "network", "ls", "--format={{.Name}}")).split("\n");
      assert.ok((await networksOfHost3()).includes("old"));
      const proxy = await lab.ok(3, "ps", "--quiet", "--filter", "name=weft-http");
      const operatorsNetwork = await lab.ok(3, "network", "create", "debugging");
      await lab.ok(3, "network", "connect", operatorsNetwork, proxy);

      const { pidFile } = lab.host(3);
      process.kill(Number(await readFile(pidFile, "utf8")), "SIGKILL");
      await eventually("weftd is gone", async () => weftdIn(pidFile) === undefined);
      await lab.ok(1, "service", "rm", "old");
      await eventually("the network is removed", async () => (await lab.docker(1, "network", "rm", "old")).code === 0);
      await startHost(lab.host(3), () => {});

      await eventually("the proxy has left", async () => !(await networksOfHost3()).includes("old"));
      await eventually("the subnet is free", async () => (await createNetwork()).code === 0);

      const members = await lab.ok(3, "network", "inspect", "--format", "{{len .Containers}}", "debugging");
      assert.equal(members, "1", "the proxy stays in the network that the operator has connected");
    });
  });
});
