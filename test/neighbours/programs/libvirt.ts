// libvirt's default network. A network namespace on its bridge stands in for a virtual machine.
import { type Neighbour, onServer, writeFile } from "../model.ts";

const guest = writeFile("/etc/systemd/system/guest.service", [
  "[Unit]",
  "After=libvirtd.service",
  "[Service]",
  "ExecStartPre=virsh -c network:///system net-info default",
  "ExecStartPre=ip netns add guest",
  "ExecStartPre=ip link add vnet0 up master virbr0 type veth peer name eth0 netns guest",
  "ExecStartPre=ip -n guest address add 192.168.122.10/24 dev eth0",
  "ExecStartPre=ip -n guest link set eth0 up",
  "ExecStartPre=ip -n guest route add default via 192.168.122.1",
  "ExecStart=ip netns exec guest busybox httpd -f -h /opt/host",
  "[Install]",
  "WantedBy=multi-user.target",
]);

export const libvirt: Neighbour = {
  name: "libvirt",
  setUp: `${guest}
    systemctl enable --now libvirtd
    virsh -c network:///system net-autostart default
    virsh -c network:///system net-start default
    systemctl enable --now guest`,
  restart: "systemctl restart libvirtd",
  checks: [
    onServer("a guest reaches a site", "prints $server from guest $site"),
    onServer("a guest gets names", "ip netns exec guest timeout 2 busybox nslookup -type=a site.test 192.168.122.1"),
    onServer("a guest reaches a published port", "from guest $server:8080"),
    onServer("the host reaches a guest", "get 192.168.122.10"),
    onServer("containers cannot reach a guest", "get 192.168.122.10 && is_blocked_inside web 192.168.122.10"),
  ],
};
