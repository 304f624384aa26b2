// Tests encrypted networks over three hosts, whose wire is captured all the time: nothing crosses in clear, whatever
// happens to daemons, keys, nodes and containers, and nothing is lost while keys change.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { startHost } from "../../../../../../../src/clients/lab/mod.ts";
import { weftOn } from "../../../../../../support/edge.ts";
import { securityPolicies, securityStates } from "../../../../../../support/security.ts";
import { openWire, type Wire } from "../../../../../../support/wire.ts";
import { command, eventually, joinSwarm, scaledTimeout, type TestLab, withLab } from "../../../../../support.ts";
import {
  addressOf,
  assertNeverInClear,
  assertNothingLost,
  assertSecured,
  countClear,
  encryptionOf,
  type Host,
  idle,
  image,
  labHostAs,
  openFlow,
  reaches,
  rotateKeys,
  untilUnsecured,
  vniOf,
} from "./swarm-world.ts";

interface World {
  readonly lab: TestLab;
  readonly hosts: readonly [Host, Host, Host];
  readonly wire: Wire;
  /** The VNIs of all encrypted networks that have existed. */
  readonly vnis: number[];
  /** The tags of all keys that have existed. */
  readonly tags: Set<number>;
}

/** Notes the keys that a host knows. The second one sends. */
async function noteTags(
  { tags }: World,
  host: Host,
): Promise<{ readonly all: readonly number[]; readonly sending: number }> {
  const { keyTags } = await encryptionOf(host);
  assert.equal(keyTags.length, 3);
  for (const tag of keyTags) tags.add(tag);
  return { all: [...tags], sending: keyTags[1] as number };
}

async function untilKeysAre(host: Host, sending: number): Promise<void> {
  await eventually(`${host.address} sends with key ${sending}`, async () => {
    return (await encryptionOf(host)).keyTags[1] === sending;
  });
}

const pidOf = async (lab: TestLab, number: number) => Number(await readFile(lab.host(number).pidFile, "utf8"));

async function killAndRestart(lab: TestLab, number: number, environment: Readonly<Record<string, string>> = {}) {
  const pid = await pidOf(lab, number);
  process.kill(pid, "SIGKILL");
  await eventually("weftd is gone", async () => !existsSync(`/proc/${pid}`));
  await startHost(lab.host(number), () => {}, { environment });
}

/** Runs the walkthrough's own section over the existing swarm. Its lines become tests here. */
async function walkthrough(t: TestContext, { lab }: World): Promise<void> {
  const hosts = lab.hosts.map(({ number, socket, namespace, address }) => {
    return [`H${number}=unix://${socket}`, `NS${number}=${namespace}`, `IP${number}=${address}`];
  });
  const environment = ["IMAGE=toolbox:latest", `WAIT=${scaledTimeout(20_000) / 1000}`, ...hosts.flat()];
  const { stdout } = await command(["env", ...environment, "test/conformance/walkthrough", "encryption"]);
  const lines = stdout.split(/\n(?=ok |not-ok |skip )/).filter((line) => /^(ok|not-ok|skip) /.test(line));
  for (const line of lines) {
    const [, verdict = "", name = ""] = /^(\S+) +(.*)/.exec(line) ?? [];
    await t.test(`walkthrough: ${name}`, () => assert.equal(verdict, "ok", line));
  }
  assert.ok(lines.length >= 7, stdout);
  await lab.ok(1, "network", "rm", "wt-enc", "wt-plain");
}

