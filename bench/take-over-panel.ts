// How long a panel's sites are down in `weft take-over`, on a booted Debian 13 with its own Docker:
// node bench/take-over-panel.ts [RUNS]. The package of this checkout and those of earlier releases take turns, each on a new host.
// One site's proxy is a service with a host port, as CapRover has it. The other's is a container on an overlay, as with Dokploy.
import { spawn } from "node:child_process";
import { uptime } from "node:os";
import { createInterface } from "node:readline";
import * as z from "zod";
import { currentPackage, importToolbox, install, releasedPackage, releases } from "../test/installed/weft-package.ts";
import { type BootedHost, BootedHosts } from "../test/support/booted-host.ts";
import { eventually } from "../test/support/lab.ts";
import { earlierCommits, home } from "./engines.ts";
import { quantile } from "./figures.ts";

const runs = Number(process.argv[2] ?? "3");
const ports = [80, 81];

/** It ends on SIGTERM, as nginx and Traefik do. */
const server = (root: string) => `toolbox httpd -f -h ${root}`;
const proxyPage = "#!/bin/sh\ncurl -sif -m 1 --http1.0 http://app/ || printf 'HTTP/1.0 502 Bad Gateway\\r\\n\\r\\n'\n";

async function startPanel(host: BootedHost): Promise<void> {
  await importToolbox(host);
  host.write("/srv/proxy/cgi-bin/index.cgi", proxyPage);
  host.write("/srv/app/index.html", "app\n");
  const files = "--init --mount type=bind,src=/srv,dst=/srv --network panel";
  // dockerd's virtual IPs need IPVS, which not every kernel has.
  const service = `docker service create -qd --no-resolve-image --endpoint-mode dnsrr ${files}`;
  await host.ok(`chmod +x /srv/proxy/cgi-bin/index.cgi
    docker swarm init --advertise-addr ${host.address}
    docker network create -d overlay --attachable panel
    ${service} --name app ${server("/srv/app")}
    for name in database cache registry panel; do ${service} --name $name --mount src=$name,dst=/data toolbox; done
    ${service} --name proxy -p mode=host,published=${ports[0]},target=80 ${server("/srv/proxy")}
    docker run -d --restart always ${files} -p ${ports[1]}:80 ${server("/srv/proxy")}`);
}

/** @returns for each site, the longest time in seconds without a response. */
async function measure(file: string): Promise<readonly number[]> {
  await using hosts = await BootedHosts.open("bench-take-over");
  const host = await hosts.boot("panel", "trixie", "docker.io docker-cli");
  await startPanel(host);
  await install(host, file, "--no-install-recommends");

  const urls = ports.map((port, at) => `${at}=http://${host.address}:${port}/`);
  const program = [process.execPath, `${home}/bench/take-over-client.ts`, ...urls];
  const client = spawn("nsenter", [`--net=/run/netns/${await host.router()}`, ...program]);
  using _client = { [Symbol.dispose]: () => void client.stdin.end() };
  const answers = ports.map((): number[] => []);
  createInterface({ input: client.stdout }).on("line", (line) => {
    const [at = 0, time = 0] = line.split(" ").map(Number);
    answers[at]?.push(time);
  });
  const untilAnswered = (since = uptime()) =>
    eventually("both sites respond", () => answers.every((times) => (times.at(-1) ?? 0) > since));

  await untilAnswered();
  console.log(await host.ok("weft take-over"));
  await untilAnswered();
  return answers.map((times) => Math.max(...times.slice(1).map((time, at) => time - (times[at] ?? time))));
}

const packages = [{ name: "this checkout", file: await currentPackage(), gaps: [] as (readonly number[])[] }];
for (const commit of z.array(z.enum(releases)).parse(earlierCommits)) {
  packages.push({ name: commit, file: await releasedPackage(commit), gaps: [] });
}
for (let run = 0; run < runs; run++) {
  for (const { file, gaps } of packages) gaps.push(await measure(file));
}

console.log(
  "\n| median seconds without a response | the proxy is a service | the proxy is a container |\n|---|---|---|",
);
for (const { name, gaps } of packages) {
  const sampleOf = (at: number) => gaps.map((run) => run[at] ?? Number.NaN);
  console.log(`| ${name} | ${ports.map((_port, at) => quantile(sampleOf(at), 0.5).toFixed(1)).join(" | ")} |`);
}
