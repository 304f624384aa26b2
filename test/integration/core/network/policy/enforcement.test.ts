// Tests that rules hold on one host: for names, for open connections, against raw frames, and without weftd.
import assert from "node:assert/strict";
import { test } from "node:test";
import { kernelOperations } from "../../../../../src/core/kernel/mod.ts";
import { plainEndpoint } from "../../../../../src/core/network/mod.ts";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import { parseIp } from "../../../../../src/lib/base/ip.ts";
import { receiver, sendFrames, tagged, udpFrame } from "../../../../support/frames.ts";
import { eventually } from "../../../../support/lab.ts";
import { hostIp, inOwnMachine, outsideIp, shell } from "../../../../support/network-world.ts";
import {
  connect,
  echoes,
  lookUp,
  type Member,
  nameServer,
  openPolicyWorld,
  outside,
  type PolicyWorld,
  reaches,
  receives,
  serve,
} from "../../../../support/policy-world.ts";

const signal = new AbortController().signal;
const dns = { servers: [outsideIp], search: [], options: [] };
const drivers = ["bridge", "overlay"] as const;

function calls(world: PolicyWorld, from: Member, address: string, port = 80): Promise<boolean> {
  return reaches(world.kernel, from, { address, port });
}

function flowLines({ flows }: PolicyWorld): readonly string[] {
  return flows.flatMap((flow) =>
    flow.kind === "connection"
      ? [`${flow.from.name} > ${flow.to.name}:${flow.port}/${flow.protocol} ${flow.verdict} ${flow.side}`]
      : [],
  );
}

function recorded(world: PolicyWorld, line: string): Promise<boolean> {
  return eventually(`the flow "${line}"`, () => flowLines(world).includes(line));
}