async function acrossHosts(t: TestContext, world: World): Promise<void> {
  const { hosts, wire, vnis } = world;
  const [first, second, third] = hosts;
  await first.docker("network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted", "sealed");
  await first.docker("network", "create", "-d", "overlay", "--attachable", "open");
  const sealed = await vniOf(first, "sealed");
  vnis.push(sealed);
  const one = await idle(first, "one", "sealed");
  const two = await idle(second, "two", "sealed");
  const { all, sending } = await noteTags(world, first);

  await t.test("containers reach each other both ways, in ESP under the derived numbers alone", async () => {
    await reaches(first, "one", two);
    await reaches(second, "two", one);
    await assertSecured(first, [second], all, sending);
    await assertSecured(second, [first], all, sending);
    assert.equal(assertNeverInClear(await wire.frames(), vnis, all).size, 2);
    for (const { namespace } of [first, second]) {
      const { stdout } = await command(["nsenter", `--net=/run/netns/${namespace}`, "nft", "list", "tables"]);
      assert.match(stdout, /weft-encrypted/);
    }
  });

  await t.test("a host without an endpoint has no states, and nobody has any towards it", async () => {
    await untilUnsecured(third, [first, second]);
  });

  await t.test("the MTU leaves space for ESP: the largest packet crosses whole", async () => {
    const mtu = Number(await first.docker("exec", "one", "cat", "/sys/class/net/eth0/mtu"));
    await first.docker("exec", "one", "ping", "-c", "2", "-W", "5", "-s", String(mtu - 28), two);
    const fragments = (await wire.frames()).filter(({ isFragment }) => isFragment);
    assert.equal(fragments.length, 0, `MTU ${mtu}`);
  });

  await t.test(
    "weft doctor encryption and network inspect say of the peer that all is well, with its numbers",
    async () => {
      const said = await weftOn(world.lab, 1, "doctor", "encryption");
      assert.equal(said.code, 0, said.output);
      assert.match(
        said.stdout,
        /^kernel: can encrypt\nkeys: \d+, \d+ \(sends\), \d+; received \d+ (s|min) ago\nnetwork sealed \(VNI \d+\):\n/,
      );
      assert.match(said.stdout, /\n\nNothing is wrong\.\n$/);
      const [policy] = await securityPolicies(first.namespace);
      const spi = `0x${(policy?.spi ?? 0).toString(16).padStart(8, "0")}`;
      const peer = said.stdout.split("\n").find((line) => line.startsWith(`  ${second.address}  encrypted: `)) ?? "";
      assert.ok(peer.includes(`SPI ${spi} out, 0x`), said.stdout);
      assert.match(peer, /, key \d+ (s|min) old; sent [1-9]\d*, received [1-9]\d* packets; refused: none$/);
      const [shown] = JSON.parse(await first.docker("network", "inspect", "sealed")) as [{ Encryption: object }];
      const { Encrypted, Peers } = shown.Encryption as { Encrypted: boolean; Peers: { VTEP: string; SPI: string }[] };
      assert.equal(Encrypted, true);
      assert.deepEqual(
        Peers.map(({ VTEP, SPI }) => [VTEP, SPI]),
        [[second.address, spi]],
      );
    },
  );

  await t.test("a plain network beside it stays in clear", async () => {
    await idle(first, "plain1", "open");
    const plain = await idle(second, "plain2", "open");
    await reaches(first, "plain1", plain);
    assert.ok(countClear(await wire.frames(), await vniOf(first, "open")) >= 2);
    await first.docker("rm", "-f", "plain1");
    await second.docker("rm", "-f", "plain2");
  });
}

