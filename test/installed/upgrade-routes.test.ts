// Upgrades a manager whose Traefik routers name two entry points that its proxies do not know.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BootedHosts, enginePackages } from "../support/booted-host.ts";
import { currentPackage, importToolbox, install, installWithDpkg, releasedPackage } from "./weft-package.ts";

const old = "docker --context weft";

test("an upgrade lists the routes that stop, with the command that brings them back", async () => {
  await using hosts = await BootedHosts.open("routes");
  const [released, current] = [await releasedPackage(), await currentPackage()];
  const host = await hosts.boot("one", "trixie", enginePackages);
  await host.apt("install --no-install-recommends haproxy curl");
  await host.ok("systemctl disable --now haproxy");
  await installWithDpkg(host, released);
  await importToolbox(host, old);
  await host.ok(`${old} swarm init --advertise-addr ${host.address}; weft http enable --traefik-labels`);
  await host.ok(`${old} network create -d overlay web`);
  for (const name of ["public", "office"]) {
    const labels = [
      "traefik.enable=true",
      `traefik.http.routers.${name}.rule=Host(\`${name}.example\`)`,
      `traefik.http.routers.${name}.entrypoints=${name}`,
      `traefik.http.services.${name}.loadbalancer.server.port=80`,
    ];
    const options = `--no-resolve-image --name ${name} --network web --init ${labels.map((one) => `-l '${one}'`).join(" ")}`;
    await host.ok(`${old} service create -q ${options} toolbox httpd -f -h /etc`);
  }
  const request = `curl -s -m 5 -o /dev/null -w '%{http_code}' -H 'Host: public.example' http://${host.address}/passwd`;
  // The proxy runs. The build that the tests upgrade from does not serve these routes either; earlier ones did.
  await host.until(request, "503");

  const output = await install(host, current);
  assert.match(output, /public\.example.*weft http enable --entrypoint public=PORT/);
  assert.match(output, /office\.example.*weft http enable --entrypoint office=PORT/);
  await host.ok("weft http enable --entrypoint public=80");
  await host.until(request, "200");
});

test("an upgrade replaces a proxy of release 0.2.0 by one that needs no Perl", async () => {
  await using hosts = await BootedHosts.open("proxy");
  const [released, current] = [await releasedPackage("23c88544"), await currentPackage()];
  const host = await hosts.boot("one", "trixie", enginePackages);
  await host.apt("install --no-install-recommends haproxy curl");
  await host.ok("systemctl disable --now haproxy");
  await installWithDpkg(host, released);
  await importToolbox(host);
  await host.ok(`docker swarm init --advertise-addr ${host.address}; weft http enable`);
  await host.ok("docker network create -d overlay web");
  const labels = "-l com.docker.lb.hosts=one.example -l com.docker.lb.port=80";
  await host.ok(
    `docker service create -q --no-resolve-image --name site --network web --init ${labels} toolbox httpd -f -h /etc`,
  );
  const serves = (name: string) =>
    host.until(`curl -s -m 5 -o /dev/null -w '%{http_code}' -H 'Host: ${name}' http://${host.address}/passwd`, "200");
  const proxy = () => host.ok("docker ps -q --filter name=weft-http");
  const crash = async () => {
    const supervisor = await host.ok(`docker inspect -f '{{.State.Pid}}' ${(await proxy()).trim()}`);
    await host.ok(`kill -9 $(pgrep -x haproxy -P ${supervisor.trim()})`);
  };
  await serves("one.example");
  const before = await proxy();

  await host.ok("docker node update --availability pause one");
  await installWithDpkg(host, current);
  await host.until("weft doctor || true", /WEFT646/);
  assert.equal(await proxy(), before);
  const [advice] = /docker node update .*/.exec(await host.ok("weft doctor || true")) ?? assert.fail("no advice");
  await host.ok(advice);
  await host.ok("docker service update -q --label-add com.docker.lb.hosts=two.example site");
  await serves("two.example");
  await host.until(`docker ps -q --filter id=${before.trim()} | wc -l`, "0");
  assert.doesNotMatch(await host.ok("weft doctor || true"), /WEFT646/);

  await host.ok("rm /usr/bin/perl*; docker service update -q --force weft-http");
  await serves("two.example");
  const after = await proxy();
  assert.notEqual(after, before);
  await crash();
  await serves("two.example");
  assert.equal(await proxy(), after);
});

test("an upgrade lists the routes that Traefik's settings would open or close, and leaves them", async () => {
  await using hosts = await BootedHosts.open("traefik");
  const [released, current] = [await releasedPackage("23c88544"), await currentPackage()];
  const host = await hosts.boot("one", "trixie", enginePackages);
  await host.apt("install --no-install-recommends haproxy curl");
  await host.ok("systemctl disable --now haproxy");
  await installWithDpkg(host, released);
  await importToolbox(host);
  await host.ok(`docker swarm init --advertise-addr ${host.address}; weft http enable --traefik-labels`);
  await host.ok(`docker network create -d overlay web; docker network create -d overlay data`);
  const create = `docker service create -q --no-resolve-image --network web`;
  const flags = "'--providers.swarm.constraints=Label(`zone`, `public`)' --entrypoints.web.address=:80";
  await host.ok(`${create} -d --name traefik --replicas 0 -p 8080:80 traefik ${flags}`);
  for (const [zone, more] of [
    ["inner", ""],
    ["public", "--network data"],
  ]) {
    const labels = `-l zone=${zone} -l 'traefik.http.routers.${zone}.rule=Host(\`${zone}.example\`)' -l weft.port.http=80`;
    await host.ok(`${create} --name ${zone} ${more} --init ${labels} toolbox httpd -f -h /etc`);
  }
  await host.ok("weft http enable --entrypoint web=80");
  const status = (name: string) =>
    `curl -s -m 5 -o /dev/null -w '%{http_code}' -H 'Host: ${name}.example' http://${host.address}/passwd`;
  const both = `${status("inner")}; ${status("public")}`;
  await host.until(both, "200503");

  await installWithDpkg(host, current);
  assert.match(await host.ok("weft http status || true"), /public\.example.*select one with traefik\.swarm\.network/);
  await host.until(both, "200503");
  await host.ok("weft http enable --traefik-labels");
  await host.until(both, "503200");
});
