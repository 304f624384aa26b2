import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { checkKv } from "../../../../src/core/cluster-store/kv/contract.ts";
import { Etcd2 } from "../../../../src/core/cluster-store/kv/etcd2.ts";
import { Etcd3 } from "../../../../src/core/cluster-store/kv/etcd3.ts";
import { StoreHttp } from "../../../../src/core/cluster-store/kv/http.ts";
import { openKv } from "../../../../src/core/cluster-store/kv/mod.ts";
import { parseClusterStore } from "../../../../src/core/cluster-store/settings.ts";
import { attachRequest, openTestHost, overlaySpec } from "../../../../src/core/cluster-store/testing.ts";
import { systemClock } from "../../../../src/lib/base/clock.ts";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import { missingStore, openRealStore, type RealStore, withStore } from "../../../support/cluster-store.ts";
import { doctor, found, onTheWire, reported } from "../../../support/doctor.ts";
import { eventually, type TestLab } from "../../../support/lab.ts";
import { makeTlsFiles } from "../../../support/tls-files.ts";

// These tests have hosts without a swarm that share a real Consul or etcd.

const kinds = ["consul", "etcd-v2", "etcd-v3"] as const;

for (const [i, kind] of kinds.entries()) {
  test(`${kind} does what is asked of a store`, { skip: missingStore(kind), timeout: 600_000 }, async (t) => {
    await using real = await openRealStore(kind, { address: "127.0.0.1", port: 28_500 + 10 * i });
    const settings = parseClusterStore({ store: real.url, advertise: "", options: {} }) ?? assert.fail();
    await checkKv(t, () => openKv({ settings, clock: systemClock, environment: {} }));
  });
}

for (const [i, kind] of (["etcd-v2", "etcd-v3"] as const).entries()) {
  test(`${kind} may be quiet for long: who follows it hears of the next change`, {
    skip: missingStore(kind),
    timeout: 600_000,
  }, async () => {
    const place = { address: "127.0.0.1", port: 28_550 + 10 * i };
    await using _ = await openRealStore(kind, place);
    const addresses = [`${place.address}:${place.port}`];
    await using http = new StoreHttp({ kind: "etcd", addresses, clock: systemClock });
    const kv = kind === "etcd-v2" ? new Etcd2(kind, http, 300) : new Etcd3(kind, http, 300);
    const stop = new AbortController();
    const heard: number[] = [];
    const following = (async () => {
      for await (const entries of kv.follow("quiet/", stop.signal)) heard.push(entries.length);
    })();
    for (let count = 1; count <= 3; count++) {
      await sleep(1000);
      await kv.put({ key: `quiet/${count}/`, value: "1", version: 0 }, stop.signal);
      await eventually("it is heard", async () => heard.at(-1) === count);
    }
    stop.abort(new Error("enough"));
    await assert.rejects(following, /enough/);
  });
}

for (const [i, kind] of kinds.entries()) {
  test(`${kind}: thirty endpoints at once from each of three hosts have ninety addresses`, {
    skip: missingStore(kind),
    timeout: 600_000,
  }, async () => {
    await using real = await openRealStore(kind, { address: "127.0.0.1", port: 28_600 + 10 * i });
    const settings = parseClusterStore({ store: real.url, advertise: "", options: {} }) ?? assert.fail();
    const signal = new AbortController().signal;
    const kv = () => openKv({ settings, clock: systemClock, environment: {} });
    await using one = await openTestHost(await kv(), 1);
    await using two = await openTestHost(await kv(), 2);
    await using three = await openTestHost(await kv(), 3);
    const hosts = [one, two, three];
    const { id } = await one.store.networks.create(overlaySpec("cloth"), signal);
    for (const { store } of hosts) await eventually("all have it", () => store.networks.list().length === 1);
    const attached = await Promise.all(
      hosts.flatMap(({ address, store }) =>
        Array.from({ length: 30 }, (_, n) => store.networks.attach(attachRequest(id, `c${n}-${address}`), signal)),
      ),
    );
    assert.equal(new Set(attached.map(({ addresses }) => addresses[0]?.address)).size, 90);
    const endpoints = Object.keys(await real.dump()).filter((key) => key.includes(`v1.0/endpoint/${id}/`));
    assert.equal(endpoints.length, 90);
  });
}

