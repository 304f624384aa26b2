// The operator's own iptables rules. They are saved while the engine runs, so the file has the engine's rules too.
import { fromOutside, type Neighbour, onServer } from "../model.ts";

export const savedRules: Neighbour = {
  name: "netfilter-persistent",
  packages: "iptables-persistent",
  setUp: `echo "Address=10.77.0.1$number/24" >>/etc/systemd/network/eth0.network
    ip address add 10.77.0.1$number/24 dev eth0
    iptables -A INPUT -i lo -j ACCEPT
    iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
    iptables -A INPUT -i docker0 -j ACCEPT
    iptables -A INPUT -i br-+ -j ACCEPT
    iptables -P INPUT DROP
    iptables -P FORWARD DROP
    iptables -I DOCKER-USER -s 10.77.0.201 -j DROP
    iptables -I DOCKER-USER -i eth0 -p tcp -m conntrack --ctorigdstport 8081 --ctdir ORIGINAL ! -s 10.77.0.202 -j DROP
    iptables -I DOCKER-USER -i docker0 -d 10.77.0.202 -j REJECT
    iptables -I FORWARD -s 10.77.0.204 -j DROP
    iptables -t nat -I POSTROUTING -s 172.30.0.0/24 -o eth0 -j SNAT --to-source 10.77.0.1$number
    iptables -t nat -I PREROUTING -s 10.77.0.205 -p tcp --dport 8080 -j REDIRECT --to-ports 2222
    iptables -A INPUT -s 10.77.0.205 -j ACCEPT
    iptables -t nat -A PREROUTING -p tcp --dport 8090 -j DNAT --to-destination 172.30.0.10:80
    iptables -I DOCKER-USER -p tcp -m conntrack --ctorigdstport 8090 -j ACCEPT
    netfilter-persistent save
    systemctl enable netfilter-persistent`,
  restart: "systemctl restart netfilter-persistent",
  checks: [
    fromOutside("INPUT closes the host's ports", "get $server:8080 && is_blocked $server:2222"),
    fromOutside("DOCKER-USER blocks a client", "admits_only $gateway 10.77.0.201 $server:8080"),
    fromOutside("DOCKER-USER opens a port to one client", "admits_only 10.77.0.202 $gateway $server:8081"),
    onServer(
      "DOCKER-USER keeps docker0 from an address",
      "inside plain $gateway && is_blocked_inside plain 10.77.0.202",
    ),
    fromOutside("FORWARD blocks a client", "admits_only $gateway 10.77.0.204 $server:8080"),
    onServer("SNAT gives containers a second address", "prints 10.77.0.1$number inside web $gateway"),
    fromOutside("REDIRECT overrides a published port", "prints host get --interface 10.77.0.205 $server:8080"),
    fromOutside("DNAT leads another port to a container", "prints web get $server:8090"),
  ],
};
