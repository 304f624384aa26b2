// These scripts make the containers and services of the host that `./weft bench 1 take-over` takes over.
import { waits } from "../test/support/whole-host.ts";

/** An image from a registry that refuses at once: dockerd asks each time, and waits long for a silent one. */
export const image = "localhost:1/toolbox:latest";

const serves = "trap exit TERM; mkdir -p /www; hostname >/www/index.html; httpd -f -p 80 -h /www & wait";

/** A container's command that asks a URL all the time, and notes the machine's uptime for each response. */
export const asks = (url: string) =>
  `trap exit TERM; while :; do curl -sf -m 1 -o /dev/null ${url} && read t _ </proc/uptime && echo $t >>/answers; sleep 0.1; done`;

/** The options of 24 containers that only wait. */
const options = {
  privileged: "--privileged",
  hardened: "--cap-drop ALL --security-opt no-new-privileges --read-only --user 65534:65534 --group-add 44",
  unconfined: "--security-opt seccomp=unconfined",
  terminal: "-it",
  signal: "--stop-signal KILL --no-healthcheck",
  weighted: "--cpu-shares 512 --cpuset-cpus 0 --pids-limit 100 --oom-score-adj 100",
  ulimits: "--ulimit nofile=1024:2048 --shm-size 16m",
  sysctls: "--sysctl net.ipv4.ip_unprivileged_port_start=80 --domainname example.test",
  device: "--device /dev/null:/dev/other:rw",
  shareable: "--ipc shareable",
  "same-ipc": "--ipc container:shareable",
  "same-pids": "--pid container:shareable",
  "host-uts": "--uts host --ipc host --cgroupns host",
  alone: "--network none",
  inside: "--network inner",
  "fixed-mac": "--network two --mac-address 02:00:00:00:00:42 --network-alias fixed",
  "two-networks": "--network one --network two --dns-search example.test --dns-option ndots:2",
  "own-bridge": "--network small --expose 7000-7002",
  "volumes-from": "--volumes-from anonymous:ro",
  mounts:
    "--mount type=volume,src=named,dst=/a,readonly --mount type=tmpfs,dst=/b,tmpfs-size=1m -v /etc/hostname:/c:ro",
  "mounted-volume": "-v memory:/memory",
  "local-log": "--log-driver local --restart on-failure:3",
  "no-log": "--log-driver none --stop-timeout 3 --annotation a=b",
  member: "--network cloth --restart always",
};

/** Thirty containers besides those of `tenContainers`. The swarm must have its networks. */
export const thirtyContainers = `set -e
  docker network create --internal inner
  docker network create -o com.docker.network.bridge.name=small0 -o com.docker.network.driver.mtu=1400 \\
    --subnet 172.31.0.0/24 --ip-range 172.31.0.128/25 --aux-address spare=172.31.0.200 small
  docker volume create -o type=tmpfs -o device=tmpfs -o o=size=1m memory
  ${Object.entries(options)
    .map(([name, words]) => `docker run -d --name ${name} ${words} app:1`)
    .join("\n")}
  docker run -d --name asker --network two toolbox sh -c '${asks("http://second/")}'
  docker run -d --name entrypoint --entrypoint sh -p 10.30.89.1:8088:80 toolbox -c '${serves}'
  docker run -d --name old-name toolbox; docker rename old-name renamed
  docker run -d --name updated toolbox; docker update --restart unless-stopped --cpu-shares 256 updated
  docker run -d --name killed toolbox; docker kill killed
  docker commit killed committed:1; docker run -d --name from-commit committed:1`;

const here = "--constraint node.role==manager";
const away = "--constraint node.role==worker";

/** The options of 20 services. Those with a port serve a page. */
const services = {
  own: `${here} --network cloth --endpoint-mode dnsrr -p mode=host,target=80,published=8081`,
  away: `${away} --mode global --network cloth --endpoint-mode dnsrr -p mode=host,target=80,published=8082`,
  mesh: `${away} --replicas 2 -p 8083:80`,
  everywhere: "--mode global",
  three: "--replicas 3 --replicas-max-per-node 1 --network cloth",
  none: "--replicas 0",
  secret: `${here} --secret source=word,target=other,mode=0400`,
  config: `${away} --config source=settings,target=/etc/settings`,
  healthy: `${here} --health-cmd true --health-interval 5s`,
  limited: "--limit-memory 64M --reserve-memory 8M --limit-pids 50",
  volume: `${here} --mount type=volume,src=of-service,dst=/data`,
  scratch: "--mount type=tmpfs,dst=/scratch --read-only",
  labelled: "--label a=b --container-label c=d -e E=f --workdir /tmp --user 1000",
  templated: "--hostname '{{.Service.Name}}-{{.Task.Slot}}' -e 'NODE={{.Node.Hostname}}'",
  careful: "--update-order start-first --update-delay 1s --update-failure-action rollback --rollback-parallelism 2",
  spread: "--replicas 2 --placement-pref spread=node.labels.zone",
  networks: "--network name=cloth,alias=other --network back",
  resolver: "--dns 192.0.2.53 --host far:192.0.2.9 --sysctl net.core.somaxconn=256 --cap-add NET_ADMIN",
  "on-host": `${here} --network host --restart-delay 1s`,
  job: "--mode replicated-job",
};

function commandOf(name: string, words: string): string {
  if (name === "job") return "true";
  return words.includes(" -p ") ? serves : waits;
}

export const twentyServices = `set -e
  docker network create -d overlay --attachable cloth
  docker network create -d overlay --internal --subnet 10.78.0.0/24 back
  printf s3cret | docker secret create --label a=b word -
  printf colour=red | docker config create settings -
  ${Object.entries(services)
    .map(
      ([name, words]) =>
        `docker service create -d --no-resolve-image --name ${name} ${words} ${image} sh -c '${commandOf(name, words)}'`,
    )
    .join("\n")}`;
