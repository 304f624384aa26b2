// Debian hosts that are set up as other systems are. They have those systems' firewalls, network managers and package
// managers, but not their kernels, SELinux or package names. Each is ready for `sh dist/install.sh`.
// `packages` are further Debian packages.
import type { BootedHost } from "../support/booted-host.ts";
import { copyPackages, currentFolder } from "./weft-package.ts";

/** The ports between hosts that the manual names, with that of the tunnels. */
const swarmPorts = ["2377/tcp", "7946/tcp", "7946/udp", "4789/udp", "51820/udp"];
const removeApt = "rm -r /usr/bin/apt* /usr/bin/dpkg* /etc/dpkg";
const enginePackages = "containerd runc nftables netbase iproute2 procps tini";

/** Adds ufw and needrestart to a Debian 12. It has networkd already. */
export async function makeLikeUbuntu(host: BootedHost, packages = ""): Promise<void> {
  await prepare(host, `ufw needrestart ${packages}`);
  await host.prefetch("install ./dist/*.deb");
  const rules = swarmPorts.map((port) => `ufw allow ${port}`);
  await host.ok(`${rules.join("; ")}; ufw --force enable`);
}

/** Gives a Debian 13 NetworkManager, firewalld, strict rp_filter and dnf, and takes apt, dpkg and Perl away. */
export async function makeLikeRhel(host: BootedHost, packages = ""): Promise<void> {
  await prepare(host, `${enginePackages} network-manager firewalld dnf rpm curl ${packages}`);
  // RPM's database knows nothing of the programs that Debian's packages have brought.
  const provided = "/bin/sh, containerd = 1.7, runc = 1.1, nftables, iproute, procps-ng, util-linux, shadow-utils";
  const more = "ca-certificates, libstdc++, glibc = 2.34, system-release, system-release(releasever) = 9";
  await installRpm(host, "base-system", `Provides: ${provided}, ${more}\n%description\n%files`);
  // With MPTCP, NetworkManager would loosen rp_filter on its interfaces.
  const sysctls = ["net.ipv4.conf.*.rp_filter = 1", "-net.ipv4.conf.all.rp_filter", "-net.mptcp.enabled = 0"];
  host.write("/etc/sysctl.d/50-redhat.conf", `${sysctls.join("\n")}\n`);
  const addresses = `ipv4.method manual ipv4.addresses ${host.address}/24 ipv4.gateway 10.77.0.1 ipv6.method ignore`;
  const profile = "/etc/NetworkManager/system-connections/eth0.nmconnection";
  await host.ok(`nmcli --offline connection add type ethernet ifname eth0 con-name eth0 ${addresses} >${profile}
    chmod 600 ${profile}
    systemctl disable systemd-networkd.service systemd-networkd.socket; rm /etc/systemd/network/eth0.network
    systemctl stop firewalld
    firewall-offline-cmd ${swarmPorts.map((port) => `--add-port=${port}`).join(" ")}
    rm /usr/bin/perl*; ${removeApt}`);
  await host.reboot();
  await host.until("nmcli -g GENERAL.STATE device show eth0; firewall-cmd --state", "100 (connected)\nrunning");
}

/** Installs the programs that weftd needs, and takes apt and dpkg away. */
export async function removePackageManager(host: BootedHost, packages = ""): Promise<void> {
  await prepare(host, `${enginePackages} ${packages}`);
  await host.ok(removeApt);
}

async function prepare(host: BootedHost, packages: string): Promise<void> {
  const [folder] = await Promise.all([currentFolder("all"), host.apt(`install --no-install-recommends ${packages}`)]);
  copyPackages(host, folder);
}

/** Builds and installs an RPM without files. `spec` is the end of its spec file. */
export async function installRpm(host: BootedHost, name: string, spec: string): Promise<void> {
  const head = `Name: ${name}\nVersion: 1\nRelease: 1\nSummary: A stand-in\nLicense: none\nBuildArch: noarch`;
  host.write(`/root/${name}.spec`, `${head}\n${spec}\n`);
  await host.ok(`rpmbuild -bb --quiet ${name}.spec; rpm -i rpmbuild/RPMS/noarch/${name}-1-1.noarch.rpm`);
}