async function underLoad(t: TestContext, world: World): Promise<void> {
  const { lab, hosts, wire, vnis, tags } = world;
  const [first, second, third] = hosts;
  const [one, two] = [await addressOf(first, "one", "sealed"), await addressOf(second, "two", "sealed")];
  await using there = await openFlow(first, "one", two);
  await using back = await openFlow(second, "two", one);
  const flows = [there, back];

  await t.test("a node joins, gets an endpoint, and loses it: states come and go with it", async () => {
    await joinSwarm(third.docker, first.docker, first.address);
    const { sending } = await noteTags(world, first);
    const three = await idle(third, "three", "sealed");
    await reaches(first, "one", three);
    await reaches(third, "three", two);
    for (const host of hosts) {
      await assertSecured(
        host,
        hosts.filter((other) => other !== host),
        [...tags],
        sending,
      );
    }
    await third.docker("rm", "-f", "three");
    for (const host of [first, second]) await untilUnsecured(host, [third]);
    await untilUnsecured(third, [first, second]);
    await assertNothingLost(flows);
  });

  await t.test("several rotations in a row lose nothing, and each is used on the wire", async (t) => {
    const began = performance.now();
    const rotations = 4;
    for (let turn = 0; turn < rotations; turn++) {
      const { encryption } = await rotateKeys(first);
      tags.add(encryption.next);
      for (const host of [first, second]) await untilKeysAre(host, encryption.sending);
      await eventually("frames under the key's number", async () => {
        const states = await securityStates(first.namespace);
        const spi = (await securityPolicies(first.namespace)).find(
          ({ destination }) => destination === second.address,
        )?.spi;
        const seen = assertNeverInClear(await wire.frames(), vnis, [...tags]);
        return states.some((state) => state.spi === spi) && (seen.get(spi ?? 0) ?? 0) > 5;
      });
      await assertSecured(second, [first], [...tags], encryption.sending);
    }
    const sent = await assertNothingLost(flows);
    t.diagnostic(`${rotations} rotations in ${((performance.now() - began) / 1000).toFixed(0)} s, ${sent} pings`);
  });

  await t.test("a host whose weftd is frozen through a rotation loses nothing", async () => {
    const frozen = await pidOf(lab, 2);
    process.kill(frozen, "SIGSTOP");
    try {
      const { encryption } = await rotateKeys(first);
      tags.add(encryption.next);
      await untilKeysAre(first, encryption.sending);
      for (const { pings } of flows) await pings.goesOn();
    } finally {
      process.kill(frozen, "SIGCONT");
    }
    await untilKeysAre(second, (await encryptionOf(first)).keyTags[1] as number);
    await assertNothingLost(flows);
  });

  await t.test("weftd killed and started again on either host: nothing lost", async (t) => {
    for (const number of [2, 1]) {
      const killed = performance.now();
      await killAndRestart(lab, number);
      await eventually(`host ${number} has its keys again`, async () => {
        return (await encryptionOf(labHostAs(lab, number))).keyTags.length === 3;
      });
      for (const { pings } of flows) await pings.goesOn();
      const silentS = (performance.now() - killed) / 1000;
      t.diagnostic(`host ${number} was back after ${silentS.toFixed(0)} s`);
      await assertNothingLost(flows, silentS);
    }
  });

  await t.test("rotation after the restarts loses nothing", async () => {
    const { encryption } = await rotateKeys(first);
    tags.add(encryption.next);
    for (const host of [first, second]) await untilKeysAre(host, encryption.sending);
    await assertNothingLost(flows);
  });

  await t.test("all the while nothing crossed in clear", async () => {
    assertNeverInClear(await wire.frames(), vnis, [...tags]);
  });
}

async function moves(t: TestContext, world: World): Promise<void> {
  const { hosts, wire, vnis, tags } = world;
  const [first, second, third] = hosts;
  await t.test("a container that moves to another host is reached there, with its address", async () => {
    const two = await addressOf(second, "two", "sealed");
    await second.docker("rm", "-f", "two");
    await idle(third, "two", "sealed", "--ip", two);
    await reaches(first, "one", two);
    await untilUnsecured(first, [second]);
    assertNeverInClear(await wire.frames(), vnis, [...tags]);
  });

  await t.test("a service's tasks on every host reach each other by name and virtual IP", async () => {
    await first.docker("network", "create", "-d", "overlay", "--opt", "encrypted", "inner");
    vnis.push(await vniOf(first, "inner"));
    const options = ["--mode", "global", "--network", "inner", "--no-resolve-image"];
    const serve = "hostname > /tmp/index.html; exec httpd -f -p 80 -h /tmp";
    await first.docker("service", "create", "-d", "--name", "web", ...options, image, "sh", "-c", serve);
    await eventually("three tasks run", async () => {
      return (await first.docker("service", "ls", "--format", "{{.Replicas}}")).startsWith("3/3");
    });
    const task = await third.docker("ps", "-q", "--filter", "label=com.docker.swarm.service.name=web");
    const seen = new Set<string>();
    await eventually("all three tasks answer", async () => {
      const asked = ["docker", "-H", `unix://${third.socket}`, "exec", task, "curl", "-s", "-m", "5", "http://web/"];
      const { stdout } = await command(asked);
      if (stdout.trim() !== "") seen.add(stdout.trim());
      return seen.size === 3;
    });
    assertNeverInClear(await wire.frames(), vnis, [...tags]);
    await first.docker("service", "rm", "web");
  });
}

