// `weft setup` with sudo, firewalls, public addresses, mistakes and an interruption.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { BootedHosts } from "../support/booted-host.ts";
import { bootLaptop, bootServer, bootServerWithEngine, installClient, listNodes } from "./ssh-hosts.ts";

test("weft setup on hosts with public addresses", async (t) => {
  await using group = await BootedHosts.open("public");
  // This machine's kernel may lack WireGuard.
  const packages = "sudo wireguard-go";
  const [a, b, c] = [
    await bootServer(group, { name: "a", suite: "bookworm", packages }),
    await bootServerWithEngine(group, { name: "b", suite: "bookworm", packages: `${packages} ufw` }),
    await bootServerWithEngine(group, { name: "c", suite: "trixie", packages: `${packages} firewalld` }),
  ];
  const hosts = { a, b, c };
  const laptop = await bootLaptop(group, [a, b, c]);
  await installClient(laptop);
  for (const [at, host] of [a, b, c].entries()) {
    await host.ok(`ip address add 203.0.113.${at + 1}/24 dev eth0
      useradd -m -p '*' me; mv .ssh /home/me; chown -R me /home/me`);
  }
  await b.ok("ufw allow 22/tcp; ufw --force enable");
  const two = "weft setup me@a me@b --yes";
  const fails = async (script: string, message: RegExp) => {
    const { code, output } = await laptop.run(script);
    assert.match(output, message);
    assert.equal(code, 1);
    return output;
  };
  const followAdvice = async (output: string) => {
    for (const [name, host] of Object.entries(hosts)) {
      await host.ok(new RegExp(`^  ${name} .* Run there:\n((?:    .*\n)+)`, "m").exec(output)?.[1] ?? "");
    }
  };

  await t.test("mistakes change nothing", async () => {
    await fails(two, /^weft: a: sudo: a password is required; setup needs root to install .*terminal/m);
    for (const host of [a, b, c]) host.write("/etc/sudoers.d/me", "me ALL=NOPASSWD: ALL\n");
    await fails(`setsid -w weft setup me@a me@${b.address} --yes`, /Host key verification failed/);
    await fails("weft setup me@a me@a:22 --yes", /a:22 is the same machine as a/);
    await fails(`${two} --packages /opt`, /cannot read the packages/);
    await fails(`cp dist/install.sh dist/SHA256SUMS /opt; ${two} --packages /opt`, /a needs weft_.*not in \/opt/);
    await b.ok("cp /home/me/.bashrc .; echo echo Welcome >/home/me/.bashrc; usermod -s /bin/bash me");
    await fails(two, /b: the shell prints "Welcome"/);
    await b.ok("cp .bashrc /home/me");
    await fails(
      `docker context create old --docker host=ssh://me@a; ${two} --context old`,
      /first host is in no swarm/,
    );
    await b.ok("ln -s /bin/true /usr/sbin/dockerd");
    await fails(two, /b has Docker.*weft take-over/);
    await b.ok("rm /usr/sbin/dockerd");
    await fails("weft setup me@a me@b </dev/null", /install weft_.*nothing was changed/s);
    assert.match(
      await laptop.ok(`${two} --dry-run`),
      /create the swarm at 203\.0\.113\.1 \(eth0\).*\n.*enable WireGuard/,
    );
    for (const host of [a, b]) assert.ok(!existsSync(host.path("/etc/docker")));
  });

  await t.test("a run that is killed during an installation is continued, up to a closed port", async () => {
    a.write("/etc/docker/daemon.json", '{ "labels": ["zone=1"] }');
    await a.ok("chmod 600 /etc/docker/daemon.json");
    await laptop.ok(`systemd-run --unit setup --same-dir --setenv HOME ${two}`);
    await a.until("cat /var/log/dpkg.log", / install containerd:/);
    await laptop.ok("systemctl kill --signal KILL setup");
    const output = await fails(two, /b \(203\.0\.113\.2\) is not reachable on 7946\/udp from a\./);
    assert.doesNotMatch(output, /^a +install/m);
    const state = "docker info -f '{{.Swarm.LocalNodeState}} {{.Labels}}'; stat -c %a /etc/docker/daemon.json";
    assert.equal(await a.ok(state), "inactive [zone=1]\n600");
    await followAdvice(output);
  });

  await t.test("after the printed rules, the swarm forms with tunnels, and the user's context works", async () => {
    await laptop.ok(two);
    assert.equal(await laptop.ok(listNodes), "a Ready Reachable\nb Ready");
    await laptop.until("weft underlay status", /^a +b +direct /m);
  });

  await t.test("a third host makes three managers, unless it is in another swarm", async () => {
    const three = `${two} me@c`;
    await followAdvice(await fails(three, /b .* on 2377\/tcp from a, c\..*c .* on 2377\/tcp, 7946\/udp from a, b\./s));
    await c.ok("docker swarm init --advertise-addr 203.0.113.3");
    await fails(three, /c manages a swarm that a does not/);
    await c.ok("docker swarm leave --force");
    assert.doesNotMatch(await laptop.ok(`${three} 2>&1`), /SWMTKN/);
    assert.equal(await laptop.ok(listNodes), "a Ready Reachable\nb Ready Reachable\nc Ready Reachable");
  });

  await t.test("sudo has logged the command lines, and none has a token", async () => {
    for (const host of [a, b, c]) {
      const log = await host.ok("journalctl --all -o cat -t sudo");
      assert.match(log, /COMMAND=.*install\.sh/);
      assert.doesNotMatch(log, /SWMTKN/);
    }
  });
});
