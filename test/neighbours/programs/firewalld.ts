// firewalld with its default zone, a direct rule in DOCKER-USER, and a policy for the zone that dockerd makes.
import { fromOutside, type Neighbour, onServer, writeFile } from "../model.ts";

const dockerZone = writeFile("/etc/firewalld/zones/docker.xml", ['<zone target="ACCEPT"/>']);
const policy = writeFile("/etc/firewalld/policies/containers-out.xml", [
  '<policy target="CONTINUE">',
  '  <ingress-zone name="docker"/>',
  '  <egress-zone name="ANY"/>',
  '  <rule family="ipv4"><destination address="10.77.0.202"/><reject/></rule>',
  "</policy>",
]);

export const firewalld: Neighbour = {
  name: "firewalld",
  setUp: `${dockerZone}\n${policy}
    systemctl enable --now firewalld
    firewall-cmd --permanent --add-service=dns
    firewall-cmd --permanent --add-forward-port=port=8090:proto=tcp:toport=2222
    firewall-cmd --permanent --direct --add-chain ipv4 filter DOCKER-USER
    firewall-cmd --permanent --direct --add-rule ipv4 filter DOCKER-USER 0 -s 203.0.113.40 -j DROP
    firewall-cmd --reload`,
  restart: "systemctl restart firewalld; firewall-cmd --reload",
  checks: [
    fromOutside("closes the host's ports", "get $server:8080 && is_blocked $server:2222"),
    fromOutside("forwards a port of its own", "get $server:8090"),
    fromOutside("blocks a visitor by a direct rule", "admits_only $visitor 203.0.113.40 $server:8080"),
    onServer("applies a policy for the zone docker", "inside web 10.77.0.201 && is_blocked_inside web 10.77.0.202"),
    onServer("lets containers reach the host", "inside web $server:2222 && inside plain $server:2222"),
  ],
};