async function without(t: TestContext, { lab, hosts }: World): Promise<void> {
  const [first, , third] = hosts;
  await t.test("services' tasks run where they can", async () => {
    await third.docker("rm", "-f", "two");
    await killAndRestart(lab, 3, { WEFT_WITHOUT: "esp" });
    await eventually("the manager knows that the node cannot encrypt", async () => {
      const format = '{{.Status.State}} {{index .Description.Engine.Labels "weft.encryption"}}';
      return (await first.docker("node", "inspect", "-f", format, "host3")) === "ready none";
    });
    const options = ["--replicas", "4", "--network", "inner", "--no-resolve-image"];
    await first.docker("service", "create", "-d", "--name", "able", ...options, image, "sleep", "100000");
    await eventually("four tasks run", async () => {
      return (await first.docker("service", "ls", "--format", "{{.Replicas}}")).startsWith("4/4");
    });
    const running = await first.docker("service", "ps", "-f", "desired-state=running", "--format", "{{.Node}}", "able");
    assert.deepEqual(new Set(running.split("\n")), new Set(["host1", "host2"]));
    assert.deepEqual(await securityStates(third.namespace), []);
    await first.docker("service", "rm", "able");
  });
}

async function end(t: TestContext, { hosts, wire, vnis, tags }: World): Promise<void> {
  const [first] = hosts;
  await t.test(
    "with the last endpoint all states, policies and guards go, and nothing ever crossed in clear",
    async () => {
      await first.docker("rm", "-f", "one");
      for (const network of ["sealed", "inner"]) {
        await eventually(`${network} can be removed`, async () => {
          const done = await command(["docker", "-H", `unix://${first.socket}`, "network", "rm", network]);
          return done.code === 0;
        });
      }
      for (const host of hosts) {
        await untilUnsecured(host, hosts);
        await eventually("no guard is left", async () => {
          const { stdout } = await command(["nsenter", `--net=/run/netns/${host.namespace}`, "nft", "list", "tables"]);
          return !stdout.includes("weft-encrypted");
        });
      }
      assertNeverInClear(await wire.frames(), vnis, [...tags]);
    },
  );
}

test("encrypted networks of three hosts", async (t) => {
  await withLab("wenc", 3, async (lab) => {
    const hosts = [labHostAs(lab, 1), labHostAs(lab, 2), labHostAs(lab, 3)] as const;
    const [first, second] = hosts;
    await first.docker("swarm", "init", "--advertise-addr", first.address);
    await joinSwarm(second.docker, first.docker, first.address);
    await using wire = await openWire(lab.lab.switchNamespace);
    const world: World = { lab, hosts, wire, vnis: [], tags: new Set() };
    await walkthrough(t, world);
    await acrossHosts(t, world);
    await underLoad(t, world);
    await moves(t, world);
    await without(t, world);
    await end(t, world);
    await t.test(
      "no weftd had anything to complain of, or to put right but what the walkthrough took away",
      async () => {
        // The third host was supposed to refuse, so only the others' logs are checked.
        for (const { logFile } of lab.hosts.slice(0, 2)) {
          const lines = (await readFile(logFile, "utf8")).split("\n");
          assert.deepEqual(
            lines.filter((line) => /"level":"(error|fatal)"/.test(line)),
            [],
          );
          const puttings = lines.filter((line) => line.includes("restored what another program removed"));
          assert.ok(puttings.length < 10, puttings.join("\n"));
        }
      },
    );
  });
});
