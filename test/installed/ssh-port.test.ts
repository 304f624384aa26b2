// A service publishes the port of a real sshd, which systemd starts as a service or by its socket.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BootedHosts } from "../support/booted-host.ts";
import { serverPackages } from "./ssh-hosts.ts";
import { currentPackage, importToolbox, installWithDpkg } from "./weft-package.ts";

const docker = "docker --context weft";
/** Not 22, which weftd takes for ssh's without reading its settings. */
const port = 2200;
/** Holds sshd back until a file exists, without holding up the boot. */
const lateStart = `[Service]
Type=simple
ExecStart=
ExecStart=sh -c 'until [ -e /run/ssh-may-start ]; do sleep 0.2; done; exec /usr/sbin/sshd -D'
`;

test("the only port of ssh is not taken while ssh is stopped, also after a reboot", async (t) => {
  await using hosts = await BootedHosts.open("ssh-port");
  const host = await hosts.boot("one", "trixie", serverPackages.trixie);
  await installWithDpkg(host, await currentPackage());
  await importToolbox(host, docker);
  await host.ok(`${docker} swarm init --advertise-addr ${host.address}`);

  const publish = (name: string) =>
    host.ok(`${docker} service create -d --no-resolve-image --name ${name} -p ${port}:80 toolbox \\
      sh -c 'while :; do echo service | nc -l -p 80; done'`);
  const greeting = `timeout -k 1 5 head -n 1 </dev/tcp/${host.address}/${port}`;
  const setSocket = (to: number) =>
    host.write("/etc/systemd/system/ssh.socket.d/port.conf", `[Socket]\nListenStream=\nListenStream=${to}\n`);

  await t.test("ssh.service", async () => {
    host.write("/etc/ssh/sshd_config.d/port.conf", `Port ${port}\n`);
    await host.ok("systemctl enable ssh.service; systemctl stop ssh.service");
    await publish("first");
    await host.until("weft firewall", /kept for ssh/);
    await host.ok("systemctl start ssh.service");
    assert.match(await host.ok(greeting), /^SSH-/);
  });

  await t.test("ssh.service, which starts after weftd", async () => {
    host.write("/etc/systemd/system/ssh.service.d/late.conf", lateStart);
    await host.reboot();
    await host.until("weft firewall", /kept for ssh/);
    await host.ok("touch /run/ssh-may-start");
    await host.until(greeting, /^SSH-/);

    await host.ok(`${docker} service rm first
      systemctl disable --now ssh.service
      rm /etc/ssh/sshd_config.d/port.conf /etc/systemd/system/ssh.service.d/late.conf`);
  });

  await t.test("ssh.socket, which starts after weftd", async () => {
    setSocket(port);
    await host.ok("systemctl daemon-reload; systemctl enable --now ssh.socket");
    await publish("second");
    await host.until("weft firewall", /in use by ssh/);

    await host.ok("systemctl disable ssh.socket");
    await host.reboot();
    await host.until("weft firewall", /kept for ssh/);
    await host.ok("systemctl enable --now ssh.socket");
    assert.match(await host.ok(greeting), /^SSH-/);
    await host.until("weft firewall", /in use by ssh/);
  });

  await t.test("once ssh has moved, the service gets the port", async () => {
    setSocket(2222);
    await host.ok("systemctl daemon-reload; systemctl stop ssh.service; systemctl restart ssh.socket");
    await host.until(greeting, "service");
  });
});
