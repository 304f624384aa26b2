// An administrator's settings for Docker apply to Weft, or Weft says that they do not. This file has the cases
// that need a history: restarts, failed starts, disks and upgrades. `every-setting` goes through all flags and keys.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type BootedHost, BootedHosts, enginePackages } from "../support/booted-host.ts";
import {
  currentPackage,
  importToolbox,
  installWithDpkg,
  listRemains,
  purgeWithData,
  releasedPackage,
} from "./weft-package.ts";

const dropIn = "/etc/systemd/system/docker.service.d/override.conf";
const daemonJson = "/etc/docker/daemon.json";
const dataRoot = "docker info -f '{{.DockerRootDir}}'";
const proxy = "docker info -f '{{.HTTPSProxy}}'";
const listeners = "ss -Hltn | grep -c :2375 || true";

async function runDockerd(host: BootedHost, command: string): Promise<void> {
  host.write(dropIn, `[Service]\nExecStart=\nExecStart=${command}\n`);
  await host.ok("systemctl daemon-reload");
}

/** Checks that a command's output, `docker info` and the doctor all have these words. */
async function assertSaid(host: BootedHost, output: string, words: RegExp): Promise<void> {
  assert.match(output, words);
  assert.match((await host.run("docker info")).output, words);
  assert.match((await host.run("weft doctor")).stdout, words);
}

async function assertSilent(host: BootedHost, output: string): Promise<void> {
  const all = `${output} ${(await host.run("docker info; weft doctor")).output}`;
  assert.doesNotMatch(all, /no effect/);
}

/**
 * Whether a new container on the default bridge reaches the running container `web`.
 * A second ping would pass as a part of the first one's flow, because it has the same address and id.
 */
async function reachesWeb(host: BootedHost): Promise<boolean> {
  const address = "$(docker inspect -f '{{.NetworkSettings.Networks.bridge.IPAddress}}' web)";
  return (await host.ok(`docker run --rm toolbox sh -c "curl -s -m2 ${address} >/dev/null; echo \\$?"`)) === "0";
}

const publishAnother =
  "docker run -d --name other -p 8081:80 toolbox >/dev/null; docker port other; docker rm -f other >/dev/null";