inOwnMachine(import.meta.filename, () => {
  test("compose services name each other within their project, and a host without rules has no table", async () => {
    await using world = await openPolicyWorld();
    // As on a host where br_netfilter is off for other bridges.
    shell("sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0");
    await world.network("bridge", "net", 1);
    const compose = (project: string, service: string) => ({
      "com.docker.compose.project": project,
      "com.docker.compose.service": service,
    });
    const api = await world.run("shop-api-1", "net", compose("shop", "api"));
    const others = [await world.run("blog-api-1", "net", compose("blog", "api")), await world.run("api", "net")];
    assert.doesNotMatch(shell("nft list tables"), /weft-policy/);

    const db = await world.run("shop-db-1", "net", { ...compose("shop", "db"), "weft.allow.from": "api:80, api:icmp" });
    using _db = await serve(world.kernel, db, { ports: [80, 81] });
    using _api = await serve(world.kernel, api, { ports: [80] });
    assert.ok((await calls(world, api, db.ip)) && (await calls(world, api, db.ipv6)));
    assert.equal(await calls(world, api, db.ip, 81), false);
    const ping = ({ path }: Member) => shell(`nsenter --net=${path} ping -c1 -W20 ${db.ip} >/dev/null; echo $?`).trim();
    assert.equal(ping(api), "0");
    for (const other of others) {
      assert.equal(await calls(world, other, db.ip), false);
      assert.equal(ping(other), "1");
      assert.ok(await calls(world, other, api.ip), "a container without rules is open");
    }
    assert.ok(await calls(world, db, api.ip), "answers pass");

    await world.close(db);
    await eventually("the tables are gone", () => !shell("nft list tables").includes("weft-policy"));
    assert.match(shell("ip -d link show type bridge"), /^(?![\s\S]*nf_call_iptables 1)/);
    shell("sysctl -qw net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1");
  });

  test("a network can be closed, and its members' rules add to its own", async () => {
    await using world = await openPolicyWorld();
    await world.network("bridge", "net", 1, { labels: { "weft.allow.from": "monitor:81" } });
    const [monitor, web] = [await world.run("monitor", "net"), await world.run("web", "net")];
    const db = await world.run("db", "net", { "weft.allow.from": "web:80" });
    using _db = await serve(world.kernel, db, { ports: [80, 81] });
    using _web = await serve(world.kernel, web, { ports: [80, 81] });
    const results = [
      [monitor, web, 81],
      [monitor, db, 81],
      [web, db, 80],
      [monitor, db, 80],
      [db, web, 80],
    ] as const;
    assert.deepEqual(await Promise.all(results.map(([from, to, port]) => calls(world, from, to.ip, port))), [
      true,
      true,
      true,
      false,
      false,
    ]);
    await world.room.containers.rename(web.request.sandboxId, "former");
    assert.equal(await calls(world, web, db.ip), false);
  });

  test("a name opens the addresses of its answer, also after a restart, and other names are not forwarded", async () => {
    await using world = await openPolicyWorld();
    await world.network("bridge", "net", 1);
    using _servers = await serve(world.kernel, world.outside, { ports: [443, 80], addresses: Object.values(outside) });
    using upstream = nameServer(world.kernel, world.outside, {
      "pay.example.com": [
        { type: "CNAME", name: "pay.example.com", data: "edge.cdn.example" },
        { type: "A", name: "edge.cdn.example", data: outside.public, ttl: 0 },
        { type: "A", name: "unrelated.example", data: outside.otherPublic },
      ],
      "a.b.storage.example": [{ type: "AAAA", name: "a.b.storage.example", data: outside.public6 }],
      "in.storage.example": [{ type: "A", name: "in.storage.example", data: outside.private }],
    });
    const api = await world.run(
      "api",
      "net",
      { "weft.allow.to": "pay.example.com:443, *.storage.example:443" },
      { dns },
    );
    assert.equal(await calls(world, api, outside.public, 443), false);
    await lookUp(world.kernel, api, "pay.example.com");
    assert.ok(await calls(world, api, outside.public, 443));
    assert.equal(await calls(world, api, outside.public, 80), false);
    assert.equal(await calls(world, api, outside.otherPublic, 443), false);
    await lookUp(world.kernel, api, "a.b.storage.example", "AAAA");
    assert.ok(await calls(world, api, outside.public6, 443));
    await lookUp(world.kernel, api, "in.storage.example");
    assert.equal(await calls(world, api, outside.private, 443), false, "a wildcard opens no private address");

    assert.equal(await lookUp(world.kernel, api, "data.other.example"), undefined);
    assert.ok(!upstream.queried.includes("data.other.example"));
    assert.equal(await reaches(world.kernel, api, { address: outsideIp, port: 53, protocol: "udp" }), false);
    assert.deepEqual(await lookUp(world.kernel, api, "api"), [api.ip]);
    await recorded(world, "api > pay.example.com:443/tcp allowed to");
    await recorded(world, "api > data.other.example:0/dns refused to");

    const open = await connect(world.kernel, api, outside.public, 443);
    await world.restart();
    assert.ok(await echoes(open));
    await world.open(api.request);
    await world.room.containers.recovered(new Set([api.request.sandboxId]), signal);
    assert.ok((await echoes(open)) && (await calls(world, api, outside.public, 443)));
    open?.destroy();

    await world.close(api);
    const next = await world.run("next", "net", { "weft.allow.to": "pay.example.com:443" }, { dns });
    assert.equal(next.ip, api.ip);
    assert.equal(await calls(world, next, outside.public, 443), false, "the address's next owner inherits nothing");
  });

  for (const driver of drivers) {
    test(`on a ${driver} network, a first rule keeps older connections that it allows, and one that is taken back cuts them`, async () => {
      await using world = await openPolicyWorld();
      await world.network(driver, "net", 1);
      await world.setServices({ api: {}, job: {}, db: {} });
      const [api, job, db] = [
        await world.task("api", "net"),
        await world.task("job", "net"),
        await world.task("db", "net"),
      ];
      using server = await serve(world.kernel, db, { ports: [80] });
      const ofApi = await connect(world.kernel, api, db.ip, 80);
      const ofJob = await connect(world.kernel, job, db.ip, 80);
      const [toApi, toJob] = server.accepted;
      assert.ok(ofApi !== undefined && ofJob !== undefined && toApi !== undefined && toJob !== undefined);

      await world.setServices({
        db: { "weft.allow.from": "api:80", "weft.allow.to": "none" },
        api: { "weft.allow.from": "none" },
      });
      toApi.write("the server speaks first");
      assert.ok((await receives(ofApi)) && (await echoes(ofApi)));
      await recorded(world, "api > db:80/tcp allowed from");
      toJob.write("the server speaks first");
      assert.equal(await receives(toJob), false);
      assert.equal(await echoes(ofJob), false);

      const newer = await connect(world.kernel, api, db.ip, 80);
      await world.setServices({ db: { "weft.allow.from": "job:80" } });
      assert.deepEqual(
        [await echoes(ofApi), await echoes(newer), await calls(world, job, db.ip)],
        [false, false, true],
      );
    });

    test(`on a ${driver} network, raw frames do not get round the rules, unless the operator exempts their sender`, async () => {
      await using world = await openPolicyWorld();
      await world.network(driver, "net", 1);
      await world.setServices({ api: {}, other: {}, db: { "weft.allow.from": "api" } });
      const [api, db] = [await world.task("api", "net"), await world.task("db", "net")];
      const other = await world.task("other", "net", { controlsNetwork: true });
      using server = await receiver(world.kernel, db, 7000);
      const to = { ...db, port: 7000 };
      shell(`nsenter --net=${db.path} sh -c 'ip addr add 10.99.0.1/32 dev lo; ip addr add fe80::77/64 dev eth0 nodad'`);
      const send = () =>
        sendFrames(
          other,
          udpFrame(other, to, "own"),
          udpFrame({ ...other, ip: api.ip }, to, "forged"),
          udpFrame({ ...other, ip: api.ipv6 }, { ...to, ip: db.ipv6 }, "forged6"),
          tagged(udpFrame(other, to, "tagged"), "8100"),
          udpFrame(other, { ...to, mac: "ff:ff:ff:ff:ff:ff", ip: "10.1.0.255" }, "broadcast"),
          udpFrame(other, { ...to, ip: "10.99.0.1" }, "other address"),
          udpFrame({ ...other, ip: other.ipv6 }, { ...to, ip: "fe80::77" }, "link-local"),
        );
      send();
      sendFrames(api, udpFrame(api, to, "allowed"));
      assert.deepEqual(await server.received(), ["allowed"]);

      await world.setServices({ other: { "weft.policy.router": "true" } });
      send();
      assert.ok((await server.received()).includes("forged"));

      await world.setServices({ other: {}, db: { "weft.allow.from": "api", "weft.policy": "audit" } });
      send();
      const all = ["broadcast", "forged", "forged6", "link-local", "other address", "own", "tagged"];
      assert.deepEqual(await server.received(), all, "an audit refuses nothing");
      await recorded(world, "other > db:7000/udp audited from");
    });
  }

  test("a container with rules cannot send from its own link-local address", async () => {
    await using world = await openPolicyWorld();
    await world.network("bridge", "net", 1);
    const linkLocal = parseIp("169.254.0.7");
    const endpoints = [{ ...plainEndpoint("net"), linkLocal: [linkLocal] }];
    const api = await world.run("api", "net", { "weft.allow.to": "10.1.0.0/24" }, { endpoints });
    const db = await world.run("db", "net");
    using server = await receiver(world.kernel, db, 7000);
    const to = { ...db, port: 7000 };
    sendFrames(api, udpFrame({ ...api, ip: linkLocal }, to, "link-local"), udpFrame(api, to, "own"));
    assert.deepEqual(await server.received(), ["own"]);
  });

  test("a task that the engine has not adopted yet has the rules of its service", async () => {
    await using world = await openPolicyWorld();
    await world.network("overlay", "net", 1);
    await world.setServices({ api: {}, db: { "weft.allow.from": "api:80" } });
    const [api, first] = [await world.task("api", "net"), await world.task("db", "net")];
    const { service: _, ...request } = first.request;
    await world.close(first);
    const db = await world.open(request);
    using _server = await serve(world.kernel, db, { ports: [80, 81] });
    assert.deepEqual([await calls(world, api, db.ip, 80), await calls(world, api, db.ip, 81)], [true, false]);
  });

  test("a task's start changes as many elements with 10,000 rules as with 10", async () => {
    await using world = await openPolicyWorld();
    await world.network("overlay", "net", 1);
    const costs = [];
    for (const count of [10, 10_000]) {
      const rules = Array.from({ length: count }, (_, index) => `api:${index + 80}`).join();
      await world.setServices({ api: {}, db: { "weft.allow.from": rules } });
      const [api] = [await world.task("api", "net"), await world.task("db", "net")];
      const before = kernelOperations().nftBytes;
      const db = await world.task("db", "net");
      await world.task("api", "net");
      costs.push(kernelOperations().nftBytes - before);
      using _server = await serve(world.kernel, db, { ports: [79, count + 79] });
      assert.deepEqual([await calls(world, api, db.ip, count + 79), await calls(world, api, db.ip, 79)], [true, false]);
    }
    const [few = 0, many = 0] = costs;
    // The numbers in the elements have more digits.
    assert.ok(many < few * 1.05, `${many} bytes of nftables commands, against ${few}`);
  });

  test("long lists that an earlier release stored are enforced, or close their side if it could not load them", async () => {
    await using world = await openPolicyWorld();
    await world.network("bridge", "net", 1);
    using _servers = await serve(world.kernel, world.outside, { ports: [80], addresses: Object.values(outside) });
    const list = (length: number) => {
      const others = Array.from({ length }, (_, index) => `198.18.${index >> 8}.${index & 255}:80`);
      return { "weft.allow.to": [outside.public, ...others].join() };
    };
    await world.setServices({ api: list(20_000) });
    const api = await world.task("api", "net");
    assert.deepEqual(
      [await calls(world, api, outside.public), await calls(world, api, outside.private)],
      [true, false],
    );
    await world.setServices({ api: list(60_000) });
    await world.restart();
    await world.open(api.request);
    assert.equal(await calls(world, api, outside.public), false);
    await assert.rejects(world.task("api", "net"), /weft.allow.to: it has more than 10000 entries/);
  });

  test("the rules hold during a flush of nftables, and while no weftd runs", async () => {
    await using world = await openPolicyWorld({ keeps: true });
    await world.network("bridge", "net", 1);
    const [api, other] = [await world.run("api", "net"), await world.run("other", "net")];
    const db = await world.run("db", "net", { "weft.allow.from": "api:80" });
    using server = await receiver(world.kernel, db, 80);
    // These calls block this process, so it cannot repair anything in between.
    const send = (text: string) => {
      const to = { ...db, port: 80 };
      sendFrames(other, udpFrame(other, to, text), udpFrame({ ...other, ip: api.ip }, to, text));
    };
    shell("nft flush ruleset");
    send("after the flush");
    await eventually("the tables are back", () => shell("nft list tables").match(/weft-policy$/gm)?.length === 2);
    await world.restart(() => send("without weftd"));
    send("before recovery");
    assert.deepEqual(await server.received(), []);
    using _server = await serve(world.kernel, db, { ports: [81] });
    assert.equal(await calls(world, api, db.ip, 81), false);
  });

  test("a container is refused where its rules could not be enforced, and leaves nothing", async () => {
    await using world = await openPolicyWorld();
    await world.network("bridge", "net", 1);
    await world.room.networks.create(testSpec("lan", { driver: "macvlan", options: { parent: "eth0" } }), signal);
    const closed = { "weft.allow.to": "example.com" };
    await assert.rejects(
      world.run("a", "lan", closed),
      /network lan has the driver macvlan, expected bridge or overlay/,
    );
    await assert.rejects(world.run("b", "bridge", closed), /DNS names need Weft's resolver/);
    await assert.rejects(
      world.task("unknown", "net", { service: { id: "x", hasRules: true } }),
      /leading manager does not send/,
    );
    assert.doesNotMatch(shell("nft list tables"), /weft-policy/);
    const running = await world.run("c", "net", closed);
    await assert.rejects(
      world.room.containers.connect(running.request.sandboxId, plainEndpoint("lan"), signal),
      /macvlan/,
    );
    assert.equal(world.room.containers.sandbox(running.request.sandboxId)?.endpoints.length, 1);
    assert.equal(await calls(world, running, hostIp), false);
  });
});
