// Monitoring programs that read Docker's files and containerd's usual socket work with their usual settings.
import assert from "node:assert/strict";
import { test } from "node:test";
import { home } from "../../src/lib/base/installation.ts";
import { type BootedHost, BootedHosts, enginePackages } from "../support/booted-host.ts";
import { withoutDebian11 } from "../support/debian.ts";
import { currentPackage, importToolbox, install, installWithDpkg, releasedPackage } from "./weft-package.ts";

/** The mounts are those of cAdvisor's manual, without /dev/disk, which these hosts lack. */
const stack = `services:
  cadvisor:
    image: cadvisor
    command: [cadvisor, -logtostderr]
    volumes: ["/:/rootfs:ro", "/var/run:/var/run:ro", "/sys:/sys:ro", "/var/lib/docker/:/var/lib/docker:ro"]
    ports: [{ target: 8080, published: 8080, mode: host }]
    deploy: { mode: global }
`;

/** Follows the containers' logs as promtail, Filebeat, Vector and Fluent Bit do. */
const rsyslog = `module(load="imfile")
module(load="mmjsonparse")
input(type="imfile" file="/var/lib/docker/containers/*/*-json.log" tag="docker")
template(name="line" type="string" string="%$!stream% %$!attrs!tag% %$!log%")
action(type="mmjsonparse" cookie="")
action(type="omfile" file="/root/collected" template="line")
`;

/** cAdvisor 0.54 and newer make this call. Debian has none of them. */
const containerd = "ctr --namespace moby containers";

const skip = withoutDebian11("cadvisor");

test("cAdvisor and log collectors find the containers of an installed Weft", { skip }, async (t) => {
  await using hosts = await BootedHosts.open("monitoring");
  const [released, current] = [await releasedPackage("23c88544"), await currentPackage()];
  const host = await hosts.boot("one", "bookworm", enginePackages);
  await install(host, released, "--no-install-recommends rsyslog");
  await importToolbox(host, "docker --context weft");
  await host.ok(`docker --context weft run -d --name old -l team=shop toolbox
    mkdir /root/empty; ${containerd} create --rootfs /root/empty not-ours true`);
  await installWithDpkg(host, current);
  const idOf = (name: string) => host.ok(`docker inspect -f '{{.Id}}' ${name}`);
  const listed = `${containerd} ls -q | sort`;
  const expectRunning = async () =>
    host.until(listed, await host.ok("{ docker ps -q --no-trunc; echo not-ours; } | sort"));

  await t.test("cAdvisor names containers from before the upgrade, and those that start after it", async () => {
    await deployCadvisor(host);
    const metrics = `docker exec old curl -s http://${host.address}:8080/metrics`;
    const cpuOf = (name: string) => `${metrics} | grep -c '^container_cpu_user_seconds_total{.*name="${name}'`;
    await host.until(cpuOf("old"), /^[1-9]/);
    await host.ok(`${metrics} | grep '^container_network_receive_bytes_total{.*label_team="shop".*image="toolbox"'`);
    await host.ok("docker run -d --name new toolbox; docker service create -d --name web --no-resolve-image toolbox");
    for (const name of ["new", "web.1."]) await host.until(cpuOf(name), /^[1-9]/);
  });

  await t.test("the host's containerd lists the running containers, and keeps its own", async () => {
    await expectRunning();
    assert.deepEqual(JSON.parse(await host.ok(`${containerd} info --spec ${await idOf("old")}`)).root, { path: "" });
    await host.ok("docker stop new; weft restart");
    await expectRunning();
  });

  await t.test("containers start and stop while that containerd hangs, and it gets them afterwards", async () => {
    await host.ok("systemctl kill -s STOP containerd; docker start new; docker run --rm toolbox true");
    await host.ok("systemctl kill -s CONT containerd");
    await expectRunning();
  });

  await t.test("a collector reads the logs, and names and labels beside them", async () => {
    host.write("/root/rsyslog.conf", rsyslog);
    await host.ok(`systemd-run --same-dir rsyslogd -n -iNONE -f /root/rsyslog.conf
      docker run --name says --log-opt 'tag={{.Name | upper}}' toolbox sh -c 'echo out; echo err >&2'`);
    await host.until("grep SAYS /root/collected | sort", "stderr SAYS err\nstdout SAYS out");
    await host.ok("docker rename old older");
    const directory = `/var/lib/docker/containers/${await idOf("older")}`;
    const { Name, Config } = JSON.parse(await host.ok(`cat ${directory}/config.v2.json`));
    assert.deepEqual([Name, Config.Image, Config.Labels], ["/older", "toolbox", { team: "shop" }]);
  });

  await t.test("nothing is left of removed containers, or after weft down --all", async () => {
    const id = await idOf("older");
    await host.ok("docker rm -f older");
    await expectRunning();
    await host.until(`find /var/lib/docker/containers /var/lib/docker/image/*/layerdb/mounts/ -name ${id}`, "");
    await host.ok("weft down --all");
    assert.equal(await host.ok(listed), "not-ours");
  });
});

async function deployCadvisor(host: BootedHost): Promise<void> {
  const program = host.copyIn(`${home}/.weft/tools/cadvisor/usr/bin/cadvisor`);
  host.write("/root/stack.yml", stack);
  await host.ok(`mkdir -p image/bin; cp ${program} image/bin; cp -L --parents $(ldd ${program} | grep -o '/[^ ]*') image
    tar -cC image . | docker import --change 'ENV PATH=/bin' - cadvisor
    docker swarm init --advertise-addr ${host.address}; docker stack deploy -d --resolve-image never -c stack.yml metrics`);
}