test("on a new host with a partition at /var/lib/docker", async (t) => {
  await using hosts = await BootedHosts.open("docker-settings");
  const [host, file] = await Promise.all([hosts.boot("new", "trixie", enginePackages), currentPackage()]);
  await host.ok(`mkdir -p /srv/disk/lost+found /var/lib/docker; mount --bind /srv/disk /var/lib/docker`);
  await installWithDpkg(host, file);
  await importToolbox(host);
  await host.ok("docker run -d --name web --restart always -p 8080:80 --init toolbox httpd -f");

  await t.test("the data is on the partition", async () => {
    assert.equal(await host.ok(dataRoot), "/var/lib/docker");
    await host.ok("docker volume create data; test -d /srv/disk/volumes/data/_data; test ! -e /var/lib/weft/volumes");
    await assertSilent(host, await host.ok("weft restart"));
  });

  await t.test("monitors find dockerd by its pid file and its name, and its log is in Docker's unit", async () => {
    const pid = await host.ok("systemctl show -P MainPID docker");
    const searches = ["cat /var/run/docker.pid", "cat /run/weft/weftd.pid", "pgrep -x dockerd", "pidof dockerd"];
    for (const search of [...searches, "pgrep -f '^/usr/bin/dockerd'"])
      assert.equal(await host.ok(search), pid, search);
    assert.match(await host.ok("journalctl -u docker"), /"msg":"ready"/);
    assert.equal(await host.ok("dockerd --validate"), "configuration OK");
    assert.match((await host.run("dockerd")).stderr, /weftd is already running/);
  });

  await t.test("nsenter finds a container's namespace where Docker has it, also from a container", async () => {
    const namespace = `/var/run/docker/netns/${await host.ok("docker inspect -f '{{.NetworkSettings.SandboxID}}' web | cut -c-12")}`;
    const address = await host.ok("docker inspect -f '{{.NetworkSettings.IPAddress}}' web");
    const show = `nsenter --net=${namespace} ip -4 address show eth0`;
    const inContainer = "docker run --rm --privileged -v /var/run/docker/netns:/var/run/docker/netns toolbox";
    for (const script of [show, `${inContainer} ${show.replace("--net=", "-n")}`]) {
      assert.ok((await host.ok(script)).includes(`inet ${address}/`), script);
    }
  });

  await t.test("weft restart applies ip and icc beside a running container, and names what must wait", async () => {
    const isPublishedAt = async (address: string) => (await host.run(`: </dev/tcp/${address}/8080`)).code === 0;
    assert.equal(await reachesWeb(host), true);
    assert.equal(await isPublishedAt(host.address), true);
    host.write(daemonJson, JSON.stringify({ ip: "127.0.0.1", icc: false, mtu: 1400, "no-new-privileges": true }));
    const output = await host.ok("weft restart");
    assert.equal(await reachesWeb(host), false);
    assert.equal(await host.ok(publishAnother), "80/tcp -> 127.0.0.1:8081");
    assert.deepEqual([await isPublishedAt(host.address), await isPublishedAt("127.0.0.1")], [false, true]);
    await assertSaid(host, output, /--mtu has no effect yet/);
    await assertSaid(host, output, /--no-new-privileges has no effect on what containers got .*: recreate web/);
    assert.match(await host.ok("systemctl status docker"), /Status: .*--mtu has no effect yet/);

    await host.ok("systemctl restart docker");
    await host.until("docker port web", "80/tcp -> 127.0.0.1:8080");
    assert.match((await host.run("docker info")).output, /--no-new-privileges has no effect .*: recreate web/);

    await host.ok("docker rm -f web; docker run -d --name web --restart always -p 8080:80 --init toolbox httpd -f");
    await host.ok("weft restart");
    assert.match(await host.ok("docker exec web grep NoNewPrivs /proc/1/status"), /1$/);
    assert.equal(await host.ok("docker inspect -f '{{json .HostConfig.SecurityOpt}}' web"), "null");
    await assertSilent(host, await host.ok("systemctl status docker | grep Status: || true"));
  });

  await t.test("a reload names the keys that need a restart, and a broken file", async () => {
    host.write(daemonJson, JSON.stringify({ icc: true }));
    await host.ok("systemctl reload docker");
    await host.until("systemctl show -P StatusText docker", /the change of "icc" has no effect until weftd restarts/);
    await assertSaid(host, await host.ok("systemctl status docker"), /the change of "icc"/);
    host.write(daemonJson, "{");
    await host.ok("systemctl reload docker");
    await host.until("docker info 2>&1", /the last reload has no effect.*invalid JSON/);
  });

  await t.test("every command gives the reason why weftd cannot start", async () => {
    const failures = [
      { json: { "userns-remap": "default" }, reason: /cannot start: --userns-remap is not supported/ },
      { json: { hosts: ["tcp://127.0.0.1:2376"], tlsverify: true }, reason: /cannot start: invalid TLS configuration/ },
    ];
    for (const { json, reason } of failures) {
      host.write(daemonJson, JSON.stringify(json));
      for (const command of ["weft restart", "weft up", "weft doctor", "docker ps"]) {
        const { code, output } = await host.run(command);
        assert.match(output, reason, command);
        assert.equal(code, 1, command);
      }
      host.write(daemonJson, "{}");
      await host.ok("weft up");
    }

    host.write(dropIn, "[Service]\nExecStartPre=/bin/sh -c 'echo no rules >&2; exit 1'\n");
    await host.run("systemctl daemon-reload; systemctl restart docker");
    assert.match((await host.run("weft doctor")).stdout, /weftd cannot start: no rules .*\[WEFT361\]/);
    await host.ok(`rm ${dropIn}; systemctl daemon-reload; weft up`);
  });

  await t.test("/etc/default/docker is read as a shell reads it, or the error has its line", async () => {
    const lines = [
      'export DOCKER_OPTS="--ip=127.0.0.1" # not for the world',
      'DOCKER_OPTS="$DOCKER_OPTS \\',
      `  --label a=b" # it's for the monitor`,
      "export https_proxy=http://127.0.0.1:3128",
    ];
    host.write("/etc/default/docker", `${lines.join("\r\n")}\r\n`);
    await assertSilent(host, await host.ok("weft restart"));
    assert.equal(await host.ok(publishAnother), "80/tcp -> 127.0.0.1:8081");
    assert.equal(await host.ok(`docker info -f '{{.Labels}}'; ${proxy}`), "[a=b]\nhttp://127.0.0.1:3128");

    host.write("/etc/default/docker", 'DOCKER_OPTS=--label=a=c --label=b=d\nexport "TZ=UTC"\nulimit -n 4096\n');
    await assertSaid(host, await host.ok("weft restart"), /\/etc\/default\/docker, line 1: /);
    assert.equal(await host.ok("docker info -f '{{.Labels}}'"), "[a=c b=d]");

    for (const wrong of ['DOCKER_OPTS="--ip=$(hostname -i)"', "export DOCKER_OPTS=--nope"]) {
      host.write("/etc/default/docker", `# Flags\n${wrong}\n`);
      assert.match((await host.run("weft restart")).output, /\/etc\/default\/docker, line 2: /);
      await host.ok("rm /etc/default/docker; weft up");
    }
  });

  await t.test("DOCKER_OPTS and drop-ins apply together with Weft's own flags", async () => {
    const labels = "docker info -f '{{.Labels}}'";
    host.write("/etc/default/weft", `WEFTD_OPTS="--label 'own=a b'"\n`);
    host.write("/etc/default/docker", 'DOCKER_OPTS="--label opts=yes"\n');
    await host.ok("weft restart");
    assert.equal(await host.ok(labels), "[opts=yes own=a b]");
    for (const program of ["/usr/bin/dockerd", "/usr/sbin/dockerd", "dockerd", "/opt/docker/dockerd-ce"]) {
      await runDockerd(host, `${program} -H fd:// --label by=${program}`);
      await assertSilent(host, await host.ok("weft restart"));
      assert.equal(await host.ok(labels), `[by=${program} own=a b]`);
    }
  });

  await t.test("a script named dockerd adds its flags, and the host's containerd is named", async () => {
    host.write("/opt/wrapped/dockerd", '#!/bin/sh\nexec /opt/wrapped/dockerd.real --label by=script "$@"\n');
    await host.ok("chmod +x /opt/wrapped/dockerd; cp /bin/false /opt/wrapped/dockerd.real");
    await runDockerd(host, "/opt/wrapped/dockerd -H fd:// --containerd=/run/containerd/containerd.sock");
    await assertSaid(host, await host.ok("weft restart"), /--containerd=\S+ has no effect/);
    assert.equal(await host.ok("docker info -f '{{.Labels}}'"), "[by=script own=a b]");
    await runDockerd(host, "/usr/bin/dockerd -H fd://");
  });

  await t.test("a copy of Docker's unit in /etc is named, and the advice applies its flag", async () => {
    const copy = "/etc/systemd/system/docker.service";
    await host.run(`cp /lib/systemd/system/docker.service ${copy}; systemctl daemon-reload; systemctl restart docker`);
    const words = /system\/docker.service has no effect: it is not weftd's unit/;
    assert.match((await host.run("docker info")).output, words);
    await assertSaid(host, await host.ok("weft restart"), words);

    await host.ok(`rm ${copy}`);
    await runDockerd(host, "/usr/bin/dockerd -H fd:// --label from=copy");
    await assertSilent(host, await host.ok("weft restart"));
    assert.equal(await host.ok("docker info -f '{{.Labels}}'"), "[from=copy own=a b]");
  });

  await t.test("a flag in the unit that the alias hides is named", async () => {
    const edit = "sed -i 's|-H fd://|& --icc=false|' /lib/systemd/system/docker.service";
    await assertSaid(host, await host.ok(`${edit}; weft restart`), /--icc in \S+docker.service has no effect/);
    await host.ok("rm /lib/systemd/system/docker.service");
  });

  await t.test("data-root and exec-root wait until the containers have stopped", async () => {
    host.write(daemonJson, JSON.stringify({ "data-root": "/srv/other", "exec-root": "/run/other" }));
    await assertSaid(host, await host.ok("weft restart"), /--data-root has no effect yet/);
    assert.equal(await host.ok("docker ps --format '{{.Names}}'"), "web");
    await assertSilent(host, await host.ok("weft down --all; cp -a /srv/disk /srv/other; weft up"));
    assert.equal(await host.ok(dataRoot), "/srv/other");
    await host.until("docker ps --format '{{.Names}}'", "web");
  });

  await t.test("a drop-in that gives weftd a mount namespace is named", async () => {
    const restartAll = "systemctl daemon-reload; weft down --all; weft up";
    host.write(dropIn, "[Service]\nProtectHome=read-only\n");
    await assertSaid(host, await host.ok(restartAll), /its own mount namespace/);
    assert.doesNotMatch(await host.ok(`rm ${dropIn}; ${restartAll}`), /mount namespace/);
  });

  await t.test("a purge leaves nothing of the launchers, and no container", async () => {
    await purgeWithData(host);
    await host.ok("rm -rf /srv/disk/* /srv/other /run/other; rm /etc/default/docker");
    const launchers =
      "ls /usr/*bin/dockerd* /opt/docker/* /lib/systemd/system/docker.* 2>/dev/null; pgrep -a httpd; true";
    assert.equal(await host.ok(`${listRemains}; ${launchers}`), "");
    await host.ok("cmp /bin/false /opt/wrapped/dockerd.real");
  });
});