test("TLS: the store's authority and our certificate count", {
  skip: missingStore("etcd-v3"),
  timeout: 600_000,
}, async (t) => {
  const tls = await mkdtemp(join(tmpdir(), "weft-store-tls-"));
  t.after(() => rm(tls, { recursive: true }));
  await makeTlsFiles(tls);
  await using real = await openRealStore("etcd-v3", { address: "127.0.0.1", port: 28_540, tls });
  const open = (ca: string, client: string) => {
    const options = {
      "kv.cacertfile": `${tls}/${ca}.pem`,
      "kv.certfile": `${tls}/${client}.pem`,
      "kv.keyfile": `${tls}/${client}.key`,
    };
    const settings = parseClusterStore({ store: real.url, advertise: "", options }) ?? assert.fail();
    return openKv({ settings, clock: systemClock, environment: {} });
  };
  const signal = new AbortController().signal;
  await using kv = await open("ca", "client");
  assert.equal(await kv.put({ key: "a/", value: "1", version: 0 }, signal), true);
  for (const [ca, client] of [
    ["other-ca", "client"],
    ["ca", "stranger"],
  ] as const) {
    await using refused = await open(ca, client);
    await assert.rejects(refused.get("a/", signal), {
      code: "unavailable",
      message: /does not answer: .*(certificate|alert|ECONNRESET|hang up)/,
    });
  }
  for (const [kind, works] of [
    ["etcd-v2", true],
    ["etcd-v3", false],
  ] as const) {
    await real.kill();
    await using strict = await openRealStore(kind, { address: "127.0.0.1", port: 28_540, tls, certificate: "server" });
    assert.equal(strict.url, real.url);
    await using other = await open("ca", "client");
    if (works) assert.equal(await other.put({ key: "a/", value: "1", version: 0 }, signal), true);
    else await assert.rejects(other.get("a/", signal), { code: "unsupported", message: /must be for clients too/ });
  }
  await assert.rejects(open("nothing", "client"), {
    code: "invalid",
    message: /cannot read the cluster store's kv.cacertfile/,
  });
});

const serve = ["toolbox", "sh", "-c", "hostname > /tmp/index.html; exec httpd -f -p 80 -h /tmp"];

