// Servers as a provider delivers them, and a laptop that logs in to them with OpenSSH.
import { appendFileSync, copyFileSync, readFileSync } from "node:fs";
import { buildClient } from "../../tools/package/client/build.ts";
import type { BootedHost, BootedHosts, Suite } from "../support/booted-host.ts";
import { copyPackages, currentFolder, currentPackage, runWithNpm } from "./weft-package.ts";

/** Answers every query with NXDOMAIN. The doctor reports a host without a name server. */
const nameServer = `const socket = require("dgram").createSocket("udp4", (query, from) => {
  query.writeUInt16BE(0x8183, 2);
  socket.send(query, from.port, from.address);
}).bind(53)`;

/** Boots a host with sshd. apt has downloaded what Weft's package needs, because the host has no internet. */
export async function bootServer(
  group: BootedHosts,
  { name, suite, packages = "" }: { readonly name: string; readonly suite: Suite; readonly packages?: string },
): Promise<BootedHost> {
  const host = await group.boot(name, suite);
  await host.apt(`install --no-install-recommends openssh-server iproute2 ${packages}`);
  const file = host.copyIn(await currentPackage());
  await host.prefetch(`install ${file}`);
  await host.ok(`rm ${file}`);
  return host;
}

/** Boots a host with Node, Compose and the packages in /root/dist. It knows the servers by name, and may log in as root. */
export async function bootLaptop(group: BootedHosts, servers: readonly BootedHost[]): Promise<BootedHost> {
  const laptop = await group.boot("laptop", "trixie");
  await laptop.apt("install --no-install-recommends openssh-client docker-cli docker-compose docker-buildx curl");
  copyFileSync(process.execPath, laptop.path("/usr/local/bin/node"));
  copyPackages(laptop, await currentFolder("deb"));
  buildClient(laptop.path("/root/dist"));
  const key = await laptop.ok("mkdir -p .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub");
  await laptop.ok(`systemd-run node -e '${nameServer}'`);
  for (const server of servers) {
    const read = (path: string) => readFileSync(server.path(path), "utf8").trim();
    const name = read("/etc/hostname");
    server.write("/etc/resolv.conf", `nameserver ${laptop.address}\n`);
    server.write("/root/.ssh/authorized_keys", `${key}\n`);
    appendFileSync(laptop.path("/etc/hosts"), `${server.address} ${name}\n`);
    appendFileSync(laptop.path("/root/.ssh/known_hosts"), `${name} ${read("/etc/ssh/ssh_host_ed25519_key.pub")}\n`);
  }
  return laptop;
}

/** Runs the command with this machine's npm, on the laptop's files. */
export async function installClient(laptop: BootedHost, command = "npm install --global ./dist/weft-client-*.tgz") {
  const settings = [`npm_config_prefix=${laptop.path("/usr/local")}`, "npm_config_offline=true"];
  const onLaptop = command.replace("~/.local", laptop.path("/usr/local"));
  await runWithNpm(...settings, "sh", "-ec", `cd "$0"; ${onLaptop}`, laptop.path("/root"));
}

/** Prints each node's name, state and manager status, with "Reachable" for the leader too. */
export const listNodes =
  "docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}' | sed 's/Leader/Reachable/; s/ $//'";

/** The process id of each host's weftd. */
export function daemonsOf(hosts: readonly BootedHost[]): Promise<readonly string[]> {
  return Promise.all(hosts.map((host) => host.ok("systemctl show -P MainPID weftd")));
}
