// The containers of every server, and the traffic that must work beside any neighbour.
import { type Check, fromOutside, onServer, writeFile } from "./model.ts";

/** It logs requests, and /cgi-bin/client prints the client's address. */
const webServer = `trap exit TERM
  mkdir -p /www/cgi-bin; echo web >/www/index.html
  printf '#!/bin/sh\\necho; echo $REMOTE_ADDR\\n' >/www/cgi-bin/client; chmod +x /www/cgi-bin/client
  httpd -f -vv -h /www -p $1 & wait`;

/** A command that starts a web server which listens on `port`, and comes back after restarts. */
export function runContainer(name: string, { options, port }: { readonly options: string; readonly port: number }) {
  const mount = "-v /opt/web-server:/web-server:ro";
  return `docker run -d --name ${name} --restart always ${mount} ${options} toolbox sh /web-server ${port}`;
}

export const startContainers = `cat >/opt/web-server <<'END'\n${webServer}\nEND
  docker network create --ipv6 --subnet 172.30.0.0/24 --ip-range 172.30.0.128/25 --gateway 172.30.0.1 app
  ${runContainer("web", { options: "--network app --ip 172.30.0.10 -p 8080:80", port: 80 })}
  ${runContainer("admin", { options: "--network app -p 8081:81 -p 127.0.0.1:8082:81", port: 81 })}
  ${runContainer("plain", { options: "", port: 80 })}`;

const hostService = writeFile("/etc/systemd/system/host-service.service", [
  "[Service]",
  "ExecStart=busybox httpd -f -p 2222 -h /opt/host",
  "[Install]",
  "WantedBy=multi-user.target",
]);

/** A program of the host itself on port 2222, as sshd would be. */
export const startHostService = `${hostService}
  mkdir /opt/host; echo host >/opt/host/index.html
  systemctl enable --now host-service`;

/** Writes the files that `inside` reads (shell.ts). */
export const notePids = `docker inspect -f '{{.State.Pid}} {{.Name}}' $(docker ps -aq) |
  while read -r pid name; do echo $pid >/run/pid-of-\${name#/}; done`;

export const commonChecks: readonly Check[] = [
  fromOutside(
    "a published port sees the visitor's address",
    "get --interface $visitor $server:8080/cgi-bin/client | grep -F $visitor]",
  ),
  fromOutside("a published port answers the LAN", "get $server:8080"),
  fromOutside("a published port answers over IPv6", 'get "[$server6]:8080"'),
  fromOutside("a port on loopback is closed to the LAN", "get $server:8080 && is_blocked $server:8082"),
  fromOutside(
    "the LAN cannot route to a container",
    `ip route replace 172.30.0.0/24 via $server table $number
    ip rule add priority 1 from 10.77.0.203 sport 400\${number}0-400\${number}9 table $number || :
    get $server:8080 && is_blocked --interface 10.77.0.203 --local-port 400\${number}0-400\${number}9 172.30.0.10`,
  ),
  onServer("a container reaches a site by name", "inside web site.test"),
  onServer("a container reaches a site over IPv6", 'inside web "[$site6]"'),
  onServer("a container on the default bridge reaches a site", "inside plain $site"),
  onServer("a container reaches another by name", "inside web admin:81"),
  onServer("a container reaches a port published on its host", "inside web $server:8080"),
  onServer("networks are isolated", "inside admin web && is_blocked_inside plain 172.30.0.10"),
  onServer("the host reaches a published port", "get 127.0.0.1:8080 && get $server:8080"),
  onServer("the host reaches a site by name", "get site.test"),
  onServer("the host keeps its advertised IPv6 route", 'get "[$site6]"'),
];
