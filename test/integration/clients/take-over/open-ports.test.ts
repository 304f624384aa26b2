// With ufw, neither a take-over nor a restart closes a port without the operator's word, and afterwards ufw decides.
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolboxArchive } from "../../../../src/clients/lab/mod.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { eventually } from "../../../support/lab.ts";
import { ufwIn } from "../../../support/ufw.ts";
import { addClient, dockerTools, startDockerd, WholeHost } from "../../../support/whole-host.ts";

const setting = "published-ports-obey-input";
const server = "--stop-signal KILL toolbox httpd -f";

/** A host with dockerd, whose ufw allows 8081 and not 8080. */
async function prepare(host: WholeHost, settings: object) {
  const sh = (script: string) => host.ok(`${ufwIn("/run/ufw-files")}\n${script}`);
  const configure = (more: object) => sh(`echo '${JSON.stringify({ ...settings, ...more })}' >/etc/docker/daemon.json`);
  await configure({});
  await sh(`${addClient}; ip route add default via 198.51.100.2; ufw allow 8081/tcp; ufw --force enable`);
  await host.ok(startDockerd);
  await sh(`docker import ${await toolboxArchive()} toolbox
    docker run -d -p 8080:80 -p 8081:80 -p 127.0.0.1:8082:80 ${server}`);

  const isOpen = (port: number) =>
    getsThrough("curl", host.run(`nsenter --net=/run/netns/client curl -s -m 2 http://198.51.100.1:${port}/`));
  return {
    sh,
    configure,
    async check({ open, closed }: { readonly open: readonly number[]; readonly closed: readonly number[] }) {
      for (const port of open) await eventually(`${port} answers`, () => isOpen(port));
      for (const port of closed) assert.equal(await isOpen(port), false, `${port} is closed`);
    },
    /** Returns the refusal of a command, which must leave the engines and the kernel as they were. */
    async refusal(command: string): Promise<string> {
      const state = "cat /run/docker.pid /run/weft/weftd.pid 2>/dev/null; ip -br link | cut -d' ' -f1; nft list tables";
      const before = await sh(state);
      const { code, output } = await host.run(command);
      assert.notEqual(code, 0, output);
      assert.equal(await sh(state), before);
      return output;
    },
  };
}

const commandsIn = (refusal: string) => refusal.match(/^ +ufw .*/gm)?.join("\n") ?? assert.fail(refusal);

test("a take-over stops at ports that ufw would close, and goes on once they are allowed", async () => {
  await using host = await WholeHost.open(dockerTools);
  const { sh, check, refusal } = await prepare(host, {});
  // dockerd's routing mesh needs IPVS, which this kernel may lack. So only its rule is here.
  await sh(`iptables -t nat -N DOCKER-INGRESS
    iptables -t nat -A DOCKER-INGRESS -p tcp --dport 8090 -j DNAT --to-destination 172.18.0.2:8090`);
  await check({ open: [8080, 8081], closed: [] });

  const output = await refusal("weft take-over");
  assert.match(output, /close these that are in use: 8080\/tcp, 8090\/tcp$/m);
  assert.match(output, new RegExp(`"${setting}": false`));
  await check({ open: [8080, 8081], closed: [] });

  await sh(`${commandsIn(output)}; weft take-over; docker run -d -p 8083:80 ${server}`);
  await check({ open: [8080, 8081], closed: [8083] });
});

test("with false the ports bypass ufw, and a restart does not close them until the operator agrees", async () => {
  await using host = await WholeHost.open(dockerTools);
  const { sh, configure, check, refusal } = await prepare(host, { ip6tables: false });
  await configure({ [setting]: false });
  await sh("weft take-over");
  await check({ open: [8080, 8081], closed: [] });

  await configure({});
  assert.match(await refusal("weft restart"), /close these that are in use: 8080\/tcp$/m);
  await sh(`ufw allow 8080/tcp; docker network create --subnet 172.30.0.0/24 inner
    docker run -d --network inner -p 172.30.0.1:8084:80 ${server}`);
  assert.match(await refusal("weft restart"), /in use: 8084\/tcp$/m, "a port that only containers call");
  await sh("ufw allow 8084/tcp; ufw default deny outgoing");
  assert.match(await refusal("weft restart"), /in use: all ports, by its output rules$.*ufw allow out on weft-in0/ms);
  await check({ open: [8080, 8081], closed: [] });

  await configure({ [setting]: true });
  await sh("ufw delete allow 8080/tcp; ufw default allow outgoing; weft restart");
  await check({ open: [8081], closed: [8080] });
});

test("with iptables: false, ufw decides before and after a take-over", async () => {
  await using host = await WholeHost.open(dockerTools);
  const { sh, check } = await prepare(host, { iptables: false });
  await check({ open: [8081], closed: [8080] });
  await sh("weft take-over; weft restart");
  await check({ open: [8081], closed: [8080] });
});