test("an upgrade from 0.7.0 applies what closes something, and holds back the rest", async (t) => {
  await using hosts = await BootedHosts.open("docker-settings-upgrade");
  const [released, current] = [await releasedPackage("df743289"), await currentPackage()];
  const host = await hosts.boot("old", "trixie", enginePackages);
  await host.ok("mkdir /var/lib/docker; mount -t tmpfs tmpfs /var/lib/docker");
  const closing = "--ip=127.0.0.1 --icc=false --no-new-privileges";
  const opening = "-H tcp://127.0.0.1:2375 --tls=false";
  const failing = "--userns-remap=default --from-a-later-docker --debug";
  await runDockerd(host, `/usr/bin/dockerd -H fd:// ${closing} ${opening} --data-root /srv/docker ${failing}`);
  host.write(daemonJson, JSON.stringify({ debug: true }));
  host.write("/etc/default/docker", "HTTPS_PROXY=http://127.0.0.1:3128\n");
  await installWithDpkg(host, released);
  await importToolbox(host);
  await host.ok("docker run -d --name web --init toolbox httpd -f");
  const web = "docker inspect -f '{{.State.Pid}}' web";
  const pid = await host.ok(web);
  assert.equal(await reachesWeb(host), true);

  await t.test("no data moves, no listener opens, and weftd starts", async () => {
    host.write(daemonJson, JSON.stringify({ debug: true, "exec-root": "/run/docker" }));
    const output = await installWithDpkg(host, current);
    assert.equal(await host.ok(`${web}; ${dataRoot}; ${listeners}`), `${pid}\n/var/lib/weft\n0`);
    const held = [
      /--host=tcp:\S+/,
      /--data-root=\S+/,
      /--userns-remap=\S+/,
      /--from-a-later-docker/,
      /"exec-root": \S+/,
      /HTTPS_PROXY in \S+/,
    ];
    assert.equal(await host.ok(proxy), "");
    await assertSaid(host, output, new RegExp(held.map(({ source }) => `${source} has no effect`).join(".*"), "s"));
    await assertSaid(host, output, /the disk at \/var\/lib\/docker has no effect/);
  });

  await t.test("what closes something applies at once", async () => {
    assert.equal(await reachesWeb(host), false);
    assert.equal(await host.ok(publishAnother), "80/tcp -> 127.0.0.1:8081");
    assert.match(await host.ok("docker run --rm toolbox grep NoNewPrivs /proc/self/status"), /1$/);
    assert.match((await host.run("weft doctor")).stdout, /--no-new-privileges has no effect on .* recreate web/);
  });

  await t.test("the operator confirms the listener and the proxy", async () => {
    host.write(daemonJson, "{}");
    await runDockerd(host, `/usr/bin/dockerd -H fd:// ${closing} ${opening}`);
    assert.equal(await host.ok(`weft restart >/dev/null; ${listeners}`), "0");
    assert.equal(await host.ok(`weft restart --confirm-settings >/dev/null; ${listeners}`), "1");
    assert.equal(await host.ok(proxy), "http://127.0.0.1:3128");
  });

  await t.test("the manual's steps bring the data to the partition", async () => {
    await host.ok("weft down --all; cp -a /var/lib/weft/. /var/lib/docker/; weft up");
    assert.equal(await host.ok(dataRoot), "/var/lib/docker");
    await host.ok("docker start web; docker rm -f web");
    await assertSilent(host, "");
  });
});

