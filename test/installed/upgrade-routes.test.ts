// Upgrades a manager whose Traefik routers name two entry points that its proxies do not know.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BootedHosts } from "../support/booted-host.ts";
import { currentPackage, importToolbox, install, releasedPackage } from "./weft-package.ts";

const old = "docker --context weft";

test("an upgrade lists the routes that stop, with the command that brings them back", async () => {
  await using hosts = await BootedHosts.open("routes");
  const [released, current] = [await releasedPackage(), await currentPackage()];
  const host = await hosts.boot("one", "trixie");
  await host.apt("install --no-install-recommends haproxy curl");
  await host.ok("systemctl disable --now haproxy");
  await install(host, released, "--no-install-recommends");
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
