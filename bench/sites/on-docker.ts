// The sites on Docker 28. As is usual with Traefik, they share one network with it, besides having their own.
import { mkdir, writeFile } from "node:fs/promises";
import { type Lab, type LabHost, labHost, powerOn } from "../../src/clients/lab/mod.ts";
import { openSwitch } from "../../src/clients/lab/switch.ts";
import { cgroupParentOf } from "../../src/lib/base/cgroup.ts";
import { cacheDirectory } from "../../src/lib/base/installation.ts";
import { chat, chatCommand, visit } from "../../test/sites/scenario.ts";
import { certificateOf, createSite, shareImage, tenAtOnce } from "../../test/sites/sites.ts";
import { hostNameOf, Visitors } from "../../test/sites/visitors.ts";
import { aside } from "../../test/support/dockerd.ts";
import { type TestLab, withLab } from "../../test/support/lab.ts";
import { joinHosts } from "../engines.ts";
import { timed } from "../measure.ts";
import { traefik } from "../shop/sites.ts";
import { measureReboot, type Run, seconds, type Times } from "./swarm.ts";

export async function onDocker({ sites, managers, kernel, print }: Run): Promise<Times> {
  let createMs = Number.NaN;
  let rebootMs = Number.NaN;
  const prepare = async (lab: Lab) => {
    await openSwitch(lab, print, new AbortController().signal);
    for (let number = 1; number <= managers; number++) await bootDockerd(lab, labHost(lab, number));
  };
  const measure = async (lab: TestLab) => {
    await joinHosts(lab, "manager");
    const image = await shareImage(lab);
    await startTraefik(lab, [...sites, chat], image);
    const visitors = new Visitors(lab, kernel);
    const [visited = "", ...others] = sites;
    await createSites(lab, [visited], { image });
    await createSites(lab, [chat], { image, command: chatCommand });
    {
      await using _visit = await visit(lab, { visitors, site: visited });
      createMs = await timed(() => createSites(lab, others, { image }).then(() => visitors.until(others)));
    }
    print(`deployed in ${seconds(createMs)}; ${visitors.failures.length} of ${visitors.count} visits have failed`);

    const untilServed = () => visitors.until(sites);
    rebootMs = await measureReboot(lab, { boot: (host) => bootDockerd(lab.lab, host), untilServed });
    print(`after a reboot, all sites answer in ${seconds(rebootMs)}`);
  };
  await withLab("dbsites", managers, measure, { prepare });
  return { createMs, rebootMs };
}

/** dockerd takes weftd's place, flags and cgroup, so that the lab cuts the power of both in the same way. */
function bootDockerd(lab: Lab, host: LabHost): Promise<void> {
  const tools = `${cacheDirectory}/tools/docker-28/usr`;
  return powerOn(lab, host, {
    through: [...aside, "sh", "-c", 'exec dockerd "$@"'],
    arguments: [
      `--cgroup-parent=${cgroupParentOf(host.execRoot)}`,
      "--exec-opt=native.cgroupdriver=cgroupfs",
      "--dns=127.0.0.1",
    ],
    environment: { PATH: `${tools}/sbin:${tools}/bin:${process.env["PATH"]}` },
  });
}

/** dockerd's virtual IPs and routing mesh need IPVS, which this kernel may lack. So no service uses them. */
async function startTraefik(lab: TestLab, sites: readonly string[], image: string): Promise<void> {
  const directory = `${lab.lab.dataDirectory}/traefik`;
  await mkdir(directory);
  const certificates = sites.map((site) => certificateOf(site, 1)).map((pem) => ({ certFile: pem, keyFile: pem }));
  await writeFile(`${directory}/tls.yaml`, JSON.stringify({ tls: { certificates } }));
  await lab.ok(1, "network", "create", "--driver=overlay", "--subnet=10.200.0.0/20", "proxy");
  for (const { hostname, socket } of lab.hosts) {
    const mounts = { "/traefik": traefik, "/config": directory, "/var/run/docker.sock": socket };
    await lab.ok(
      1,
      ...["service", "create", "--detach", "--no-resolve-image", `--name=traefik-${hostname}`, "--mode=global"],
      ...[`--constraint=node.hostname==${hostname}`, "--network=proxy", "--endpoint-mode=dnsrr"],
      "--publish=mode=host,published=443,target=443",
      ...Object.entries(mounts).map(([target, source]) => `--mount=type=bind,source=${source},target=${target},ro`),
      ...[image, "/traefik", "--entrypoints.websecure.address=:443", "--global.checknewversion=false"],
      ...["--providers.swarm.exposedbydefault=false", "--providers.swarm.network=proxy"],
      "--providers.file.filename=/config/tls.yaml",
    );
  }
}

async function createSites(
  lab: TestLab,
  sites: readonly string[],
  options: { readonly image: string; readonly command?: readonly string[] },
): Promise<void> {
  await tenAtOnce(sites, async (site) => {
    const labels = {
      "traefik.enable": "true",
      [`traefik.http.routers.${site}.rule`]: `Host(\`${hostNameOf(site)}\`)`,
      [`traefik.http.routers.${site}.tls`]: "true",
      [`traefik.http.services.${site}.loadbalancer.server.port`]: "80",
    };
    await createSite(lab, site, { ...options, labels, sharedNetworks: ["proxy"], endpointMode: "dnsrr" });
  });
}
