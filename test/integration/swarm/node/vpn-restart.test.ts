// Tests a swarm on `vpn0`, whose hosts have their default route on `eth0`.
import assert from "node:assert/strict";
import { test } from "node:test";
import "../../../support/etcd.ts";
import { found, reported } from "../../../support/doctor.ts";
import { command, eventually, restart, succeeds, type TestLab, withLab } from "../../../support/lab.ts";

const vpn = (host: number) => `100.64.0.${host}`;

async function checkVpn(t: test.TestContext, lab: TestLab): Promise<void> {
  const { switchNamespace } = lab.lab;
  const sh = (host: number, script: string) => succeeds(script, () => lab.inHost(host, "sh", "-ec", script));
  const ip = (words: string) => succeeds(words, () => command(["ip", "-n", switchNamespace, ...words.split(" ")]));
  const docker = (host: number, words: string) => lab.ok(host, ...words.split(" "));
  const info = (host: number, field: string) => docker(host, `info --format {{.Swarm.${field}}}`);
  const startVpn = async (host: number, address = vpn(host)) => {
    await ip(
      `link add v${host} up master vpn type veth peer vpn0 address 02:00:00:00:09:0${host} netns ${lab.host(host).namespace}`,
    );
    await sh(host, `ip address add ${address}/24 dev vpn0; ip link set vpn0 up`);
  };
  const stopVpn = async (host: number) => {
    await sh(host, "ip link delete vpn0");
    await eventually("the address is missed", async () => /no longer has .* \(vpn0\)/.test(await info(host, "Error")));
  };
  const isWhole = async () => {
    for (const host of [1, 2, 3]) {
      const { code } = await lab.docker(host, "exec", `c${host}`, "ping", "-c1", "-W1", `c${(host % 3) + 1}`);
      if (code !== 0 || (await info(host, "Error")) !== "") return false;
    }
    return (await docker(1, "node ls --format {{.Status}}")) === "Ready\nReady\nReady";
  };

  await ip("link add vpn up type bridge");
  await ip(`route add blackhole ${vpn(0)}/24`);
  for (const host of [1, 2, 3]) {
    await startVpn(host);
    const rule = 'oifname "eth0" udp dport 4789 counter';
    await sh(host, `nft 'table inet leaks { chain out { type filter hook postrouting priority 0; ${rule}; }; }'`);
  }
  await docker(1, `swarm init --advertise-addr ${vpn(1)} --listen-addr ${vpn(1)} --dispatcher-heartbeat 1s`);
  const join = `swarm join --token ${await docker(1, "swarm join-token -q worker")}`;
  await docker(2, `${join} ${vpn(1)}`);
  await docker(3, `${join} --advertise-addr ${vpn(3)} ${vpn(1)}`);
  await docker(1, "network create -d overlay --attachable cloth");
  for (const host of [1, 2, 3]) await docker(host, `run -d --name c${host} --network cloth toolbox:latest sleep 1000`);
  await eventually("containers reach each other", isWhole);

  const staysOnVpn = async (host: number) => {
    await stopVpn(host);
    assert.match(await reported(lab, host, "WEFT416"), /continues when the address is back/);
    await lab.docker(host, "exec", `c${host}`, "ping", "-c1", "-W1", "c1");
    await restart(lab, host);
    assert.equal(await info(host, "NodeAddr"), vpn(host));
    await startVpn(host);
    await eventually("containers reach each other", isWhole);
    assert.equal(await info(host, "NodeAddr"), vpn(host));
  };
  await t.test("a worker waits for the VPN, also if weftd starts before it", () => staysOnVpn(2));
  await t.test("so does a manager that listens only there", () => staysOnVpn(1));

  await t.test("a VPN that keeps its address and loses its route carries traffic again when that is back", async () => {
    const c1 = await docker(1, "inspect c1 -f {{.NetworkSettings.Networks.cloth.IPAddress}}");
    const losesRoute = async (lose: string, restore: string) => {
      const ping = async () => (await lab.docker(3, "exec", "c3", "ping", "-c1", "-W1", c1)).stdout;
      await eventually("the ping gets through", async () => (await ping()).includes(" 0% packet loss"));
      await sh(3, lose);
      assert.match(await ping(), /100% packet loss/);
      assert.match(await sh(3, "nft list table inet leaks"), /counter packets 0 /);
      assert.match(await reported(lab, 3, "WEFT418"), /if a VPN has lost its routes/);
      await sh(3, restore);
      await eventually("containers reach each other", isWhole);
    };
    await losesRoute(`ip route delete ${vpn(0)}/24`, `ip route add ${vpn(0)}/24 dev vpn0`);
    await losesRoute("ip link set vpn0 down", "ip link set vpn0 up");

    const hop = /via \S+ dev eth0/.exec(await sh(3, "ip route show default"))?.[0];
    await sh(3, `ip route add default metric 9 nexthop ${hop} nexthop ${hop}; ip route delete default`);
    await sh(3, "ip route add 198.51.100.0/24 dev eth0");
    await eventually("the guard has followed the routes", async () =>
      (await sh(3, "nft list table ip weft-data-path")).includes("198.51.100.0/24"),
    );
    await losesRoute("ip link set vpn0 down", "ip link set vpn0 up");
    await sh(3, `ip route replace default metric 9 ${hop}`);
  });

  await t.test("one command brings workers back to the only manager at its new address", async () => {
    await stopVpn(1);
    await startVpn(1, vpn(9));
    await restart(lab, 1);
    const remedy = /docker swarm init --force-new-cluster --advertise-addr NEW/;
    assert.match((await lab.docker(1, "swarm", "join-token", "worker")).stderr, remedy);
    assert.match(await reported(lab, 1, "WEFT416"), remedy);
    await docker(1, `swarm init --force-new-cluster --advertise-addr ${vpn(9)} --listen-addr 0.0.0.0`);
    await eventually("containers reach each other", isWhole);
  });

  await t.test("a manager that runs without its address prints none to join, and can still be managed", async () => {
    await stopVpn(1);
    assert.match(await docker(1, "swarm join-token worker"), /--token SWMTKN\S+$/);
    const message = await docker(1, "node inspect self -f {{.Status.Message}}");
    assert.match(message, /--force-new-cluster --advertise-addr NEW/);
    await docker(1, `node update --label-add a=b ${await info(1, "NodeID")}`);
    await docker(1, "node ps");
    assert.match(await docker(1, "swarm join-token -q worker"), /^SWMTKN/);
    await startVpn(1, vpn(9));
    await eventually("containers reach each other", isWhole);
    assert.ok((await docker(1, "swarm join-token worker")).includes(`${vpn(9)}:2377`));
  });

  await t.test("one of several managers waits for the VPN", async () => {
    await docker(1, "node promote host3");
    await eventually("it is a manager", async () => (await info(3, "ControlAvailable")) === "true");
    await staysOnVpn(3);
  });

  await t.test("no VXLAN packet has left by the default route", async () => {
    for (const host of [1, 2, 3]) assert.match(await sh(host, "nft list table inet leaks"), /counter packets 0 /);
  });

  await t.test("the doctor reports a node that advertises its public address", async () => {
    assert.ok(!(await found(lab, 2)).includes("WEFT417"));
    await docker(2, "rm -f c2");
    await docker(2, "swarm leave");
    await docker(2, `${join} --advertise-addr eth0 ${vpn(9)}`);
    assert.match(await reported(lab, 2, "WEFT417"), /join it again with --advertise-addr vpn0/);
  });
}

test("nodes stay on the network that they joined by", (t) => withLab("wvpn", 3, (lab) => checkVpn(t, lab)));
