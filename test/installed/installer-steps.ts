// The things that the installers of hosting platforms do to a host, with the image `toolbox` in the place of their own.
// They run in this order on one host, and leave it the manager of a swarm.

export interface InstallerSteps {
  readonly installer: string;
  /** A script that must succeed. `@ADDRESS@` stands for the host's address. */
  readonly steps: string;
  /** The sign that the platform would work. */
  readonly prints: { readonly script: string; readonly expected: string | RegExp };
}

const socket = "/var/run/docker.sock";
const mount = `--mount type=bind,src=${socket},dst=${socket}`;
const curl = `curl -sf --unix-socket ${socket}`;

export const installerSteps: readonly InstallerSteps[] = [
  {
    // It logs in as an ordinary user, and only needs the command.
    installer: "Kamal",
    steps: `runuser -u dora -- sh -ec 'docker -v; docker version; docker network create kamal
      docker run -d --name kamal-proxy --network kamal --restart unless-stopped -p 8081:80 \\
        --volume kamal-proxy-config:/config --log-opt max-size=10m toolbox'`,
    prints: {
      script: "runuser -u dora -- docker exec kamal-proxy echo deployed && docker rm -f kamal-proxy",
      expected: /^deployed/,
    },
  },
  {
    // It wants a server of version 24 or newer, rewrites daemon.json, restarts the unit, and starts a compose project.
    installer: "Coolify",
    steps: `command -v docker
      test "$(docker version --format '{{.Server.Version}}' | cut -d. -f1)" -ge 24
      echo '{"log-driver": "json-file", "log-opts": {"max-size": "10m", "max-file": "3"},
        "default-address-pools": [{"base": "10.200.0.0/16", "size": 24}]}' >/etc/docker/daemon.json
      systemctl enable docker; systemctl is-enabled docker; systemctl restart docker; systemctl is-active docker
      docker compose version; docker buildx version
      docker network create --attachable coolify
      echo '{"services": {"app": {"image": "toolbox", "volumes": ["${socket}:${socket}"], "networks": ["coolify"]}},
        "networks": {"coolify": {"external": true}}}' >coolify.yaml
      docker compose -p coolify -f coolify.yaml up -d --wait`,
    prints: {
      script: `docker exec coolify-app-1 ${curl} http://docker/networks/coolify && docker rm -f coolify-app-1`,
      expected: /"Subnet":"10\.200\./,
    },
  },
  {
    // A container with the socket makes the swarm by the API, and a service on its own node.
    installer: "CapRover",
    steps: `api() { docker run --rm -v ${socket}:${socket} toolbox ${curl} -H 'Content-Type: application/json' "$@"; }
      api http://docker/v1.44/version; api http://docker/v1.44/info
      api -d '{"ListenAddr": "0.0.0.0:2377", "AdvertiseAddr": "@ADDRESS@:2377"}' http://docker/v1.44/swarm/init
      docker service create -q --no-resolve-image --name captain ${mount} \\
        --constraint node.id==$(docker info -f '{{.Swarm.NodeID}}') toolbox`,
    prints: {
      script: `docker exec $(docker ps -qf name=captain) ${curl} http://docker/v1.44/nodes`,
      expected: /"manager"/,
    },
  },
  {
    // It leaves any swarm by force and makes a new one, with an overlay network, a secret, a service and a proxy.
    installer: "Dokploy",
    steps: `command -v docker
      docker swarm leave --force; docker swarm init --advertise-addr @ADDRESS@
      docker network rm -f dokploy-network || true; docker network create --driver overlay --attachable dokploy-network
      echo password | docker secret create dokploy_postgres_password -
      docker service create -q --no-resolve-image --name dokploy --network dokploy-network ${mount} \\
        --secret dokploy_postgres_password --constraint node.role==manager --publish published=3000,target=80,mode=host \\
        --update-order stop-first --init toolbox httpd -f -h /etc
      docker run -d --name dokploy-traefik --restart always -v ${socket}:${socket}:ro toolbox
      docker network connect dokploy-network dokploy-traefik`,
    prints: {
      script: `docker exec dokploy-traefik sh -c 'curl -sf http://dokploy/passwd && ${curl} http://docker/services'`,
      expected: /^root:.*"Name":"dokploy"/s,
    },
  },
];
