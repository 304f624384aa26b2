// ufw in the manner of ufw-docker: DOCKER-USER closes containers to public addresses, and `ufw route` opens ports.
import { fromOutside, type Neighbour, onServer } from "../model.ts";

const privateRanges = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];
const afterRules = [
  "*filter",
  ":ufw-user-forward - [0:0]",
  ":DOCKER-USER - [0:0]",
  "-A DOCKER-USER -j ufw-user-forward",
  "-A DOCKER-USER -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN",
  ...privateRanges.map((range) => `-A DOCKER-USER -s ${range} -j RETURN`),
  ...privateRanges.map((range) => `-A DOCKER-USER -d ${range} -m conntrack --ctstate NEW -j DROP`),
  "-A DOCKER-USER -j RETURN",
  "COMMIT",
];

export const ufw: Neighbour = {
  name: "ufw",
  packages: "ufw",
  setUp: `printf '%s\\n' '${afterRules.join("' '")}' >>/etc/ufw/after.rules
    ufw logging off
    ufw allow 80/tcp
    ufw route deny from 203.0.113.30
    ufw route allow proto tcp from 203.0.113.0/24 to any port 80
    ufw --force enable`,
  restart: "ufw reload; systemctl restart ufw",
  checks: [
    fromOutside("opens a published port only to the LAN", "admits_only $gateway $visitor $server:8081"),
    fromOutside("denies one visitor an open port", "admits_only $visitor 203.0.113.30 $server:8080"),
    fromOutside("closes the host's other ports", "get $server && is_blocked $server:2222"),
    onServer("closes the host's other ports to containers", "get $server:2222 && is_blocked_inside web $server:2222"),
  ],
};
