// Tests HTTP routing in a swarm of several managers: an authority gives certificates while leaders change, and no
// request is lost while nodes are drained, proxies are replaced, and tasks end that still have something to answer.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { hasNoHaproxy } from "../../../../src/features/http-routing/haproxy/testing.ts";
import { hasNoPebble, startTestAuthority } from "../../../../src/features/http-routing/orders/testing.ts";
import { callDocker } from "../../../support/call-docker.ts";
import "../../../support/etcd.ts";
import { weftOn } from "../../../support/edge.ts";
import { createService, labels, requestFrom, untilProxiesRun, weft } from "../../../support/http-routing.ts";
import { command, eventually, type TestLab, withLab } from "../../../support/lab.ts";
import { underLoad } from "../../../support/requests.ts";

const skip = process.getuid?.() === 0 ? hasNoHaproxy || hasNoPebble : "needs root";

/** The switch's own address, which every host reaches. */
const authorityAddress = "10.30.10.1";
const network = ["--network", "front"];
/** Without this label, requests would be redirected to HTTPS as soon as the certificate exists. */
const plain = "weft.http.tls=off";

test("HTTP routing in a swarm of several managers", { skip }, async (t) => {
  await withLab("whttpmany", 3, async (lab) => {
    await using stack = new AsyncDisposableStack();
    const directory = await mkdtemp(join(tmpdir(), "weft-http-"));
    stack.defer(() => rm(directory, { recursive: true }));
    const { address } = lab.host(1);
    await lab.ok(1, "swarm", "init", "--advertise-addr", address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "manager");
    for (const number of [2, 3]) await lab.ok(number, "swarm", "join", "--token", token, `${address}:2377`);

    const outside = ["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`];
    const authority = await startTestAuthority(
      {
        directory,
        address: authorityAddress,
        enter: outside,
        ports: [14000, 15000, 8053, 8055],
        named: lab.host(2).address,
        httpPort: 80,
        isListening: async (port) => (await command([...outside, "nc", "-z", authorityAddress, `${port}`])).code === 0,
      },
      stack,
    );
    const enable = ["http", "enable", "--ca", authority.directoryUrl, "--ca-root", authority.rootFile];
    await weft(lab, 3, ...enable);
    await untilProxiesRun(lab, 2);
    await lab.ok(1, "network", "create", "-d", "overlay", "front");
    const shop = labels("hosts=shop.example", "default_backend=true", "port=80");
    await createService(lab, "shop", [...network, ...shop, "--replicas", "3"]);

    await certificates(t, lab);
    await withoutLoss(t, lab, () => weft(lab, 2, "http", "enable", "--log", "all"));
    // Certificates are still ordered as before.
    assert.match(await lab.ok(2, "secret", "ls", "--format", "{{.Name}}"), /^weft-http-account$/m);
    await lastRequests(t, lab);
    await failingJob(t, lab);
    await otherProxies(t, lab);
  });
});

async function certificates(t: TestContext, lab: TestLab): Promise<void> {
  const hasCertificate = async (name: string) => {
    await eventually(`${name} has a certificate`, async () => {
      return new RegExp(`^${name}/ .* automatic, \\d+ days .*served$`, "m").test(await weft(lab, 2, "http", "status"));
    });
    for (const { address } of lab.hosts) {
      await eventually(`HTTPS for ${name} on ${address}`, async () => {
        const to = ["--resolve", `${name}:443:${address}`, "-k"];
        return /^shop [\d.]+ 200$/.test(await requestFrom(lab, `https://${name}/cgi-bin/who`, name, ...to));
      });
    }
  };
  await t.test("a name gets a certificate that every node serves", () => hasCertificate("shop.example"));

  await t.test("also when the manager that led has been killed", async () => {
    const leader = await lab.ok(2, "node", "ls", "--format", '{{if eq .ManagerStatus "Leader"}}{{.Hostname}}{{end}}');
    const number = Number(/\d+/.exec(leader)?.[0]);
    const other = number === 2 ? 3 : 2;
    const pid = Number(await readFile(lab.host(number).pidFile, "utf8"));
    process.kill(pid, "SIGKILL");
    const hosts = "com.docker.lb.hosts=shop.example,next.example";
    await eventually("another manager leads", async () => {
      return (await lab.docker(other, "service", "update", "-d", "--label-add", hosts, "shop")).code === 0;
    });
    await eventually("it orders the next certificate", async () => {
      return /^next\.example\/ .* automatic/m.test(await weft(lab, other, "http", "status"));
    });
    await startHost(lab.host(number), () => {});
    await hasCertificate("next.example");
  });
}

async function withoutLoss(t: TestContext, lab: TestLab, replaceProxies: () => Promise<unknown>): Promise<void> {
  const outside = `/run/netns/${lab.lab.switchNamespace}`;
  const urls = lab.hosts.map(({ address }) => `http://${address}/`);
  const undropped = (name: string, act: () => Promise<unknown>) =>
    t.test(name, async (part) => {
      const actAmongRequests = async (more: (count: number) => Promise<unknown>) => {
        await more(50);
        await act();
        await more(50);
      };
      const { answered, failed, failures, slowestMs } = await underLoad(outside, urls, actAmongRequests, 1);
      part.diagnostic(`${answered} answered, ${failed} failed, slowest ${slowestMs} ms`);
      assert.equal(failed, 0, failures.join("\n"));
    });
  const running = (service: string, count: string) =>
    eventually(`${service} has ${count}`, async () => {
      return (await lab.ok(2, "service", "ls", "--filter", `name=${service}`, "--format", "{{.Replicas}}")) === count;
    });

  await undropped("no request fails while a node is drained, and works again", async () => {
    await lab.ok(2, "node", "update", "--availability", "drain", "host3");
    await eventually("nothing runs there", async () => {
      const tasks = await lab.ok(2, "node", "ps", "--filter", "desired-state=running", "-q", "host3");
      return tasks === "" && (await lab.ok(3, "ps", "-q")) === "";
    });
    await running("shop", "3/3");
    await lab.ok(2, "node", "update", "--availability", "active", "host3");
    await running("weft-http", "3/3");
  });

  await undropped("nor while the proxies are replaced", async () => {
    await replaceProxies();
    const state = "{{if .UpdateStatus}}{{.UpdateStatus.State}}{{end}}";
    await eventually("the proxies are new", async () => {
      return (await lab.ok(2, "service", "inspect", "-f", state, "weft-http")) === "completed";
    });
  });
}

async function lastRequests(t: TestContext, lab: TestLab): Promise<void> {
  await t.test("a task may finish what it has begun for as long as its service says", async () => {
    const names = ["keeps", "cuts"] as const;
    await createService(lab, "keeps", [
      ...network,
      ...labels("hosts=keeps.example", "port=80", plain, "weft.http.drain=10m"),
    ]);
    await createService(lab, "cuts", [...network, ...labels("hosts=cuts.example", "port=80", plain)]);
    const containerOf = (service: string) =>
      eventually(`${service} runs`, async () => {
        for (const { number } of lab.hosts) {
          const id = await lab.ok(number, "ps", "-q", "--filter", `label=com.docker.swarm.service.name=${service}`);
          if (id !== "") return { number, id };
        }
        return undefined;
      });
    // The request goes through a node that has neither task, for at least one of them.
    const url = `http://${lab.host(3).address}/cgi-bin`;
    const begin = async (service: (typeof names)[number]) => {
      const { number, id } = await containerOf(service);
      await eventually(`${service} answers`, async () => {
        return / 200$/.test(await requestFrom(lab, `${url}/who`, `${service}.example`));
      });
      const answer = requestFrom(lab, `${url}/held`, `${service}.example`, "-d", "x", "-m", "600");
      await eventually("the request is there", async () => {
        return (await lab.docker(number, "exec", id, "ls", "/tmp/held")).code === 0;
      });
      return { answer, release: () => lab.ok(number, "exec", id, "touch", "/tmp/go") };
    };
    const [kept, cut] = [await begin("keeps"), await begin("cuts")];
    for (const name of names) await lab.ok(2, "service", "update", "-d", "--force", name);
    // The end of this answer shows that the usual time is over.
    assert.doesNotMatch(await cut.answer, /whole/);
    await kept.release();
    assert.equal(await kept.answer, "keeps whole 200");
    await lab.ok(2, "service", "rm", ...names);
  });
}

async function otherProxies(t: TestContext, lab: TestLab): Promise<void> {
  await t.test("other proxies serve the services that name them, and nobody else does", async () => {
    const create = [...network, ...labels("hosts=inner.example", "port=80", plain, "service_cluster=inner")];
    await createService(lab, "inner", create);
    assert.match(await weft(lab, 2, "http", "status"), /^inner\.example\/ .* there are no proxies inner: /m);
    await weft(lab, 2, "http", "enable", "--cluster", "inner", "--http", "8080", "--https", "8443");
    for (const { address } of lab.hosts) {
      await eventually(`port 8080 of ${address}`, async () => {
        return /^inner [\d.]+ 200$/.test(await requestFrom(lab, `http://${address}:8080/cgi-bin/who`, "inner.example"));
      });
      assert.match(await requestFrom(lab, `http://${address}/cgi-bin/who`, "inner.example"), /^shop /);
    }
    await weft(lab, 2, "http", "disable", "--cluster", "inner");
    assert.match(await weft(lab, 2, "http", "status"), /^shop\.example\/ .* served$/m);
  });
}

async function failingJob(t: TestContext, lab: TestLab): Promise<void> {
  await t.test(
    "the doctor on each manager has the error of the leader's job, until its advice is followed",
    async () => {
      const version = await lab.ok(1, "secret", "inspect", "-f", "{{.Version.Index}}", "weft-http-account");
      const url = `http://localhost/secrets/weft-http-account/update?version=${version}`;
      await command(["curl", "--unix-socket", lab.host(1).socket, "--json", '{"Name":"weft-http-account"}', url]);
      const isReported = async (host: number) =>
        /WEFT650.*damaged: run weft http enable/s.test((await weftOn(lab, host, "doctor")).output);
      for (const host of [1, 2, 3]) await eventually(`host ${host} reports it`, () => isReported(host));
      await weft(lab, 1, "http", "enable");
      // This takes a minute or more, and the command would keep a processor busy meanwhile.
      const hasEnded = async () => {
        const { body } = await callDocker(lab.host(1), "GET", "/weft/doctor?measure=false");
        return !JSON.stringify(body ?? "").includes("WEFT650") && !(await isReported(1));
      };
      await eventually("the finding has ended", hasEnded, { timeoutMs: 240_000 });
    },
  );
}
