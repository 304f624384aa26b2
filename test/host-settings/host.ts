// A host for either engine, with the files and interfaces that the cases name.
import { importToolbox } from "../installed/weft-package.ts";
import type { Engine } from "../neighbours/engines.ts";
import { type BootedHost, type BootedHosts, enginePackages } from "../support/booted-host.ts";
import { probeFunctions } from "./cases.ts";

const seccomp = {
  defaultAction: "SCMP_ACT_ALLOW",
  syscalls: [{ names: ["mkdir", "mkdirat"], action: "SCMP_ACT_ERRNO" }],
};

/** The namespace `near` routes everything through the host. `far` has no route to containers. */
const network = `
ip link add br-own up type bridge
ip address add 10.62.0.1/24 dev br-own
number=0
for name in near far; do
  number=$((number + 1))
  ip netns add $name
  ip link add to-$name up type veth peer name eth0 netns $name
  ip address add 10.90.$number.1/24 dev to-$name
  ip -n $name address add 10.90.$number.2/24 dev eth0
  ip address add fd90:$number::1/64 dev to-$name nodad
  ip -n $name address add fd90:$number::2/64 dev eth0 nodad
  ip -n $name link set eth0 up
done
ip -n near route add default via 10.90.1.1
ip -n far route add 10.90.1.0/24 via 10.90.2.1
sysctl -w net.ipv4.ip_forward=0
systemd-run systemd-socket-activate --accept --inetd -l 127.0.0.1:9400 bash /opt/guard
systemd-run containerd -a /run/other/containerd.sock --root /srv/other --state /run/other
until ctr -a /run/other/containerd.sock version; do sleep 0.2; done`;

/** An authorization plugin. It denies the requests for the volume `forbidden`. */
const guard = String.raw`length=0
while read -r name value && [ -n "$value" ]; do
  case $name in [Cc]ontent-[Ll]ength:) length=$(tr -dc 0-9 <<<"$value") ;; esac
done
if head -c "$length" | grep -q /volumes/forbidden; then allow=false; else allow=true; fi
printf 'HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{"Implements": ["authz"], "Allow": %s, "Msg": "no"}' $allow`;

const unit = `[Unit]
Before=docker.service
[Service]
Type=oneshot
ExecStart=sh -e /opt/network
[Install]
WantedBy=multi-user.target
`;

export async function bootWith(group: BootedHosts, engine: Engine): Promise<BootedHost> {
  const host = await group.boot("host", "trixie", `${enginePackages} docker-cli iptables busybox lynis`);
  host.write("/opt/seccomp.json", JSON.stringify(seccomp));
  host.write("/opt/other.json", '{"labels": ["from=other"]}');
  host.write("/opt/other-runc", '#!/bin/sh\n: >/run/other-runc-ran\nexec runc "$@"\n');
  host.write("/opt/network", network);
  host.write("/opt/guard", guard);
  host.write("/etc/docker/plugins/guard.spec", "tcp://127.0.0.1:9400");
  host.write("/etc/systemd/system/surroundings.service", unit);
  await host.ok(`cd /opt; cp /usr/bin/tini-static init; echo marked-init >>init; chmod +x other-runc
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=host -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem
    cp cert.pem ca.pem; systemctl enable surroundings`);
  await engine.install(host);
  return host;
}

/** Boots the host with the settings that were written, and starts what the probes look at. */
export async function startWorkload(host: BootedHost): Promise<void> {
  await host.reboot();
  await host.ok("systemctl start docker || { journalctl -b -n 20; exit 1; }");
  await importToolbox(host);
  // Unlike Docker, Weft would apply the setting `ip` to this network too.
  await host.ok(`docker network create -o com.docker.network.bridge.host_binding_ipv4=0.0.0.0 own
    docker run -d --name plain -p 8080:80 --add-host gateway:host-gateway toolbox
    docker run -d --name web -p 8081:80 --network own toolbox httpd -f
    since=$(date +%s); systemctl reload docker
    until docker events --since $since --until 0s -f event=reload | grep reload >/run/reload-event; do sleep 0.2; done`);
}

export async function removeWorkload(host: BootedHost): Promise<void> {
  await host.ok("docker swarm leave -f || true; docker rm -f $(docker ps -aq); docker network rm own");
}

/** The output of each script, on one line. A script that fails has the output that it had until then. */
export async function runProbes(host: BootedHost, probes: readonly string[]): Promise<readonly string[]> {
  const lines = probes.map((probe) => `echo "=$( { ${probe}; } 2>/dev/null | tr '\\n\\t' '  ')"`);
  const output = await host.ok(`set +e; ${probeFunctions}\n${lines.join("\n")}`);
  return output.split("\n").map((line) => line.slice(1).trim());
}