test("an upgrade from 0.7.0 keeps what the operator has added to the unit", async (t) => {
  await using hosts = await BootedHosts.open("docker-settings-unit");
  const [released, current] = [await releasedPackage("df743289"), await currentPackage()];
  const host = await hosts.boot("old", "trixie", enginePackages);
  const startOverWithReleased = async () => {
    await purgeWithData(host);
    await installWithDpkg(host, released);
  };
  const limitsDropIn = "/etc/systemd/system/docker.service.d/limits.conf";
  const limits = `docker run --rm toolbox sh -c 'echo $(ulimit -l) $(ulimit -n) $(cut -d" " -f19 /proc/self/stat)'`;
  const restartAll = "systemctl daemon-reload; weft down --all; weft up";
  host.write(limitsDropIn, "[Service]\nLimitMEMLOCK=48K\nLimitNOFILE=3000\nNice=3\n");
  await installWithDpkg(host, released);
  await importToolbox(host);
  const before = await host.ok(limits);
  assert.equal(before, "48 3000 3");

  await t.test("containers keep its limits, also when containerd starts again", async () => {
    await assertSilent(host, await installWithDpkg(host, current));
    await host.reboot();
    assert.equal(await host.ok(limits), before);
  });

  await t.test("the limits of containerd.service apply once the drop-in is gone", async () => {
    host.write("/etc/systemd/system/containerd.service.d/limits.conf", "[Service]\nLimitLOCKS=9\nLimitMEMLOCK=32K\n");
    const output = await host.ok("systemctl daemon-reload; weft restart");
    await assertSaid(host, output, /LimitLOCKS in \S+ has no effect: .* remove LimitMEMLOCK from/);
    await assertSilent(host, await host.ok(`rm ${limitsDropIn}; ${restartAll}`));
    assert.match(await host.ok(limits), /^32 \d+ 0$/);
  });

  await t.test("the upgrade refuses a broken drop-in, and holds a new listener", async () => {
    await startOverWithReleased();
    host.write(dropIn, "[Service]\nExecStart=/usr/bin/dockerd\n");
    const refused = await host.run(`systemctl daemon-reload; dpkg -i ${host.copyIn(current)}`);
    assert.match(refused.output, /cannot upgrade: .* two commands/);
    assert.equal(await host.ok("weft restart >/dev/null; dpkg -s weft | grep ^Status"), "Status: install ok installed");

    await runDockerd(host, "/usr/bin/dockerd -H fd:// -H tcp://127.0.0.1:2375 --tls=false");
    // As with rpm, the generator of the earlier release is still there while the new one is configured.
    const generator = "/usr/lib/systemd/system-generators/weft-generator";
    const output = await host.ok(`cp ${generator} .; dpkg --unpack ${host.copyIn(current)}
      install -D weft-generator ${generator}; dpkg --configure weft 2>&1; rm ${generator}`);
    assert.match(output, /--host=tcp:\S+ has no effect/);
    assert.equal(await host.ok(`systemctl daemon-reload; weft restart >/dev/null; ${listeners}`), "0");
  });

  await t.test("the operator's own command for weftd still wins over one that runs dockerd", async () => {
    await startOverWithReleased();
    const copy = "sed 's|--data-root /var/lib/weft|--data-root /srv/weft|' /usr/lib/systemd/system/weftd.service";
    await host.ok(`weft down --all; ${copy} >/etc/systemd/system/weftd.service; systemctl daemon-reload; weft up`);
    await host.ok("docker volume create kept");
    assert.match(await installWithDpkg(host, current), /your own command for weftd wins/);
    assert.equal(await host.ok(`${dataRoot}; docker volume ls -q`), "/srv/weft\nkept");
  });
});