for (const kind of kinds) {
  test(`networks over ${kind}`, { skip: missingStore(kind), timeout: 900_000 }, async (t) => {
    await withStore({ kind, count: 2 }, async (lab, store) => {
      await t.test("one host makes a network, and all have it", async () => {
        const id = await lab.ok(1, "network", "create", "-d", "overlay", "cloth");
        await eventually("host 2 has it", async () => (await lab.docker(2, "network", "inspect", "cloth")).code === 0);
        const format = "{{.Id}} {{.Scope}} {{.Driver}} {{(index .IPAM.Config 0).Subnet}}";
        assert.equal(await lab.ok(2, "network", "inspect", "-f", format, "cloth"), `${id} global overlay 10.0.0.0/24`);
      });

      await t.test("containers find each other by name and alias, both ways", async () => {
        await lab.ok(
          1,
          "run",
          "-d",
          "--name",
          "web",
          "--hostname",
          "one",
          "--network",
          "cloth",
          "--network-alias",
          "www",
          "-p",
          "8080:80",
          ...serve,
        );
        await lab.ok(2, "run", "-d", "--name", "two", "--hostname", "two", "--network", "cloth", ...serve);
        for (const [host, from, to, said] of [
          [2, "two", "web", "one"],
          [2, "two", "www", "one"],
          [1, "web", "two", "two"],
        ] as const) {
          const fetched = () => lab.docker(host, "exec", from, "curl", "-sS", "-m", "2", `http://${to}/`);
          await eventually(`${from} fetches from ${to}`, async () => (await fetched()).stdout.trim() === said);
        }
        assert.equal((await lab.inHost(2, "curl", "-sS", "-m", "5", "http://10.30.10.111:8080/")).stdout.trim(), "one");
      });

      await t.test("a host measures its links", async () => {
        const links = async () => (await doctor(lab, 1, "--links")).output;
        assert.match(await links(), /^host1 +10\.30\.10\.112 +ok +VXLAN .* 0 % /m);
        if (kind !== "consul") return;

        await onTheWire(lab, ["udp dport 4789"], async () => {
          await eventually("the blocked port is named", async () => /WEFT204/.test(await links()));
          assert.match((await doctor(lab, 1)).stdout, /between host1 and 10\.30\.10\.112 +\[WEFT204\]/);
          assert.match((await doctor(lab, 1, "web", "two")).stdout, /^web \(host1\) -> two .*\nERROR.*WEFT204/);
        });
        await eventually("the link works again", async () => / ok /.test(await links()));
      });

      await t.test("the doctor tests the path to a container of another host", async () => {
        const path = async (...words: readonly string[]) => (await doctor(lab, 1, "web", ...words)).output;
        assert.match(await path("two", "--port", "80"), /^web \(host1\) -> two \(10\.30\.10\.112\): no problem found/);
        assert.match(await path("two", "--port", "81"), /two \S+ refuses connections to port 81 +\[WEFT601\]/);
        assert.match(await path("three"), /No such container/);
      });

      await t.test("the store away: traffic, names and restarts go on", async () => {
        await store.kill();
        const fetch = (host: number, from: string, to: string) =>
          lab.ok(host, "exec", from, "curl", "-sS", "-m", "5", `http://${to}/`);
        assert.equal(await fetch(2, "two", "web"), "one");
        await lab.ok(1, "restart", "-t", "0", "web");
        const isBack = async () =>
          (await lab.docker(2, "exec", "two", "curl", "-sS", "-m", "2", "http://web/")).stdout.trim() === "one";
        await eventually("the restarted container answers", isBack);
        const refused = await lab.docker(1, "run", "--rm", "--network", "cloth", "toolbox", "true");
        assert.match(refused.output, /the cluster store (consul|etcd):\/\/10\.30\.10\.1:8500 does not answer: /);
        assert.match(await lab.ok(2, "network", "ls"), /cloth .*global/);
        assert.match(await reported(lab, 1, "WEFT419"), /10\.30\.10\.1:8500 does not answer/);
        await store.start();
        await eventually("new containers start again", async () => {
          return (await lab.docker(1, "run", "--rm", "--network", "cloth", "toolbox", "true")).code === 0;
        });
        assert.ok(!(await found(lab, 1)).includes("WEFT419"));
      });

      await t.test("at the end nothing is left", async () => {
        assert.match((await lab.docker(2, "network", "rm", "cloth")).output, /has active endpoints \(.*name:"web"/);
        await lab.ok(1, "rm", "-f", "web");
        await lab.ok(2, "rm", "-f", "two");
        await lab.ok(2, "network", "rm", "cloth");
        await eventually("host 1 knows", async () => !(await lab.ok(1, "network", "ls")).includes("cloth"));
        const left = Object.keys(await store.dump()).filter((key) =>
          /v1\.0\/(network|endpoint|overlay|ipam\/default\/data)/.test(key),
        );
        assert.deepEqual(left, []);
      });

      if (kind !== "etcd-v3") return;
      await t.test("containers that start at once have their own addresses, and names everywhere", () =>
        startMany(lab),
      );
      await t.test("the step to a swarm, as the manual has it", () => stepToSwarm(lab, store));
    });
  });
}

async function startMany(lab: TestLab): Promise<void> {
  await lab.ok(1, "network", "create", "-d", "overlay", "crowd");
  await eventually("host 2 has it", async () => (await lab.docker(2, "network", "inspect", "crowd")).code === 0);
  const namesOn = (host: number) => Array.from({ length: 10 }, (_, index) => `c${host}-${index}`);
  const start = async (host: number) => {
    const run = ["run", "-d", "--network", "crowd"];
    await Promise.all(namesOn(host).map((name) => lab.ok(host, ...run, "--name", name, "toolbox", "sleep", "10000")));
    const format = "{{.NetworkSettings.Networks.crowd.IPAddress}}";
    return (await lab.ok(host, "inspect", "-f", format, ...namesOn(host))).split("\n");
  };
  const addresses = new Set((await Promise.all([1, 2].map(start))).flat());
  assert.equal(addresses.size, 20);

  const script = `for name in ${[1, 2].flatMap(namesOn).join(" ")}; do nslookup -type=a $name; done`;
  for (const host of [1, 2]) {
    await eventually(`host ${host} knows every name`, async () => {
      const { stdout } = await lab.docker(host, "exec", `c${host}-0`, "sh", "-c", script);
      return addresses.isSubsetOf(new Set(stdout.match(/(?<=^Address: )[\d.]+$/gm)));
    });
  }
  await Promise.all([1, 2].map((host) => lab.ok(host, "rm", "-f", ...namesOn(host))));
  await lab.ok(1, "network", "rm", "crowd");
}

async function stepToSwarm(lab: TestLab, store: RealStore): Promise<void> {
  const beside = "--cluster-store and --cluster-advertise daemon configurations are incompatible with swarm mode";
  assert.ok((await lab.docker(1, "swarm", "init")).output.includes(beside));
  assert.equal(await lab.ok(1, "info", "-f", "{{.Swarm.LocalNodeState}}"), "inactive");
  await lab.ok(1, "network", "create", "-d", "overlay", "cloth");
  await lab.ok(1, "run", "-d", "--name", "web", "--network", "cloth", "toolbox", "sleep", "10000");
  const started = () => lab.ok(1, "inspect", "-f", "{{.State.StartedAt}}", "web");
  const before = await started();

  await lab.ok(1, "network", "disconnect", "cloth", "web");
  const host = lab.host(1);
  await rm(host.flagsFile);
  process.kill(weftdIn(host.pidFile) ?? assert.fail("no weftd"), "SIGUSR2");
  await eventually("weftd ends", async () => weftdIn(host.pidFile) === undefined);
  await startHost(host, () => {});
  await lab.ok(1, "swarm", "init", "--advertise-addr", host.address);
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
  await lab.ok(1, "network", "connect", "cloth", "web");
  assert.equal(await started(), before, "it runs all the time");
  await lab.ok(1, "run", "--rm", "--network", "cloth", "toolbox", "ping", "-c", "1", "web");
  assert.deepEqual(
    Object.keys(await store.dump()).filter((key) => key.includes("v1.0/endpoint/")),
    [],
  );
}

test("hosts and stores that die", { skip: missingStore("consul"), timeout: 900_000 }, async (t) => {
  const flags = ["--cluster-store-opt=weft.forget-after=10", "--cluster-store-opt=discovery.ttl=20"];
  await withStore({ kind: "consul", count: 2, flags }, async (lab, store) => {
    const inspect = (name: string) => lab.ok(1, "inspect", "-f", "{{.NetworkSettings.Networks.cloth.IPAddress}}", name);
    const pings = async (host: number, from: string, to: string) =>
      (await lab.docker(host, "exec", from, "ping", "-c", "1", "-W", "2", to)).code === 0;
    await lab.ok(1, "network", "create", "-d", "overlay", "cloth");
    await eventually("host 2 has it", async () => (await lab.docker(2, "network", "inspect", "cloth")).code === 0);
    await lab.ok(1, "run", "-d", "--name", "one", "--network", "cloth", "toolbox", "sleep", "10000");
    await lab.ok(2, "run", "-d", "--name", "two", "--network", "cloth", "toolbox", "sleep", "10000");

    await t.test(
      "kill -9 of weftd: its containers keep names and addresses, and the next one takes them over",
      async () => {
        const address = await inspect("one");
        const { pidFile } = lab.host(1);
        process.kill(weftdIn(pidFile) ?? assert.fail("no weftd"), "SIGKILL");
        assert.ok(await pings(2, "two", "one"));
        await startHost(lab.host(1), () => {});
        assert.equal(await inspect("one"), address);
        assert.ok(await pings(2, "two", "one"));
        assert.ok(await pings(1, "one", "two"));
      },
    );

    await t.test(
      "a store that takes requests and answers none: an error within seconds, and traffic goes on",
      async () => {
        store.freeze();
        const began = performance.now();
        const refused = await lab.docker(1, "run", "--rm", "--network", "cloth", "toolbox", "true");
        assert.match(
          refused.output,
          /the cluster store consul:\/\/10\.30\.10\.1:8500 does not answer: request timed out/,
        );
        assert.ok(performance.now() - began < 60_000);
        assert.ok(await pings(1, "one", "two"));
        store.resume();
        await eventually("containers start again", async () => {
          return (await lab.docker(1, "run", "--rm", "--network", "cloth", "toolbox", "true")).code === 0;
        });
      },
    );

    await t.test("a host without power: its container's name is free, and then its address", async () => {
      await lab.powerOff(2);
      const again = () =>
        lab.docker(1, "run", "-d", "--name", "two", "--network", "cloth", "toolbox", "sleep", "10000");
      await eventually("the name is free", async () => {
        const { code } = await again();
        if (code !== 0) await lab.docker(1, "rm", "-f", "two");
        return code === 0;
      });
      await eventually("the address is free", async () => {
        const values = Object.entries(await store.dump()).filter(([key]) => key.includes("v1.0/endpoint/"));
        return values.every(([, value]) => value.includes('"locator":"10.30.10.111"'));
      });
      await lab.powerOn(2);
      await eventually("host 2 is back", async () => (await lab.ok(2, "network", "ls")).includes("cloth"));
    });
  });
});
