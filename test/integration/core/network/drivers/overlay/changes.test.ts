// An overlay and ingress grow and are changed while clients inside and outside keep calling.
import assert from "node:assert/strict";
import { test } from "node:test";
import { callEchoes, serveEchoes } from "../../../../../support/echo-load.ts";
import { weftOk } from "../../../../../support/edge.ts";
import { getsThrough } from "../../../../../support/gets-through.ts";
import { command, eventually, succeeds, type TestLab, withLab } from "../../../../../support/lab.ts";

const words = (line: string) => line.split(" ");
const whoPage = `mkdir -p /tmp/cgi-bin; printf '#!/bin/sh\\necho; echo $REMOTE_ADDR\\n' > /tmp/cgi-bin/who
chmod +x /tmp/cgi-bin/who; exec httpd -f -p 80 -h /tmp`;

/** A /29 holds two nodes, a virtual IP and two tasks. */
async function formSwarm(lab: TestLab): Promise<void> {
  const { address } = lab.host(1);
  const pool = "--default-addr-pool 10.44.0.0/16 --default-addr-pool-mask-length 29";
  await lab.ok(1, ...words(`swarm init --advertise-addr ${address} ${pool}`));
  const token = await lab.ok(1, ...words("swarm join-token -q worker"));
  await lab.ok(2, ...words(`swarm join --token ${token} ${address}:2377`));
}

async function inspect(lab: TestLab, host: number, name: string) {
  const id = await lab.ok(host, "ps", "-q", "-f", `name=${name}`);
  const [{ State, NetworkSettings }] = JSON.parse(await lab.ok(host, "inspect", id));
  const { IPAddress: ipv4, GlobalIPv6Address: ipv6 } = NetworkSettings.Networks.app;
  return { host, id, ipv4, ipv6, namespace: `/proc/${State.Pid}/ns/net` };
}

