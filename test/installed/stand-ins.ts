// Debian hosts that are set up as other systems are. They have those systems' firewalls, network managers and package
// managers, and the packages whose relations differ from Debian's, but not their kernels or SELinux. Each is ready for
// `sh dist/install.sh`.
// `packages` are further Debian packages.
import { type BootedHost, enginePackages } from "../support/booted-host.ts";
import { copyPackages, currentFolder } from "./weft-package.ts";

/** The ports between hosts that the manual names, with that of the tunnels. */
const swarmPorts = ["2377/tcp", "7946/tcp", "7946/udp", "4789/udp", "51820/udp"];
const removeApt = "rm -r /usr/bin/apt* /usr/bin/dpkg* /etc/dpkg";

/** Fedora 44 has the trusted certificates only here. */
export const fedoraCaBundle = "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem";

/** Gives a Debian 12 Ubuntu's packages, ufw and needrestart. It has networkd already. */
export async function makeLikeUbuntu(host: BootedHost, packages = ""): Promise<void> {
  await addUbuntuRepository(host);
  await prepare(host, `ufw needrestart ${packages}`);
  await host.prefetch("install ./dist/*.deb");
  const rules = swarmPorts.map((port) => `ufw allow ${port}`);
  await host.ok(`${rules.join("; ")}; ufw --force enable`);
}

/**
 * Offers Docker's packages with the names and relations that they have on Ubuntu 22.04 to 26.04. `docker.io` has
 * Debian 12's programs, and the others have no files.
 */
export async function addUbuntuRepository(host: BootedHost): Promise<void> {
  await host.download("mkdir /opt/ubuntu; cd /opt/ubuntu; apt-get -q update; apt-get download docker.io");
  host.write("/etc/apt/sources.list.d/ubuntu.list", "deb [trusted=yes] copy:/opt/ubuntu ./\n");
  const onlyThisSource = "-o Dir::Etc::SourceList=sources.list.d/ubuntu.list -o Dir::Etc::SourceParts=-";
  await host.ok(String.raw`cd /opt/ubuntu
    describe() { # NAME FIELD...
      name=$1; shift; mkdir -p $name/DEBIAN
      printf '%s\n' "Package: $name" "$@" 'Architecture: all' 'Maintainer: none' 'Description: A stand-in' >$name/DEBIAN/control
    }
    dpkg-deb -R docker.io_*.deb docker.io; rm docker.io_*.deb
    sed -i 's/^Version: .*/Version: 29.1.3\nProvides: docker-cli (= 29.1.3)/' docker.io/DEBIAN/control
    describe docker-compose-v2 'Version: 2.40.3' 'Depends: docker.io' 'Provides: docker-compose (= 2.40.3)'
    describe docker-buildx 'Version: 0.30.1' 'Depends: docker.io'
    describe ubuntu-keyring 'Version: 2023.11.28.1'
    for name in *; do
      dpkg-deb -Znone -b $name $name.deb >/dev/null; rm -r $name
      dpkg-deb -f $name.deb
      printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' $name.deb $(stat -c %s $name.deb) $(sha256sum <$name.deb | cut -c-64)
    done >../Packages
    mv ../Packages .
    apt-get update --no-list-cleanup ${onlyThisSource}
    # Ubuntu's apt depends on it.
    dpkg -i ubuntu-keyring.deb`);
}

/**
 * Gives a Debian 13 NetworkManager, firewalld, strict rp_filter, dnf and Fedora's path for trusted certificates.
 * It takes apt, dpkg, Perl and tar away.
 */
export async function makeLikeRhel(host: BootedHost, packages = ""): Promise<void> {
  await prepare(host, `${enginePackages} network-manager firewalld dnf rpm createrepo-c curl ${packages}`);
  // RPM's database knows nothing of the programs that Debian's packages have brought.
  const provided = "/bin/sh, nftables, iproute, procps-ng, util-linux, shadow-utils, findutils, rsync";
  const more = "ca-certificates, libstdc++, libatomic, glibc = 2.34, system-release, system-release(releasever) = 9";
  await installRpm(host, "base-system", `Provides: ${provided}, ${more}\n%description\n%files`);
  await addRhelRepository(host);
  await host.ok(
    `install -D /etc/ssl/certs/ca-certificates.crt ${fedoraCaBundle}; rm /etc/ssl/certs/ca-certificates.crt`,
  );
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
    rm /usr/bin/perl* /usr/bin/tar; ${removeApt}`);
  await host.reboot();
  await host.until("nmcli -g GENERAL.STATE device show eth0; firewall-cmd --state", "100 (connected)\nrunning");
}

/** Offers what a minimal RHEL lacks, with the relations of its own runc and of Docker's containerd.io. */
async function addRhelRepository(host: BootedHost): Promise<void> {
  const noFiles = "%description\n%files";
  const replaced = "Conflicts: containerd, runc\nObsoletes: containerd, runc";
  const withTar = "%description\n%install\ninstall -D /usr/bin/tar %{buildroot}/usr/bin/tar\n%files\n/usr/bin/tar";
  await buildRpm(host, "containerd.io", `Provides: containerd\n${replaced}\n${noFiles}`);
  await buildRpm(host, "runc", noFiles);
  await buildRpm(host, "tar", `AutoReqProv: no\n${withTar}`);
  await host.ok("createrepo_c --quiet /opt/rpms");
  host.write("/etc/yum.repos.d/rhel.repo", "[rhel]\nname=rhel\nbaseurl=file:///opt/rpms\ngpgcheck=0\n");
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

/** Builds and installs an RPM. `spec` is the end of its spec file. */
export async function installRpm(host: BootedHost, name: string, spec: string): Promise<void> {
  await host.ok(`rpm -i ${await buildRpm(host, name, spec)}`);
}

/** Returns the RPM's path on the host. */
async function buildRpm(host: BootedHost, name: string, spec: string): Promise<string> {
  const head = `Name: ${name}\nVersion: 2\nRelease: 1\nSummary: A stand-in\nLicense: none`;
  host.write(
    `/root/${name}.spec`,
    `%global __os_install_post %{nil}\n%global debug_package %{nil}\n${head}\n${spec}\n`,
  );
  await host.ok(`rpmbuild -bb --quiet --define '_rpmdir /opt/rpms' ${name}.spec`);
  return await host.ok(`ls /opt/rpms/*/${name}-2-1.*.rpm`);
}