test("networks change while they serve", async (t) => {
  await withLab("changes", 2, async (lab) => {
    const docker = (line: string, ...more: readonly string[]) => lab.ok(1, ...words(line), ...more);
    const create = (options: string, script: string) =>
      docker(`service create -d --no-resolve-image --stop-signal KILL ${options} toolbox sh -c`, script);
    const untilRunning = (name: string, replicas: string) =>
      eventually(`${name} runs ${replicas}`, async () => {
        return (await docker(`service ls -f name=${name} --format {{.Replicas}}`)) === replicas;
      });
    const update = (line: string) => weftOk(lab, "network", "update", ...words(line));
    const subnetsOf = async (name: string) =>
      words(await docker(`network inspect ${name} -f`, "{{range .IPAM.Config}}{{.Subnet}} {{end}}"));
    const outside = `/run/netns/${lab.lab.switchNamespace}`;
    const fromOutside = (host: number, path: string) =>
      command(["nsenter", `--net=${outside}`, "curl", "-sS", "-m", "3", `http://${lab.host(host).address}${path}`]);

    await formSwarm(lab);
    await docker("network create -d overlay --ipv6 -o weft.direct=true app");
    await create("--name web --replicas 2 --network app -p 80:80 -p 7000:7000 -p 7000:7000/udp", "sleep 1d");
    await untilRunning("web", "2/2");
    const [one, two] = await Promise.all([inspect(lab, 1, "web"), inspect(lab, 2, "web")]);
    using _servers = new DisposableStack();
    for (const { namespace } of [one, two]) _servers.use(await serveEchoes(namespace));
    for (const host of [1, 2])
      await eventually("the port answers", async () => (await fromOutside(host, "/")).code === 0);
    await eventually("the tasks reach each other", async () => {
      return (await lab.docker(1, "exec", one.id, "ping", "-c1", "-W1", two.ipv4)).code === 0;
    });

    const networkId = await docker("network inspect app -f {{.Id}}");
    const ofApp = `{{range .Endpoint.VirtualIPs}}{{if eq .NetworkID "${networkId}"}}{{.Addr}}{{end}}{{end}}`;
    const [virtualIp = ""] = (await docker("service inspect web -f", ofApp)).split("/");
    using inner = callEchoes(one.namespace, [virtualIp, two.ipv4]);
    using outer = callEchoes(outside, [lab.host(1).address, lab.host(2).address]);
    const step = (name: string, act: () => Promise<void>) =>
      t.test(name, async () => {
        await act();
        const [inside, published] = await Promise.all([inner.goesOn(), outer.goesOn()]);
        assert.deepEqual([...inner.failures, ...outer.failures], []);
        t.diagnostic(`${inside + published} calls so far`);
      });
    await step("the clients are answered", async () => {});

    await step("a dry run changes nothing, and then the overlay becomes attachable", async () => {
      assert.match(await update("app --attachable --dry-run"), /would change.*let plain containers attach/s);
      assert.equal(await docker("network inspect app -f {{.Attachable}}"), "false");
      assert.match(await update("app --attachable --label-add team=shop"), /No container restarts.*Done on 2 nodes/s);
      assert.equal(await docker("network inspect app -f {{.Attachable}},{{.Labels.team}}"), "true,shop");
    });

    await step("it grows for a container, which is on one link with the old members", async () => {
      const before = await subnetsOf("app");
      await lab.ok(2, ...words("run -d --stop-signal KILL --name box --network app toolbox sleep 1d"));
      assert.equal((await subnetsOf("app")).length, before.length + 1);
      const box = await inspect(lab, 2, "box");
      for (const address of [one.ipv4, one.ipv6, two.ipv4]) {
        await eventually(`${address} answers without a router`, async () => {
          return /ttl=64/.test((await lab.docker(2, "exec", "box", "ping", "-c1", "-W1", address)).stdout);
        });
      }
      await lab.ok(1, "exec", one.id, "ping", "-c1", "-W5", box.ipv4);
      await lab.ok(2, ...words("exec box timeout 20 wget -q -O /dev/null http://web"));

      const overlay = `${lab.host(2).execRoot}/netns/1-${networkId.slice(0, 10)}`;
      const tunnelledBytes = async () => {
        const read = ["nsenter", `--net=${overlay}`, ...words("ip -j -s link show vxlan0")];
        return JSON.parse(await succeeds("read the tunnel", () => command(read)))[0].stats64.tx.bytes;
      };
      await eventually("TCP between the subnets goes without VXLAN", async () => {
        const start = await tunnelledBytes();
        const transfer = `head -c 9000000 /dev/zero | nc -w 2 ${one.ipv4} 7000 | wc -c`;
        const echoed = Number(await lab.ok(2, "exec", "box", "sh", "-c", transfer));
        return echoed > 4_000_000 && (await tunnelledBytes()) - start < echoed / 2;
      });
    });

    await step("ingress grows for a service, which sees its clients' addresses and keeps its rules", async () => {
      const rules = "-l weft.allow.from=web -l weft.allow.clients=any";
      await create(`--name late --network app -p 8080:80 --constraint node.role==worker ${rules}`, whoPage);
      await untilRunning("late", "1/1");
      assert.ok((await subnetsOf("ingress")).length > 1);
      for (const host of [1, 2]) {
        const seen = await eventually("the new port answers", async () => {
          return (await fromOutside(host, ":8080/cgi-bin/who")).stdout || false;
        });
        assert.doesNotMatch(seen, /10\.44\./);
      }
      const call = "curl -sf -m 3 http://late/cgi-bin/who";
      const seen = await eventually("an old task reaches it", async () => {
        return (await lab.docker(1, "exec", one.id, ...words(call))).stdout || false;
      });
      assert.ok(seen.includes(one.ipv4) || seen.includes(one.ipv6), seen);
      assert.equal(await getsThrough("curl", lab.docker(2, "exec", "box", ...words(call))), false);
    });

    for (const mtu of [1400, 1500]) {
      await step(`running containers get the MTU ${mtu}`, async () => {
        for (const network of ["app", "ingress"]) await update(`${network} --mtu ${mtu}`);
        for (const { host, id } of [one, two]) {
          const found = await lab.ok(host, "exec", id, "cat", "/sys/class/net/eth0/mtu", "/sys/class/net/eth1/mtu");
          assert.equal(found, `${mtu - 50}\n${mtu - 50}`);
        }
      });
    }

    await step("a user's full subnet runs what fits, and the other task names the command", async () => {
      await docker("network create -d overlay --subnet 10.45.0.0/29 own");
      await create("--name many --replicas 3 --network own", "sleep 1d");
      await untilRunning("many", "2/3");
      const errors = await docker("service ps many --no-trunc --format {{.Error}}");
      const [, advice = ""] = /'weft network update (.*)'/.exec(errors) ?? [];
      assert.equal(JSON.parse(await update(`${advice} --json`)).progress.isDone, true);
      await untilRunning("many", "3/3");
    });

    assert.deepEqual(await Promise.all([inspect(lab, 1, "web"), inspect(lab, 2, "web")]), [one, two]);
  });
});
