// Lists for `./weft test`. A name is a path below test/ without ".test.ts". A new test needs no line here: its folder
// names the sources that it tests, as integration/network/dns does src/network/dns.

/**
 * The first tier: the files that `./weft test` runs besides the checks and the unit tests. It needs no QEMU and no
 * program that setup_first_tests (tools/setup.sh) does not install. The whole tier may take five minutes on two cores.
 * The longest files of each part come first.
 */
export const firstTier: readonly string[] = [
  "simulation/cluster-basics",
  "simulation/cluster-lost-hosts",
  "simulation/data-histories",
  "simulation/gossip-cluster",
  "simulation/gossip-liar",
  "integration/deploy/shop-sample",
  "conformance/walkthrough",
  "integration/network/connectivity-sample",
  "integration/daemon/live-restore",
  "integration/node/dockerd-joins",
  "integration/store/old-data",
  "integration/network/portmapping/published-ports",
  "integration/network/ingress/published-ports",
  "integration/network/drivers/bridge/connectivity",
  "integration/network/drivers/overlay/encryption/fails-closed",
  "integration/store/no-keys-on-disk",
];

/** The paths of the unit tests that the first tier leaves out. Most open thousands of sockets or wait for real timers. */
export const slowUnitFiles: readonly string[] = [
  "src/api/connection-limits.test.ts",
  "src/cluster-store/cluster-store.test.ts",
  "src/http-routing/haproxy/tasks.test.ts",
  "src/http-routing/haproxy/traffic.test.ts",
  "src/network/dns/floods.test.ts",
  "src/network/portmapping/relay.test.ts",
  "src/node/expired-certificates.test.ts",
  "src/node/new-addresses.test.ts",
  "src/node/node-addresses.test.ts",
  "src/node/root-rotation.test.ts",
  "src/ui/server.test.ts",
  "src/underlay/machine.test.ts",
];

/** Integration files that keep a processor busy. Fewer others run beside them (tools/test-runner/jobs.ts). */
export const heavyFiles: readonly string[] = [
  "integration/cluster-store/consul-and-etcd",
  "integration/deploy/shop-months",
  "integration/deploy/shop-releases",
  "integration/engine/builds/against-dockerd",
  "integration/manager/quorum/five-managers",
  "integration/policy/random-stacks",
  "integration/policy/real-programs",
  "integration/swarm/example-stacks",
  "integration/ui/dashboard-of-a-swarm",
];

/** The longest files of the whole suite and of the first tier. They start first, so that the run does not end with one alone. */
export const longFiles: readonly string[] = [
  "integration/engine/builds/against-dockerd",
  "integration/api/containers-against-dockerd",
  "integration/api/services-against-dockerd",
  "integration/network/connectivity-pairs",
  "integration/edge/floating-address",
  "installed/unlike-hosts",
  "installed/packages",
  "installed/swarm",
  "installed/upgrade-keeps-containers",
  "integration/underlay/nat-traversal",
  "integration/http-routing/hosts-and-paths",
  "integration/http-routing/acme-with-several-managers",
  "integration/network/crash-recovery",
  "installed/take-over",
  "integration/cluster-store/with-dockerd",
  "integration/cluster-store/consul-and-etcd",
  "integration/swarm/first-services",
  "integration/swarm/example-stacks",
  "integration/ui/dashboard-of-a-swarm",
  "integration/api/client-libraries",
  "integration/api/remote-tasks",
  "integration/store/older-data",
  "integration/deploy/shop-sample",
  "conformance/walkthrough",
  "integration/network/connectivity-sample",
  "integration/daemon/live-restore",
  "integration/node/dockerd-joins",
  "integration/store/old-data",
];

/** Files that run with no other beside them: they load the whole machine, or count a late reply as a lost one. */
export const alone: readonly string[] = [
  "integration/manager/quorum/leader-election",
  "integration/manager/quorum/three-managers",
  "integration/network/services/no-dropped-requests",
  "integration/swarm/twelve-hosts",
];

/** Files that boot virtual machines by themselves, outside of test/full-kernel. */
export const ownMachines: readonly string[] = [
  "integration/store/power-cut",
  "integration/engine/lifecycle/reboot-in-vm",
];

/** Files that need Chromium. */
export const inBrowser: readonly string[] = [
  "installed/setup-readme",
  "integration/ui/dashboard",
  "integration/ui/dashboard-of-a-swarm",
  "integration/ui/dashboard-of-edges",
];

/**
 * Further folders of src/ whose changes make `./weft test changed` run a test. A key is a test, or a folder of tests, in
 * integration/ and full-kernel/ alike. A change in what everything uses (base, wire, test/support) runs the first tier.
 */
export const extraSubjects: Readonly<Record<string, readonly string[]>> = {
  conformance: ["api", "node", "manager", "swarm", "engine", "network", "gossip", "kernel", "store", "daemon", "lab"],
  installed: ["host"],
  "installed/first-install": ["daemon", "engine/builds", "engine/runtime-spec"],
  "installed/first-steps": ["deploy", "cli"],
  "installed/database": ["manager/volumes", "swarm/volumes"],
  "installed/deploy": ["deploy", "node/images", "node/volumes", "manager/volumes/moves", "api/routes/remote-tasks"],
  "installed/docker-host": ["daemon", "cli"],
  "installed/monitoring": ["daemon", "engine/containers", "engine/lifecycle"],
  "installed/host-loss": ["swarm-backup", "manager/volumes/restores", "backup", "notify"],
  "installed/reboots": ["daemon", "edge/proxy-addresses", "manager/dispatcher", "node/agent"],
  "installed/host-updates": ["engine/containerd", "doctor/host"],
  "installed/setup-readme": ["setup", "cli", "deploy"],
  "installed/setup-formats": ["setup"],
  "installed/setup-public-hosts": ["setup"],
  "installed/setup-upgrade": ["setup"],
  "installed/swarm": ["daemon"],
  "installed/take-over": ["take-over"],
  "installed/bundled-haproxy": ["http-routing/haproxy"],
  "installed/upgrade-routes": ["http-routing/labels", "cli"],
  "installed/take-over-containerd-store": ["take-over", "engine/images"],
  "installed/etcd-and-going-back": ["store/etcd", "manager/quorum"],
  "installed/unlike-hosts": ["network/firewall"],
  "installed/remove-docker": ["take-over"],
  "api/containers-against-dockerd": ["engine"],
  "api/remote-tasks": ["cli", "swarm/calls", "engine/exec"],
  "api/services-against-dockerd": ["node", "manager", "swarm"],
  "api/swarm-cli-versions": ["manager"],
  "api/tcp-and-tls": ["daemon"],
  backup: ["cli", "daemon", "store", "engine/consistent-copies"],
  cli: ["ui"],
  "node/calls": ["swarm/calls", "manager/control"],
  "node/calls-between-releases": ["swarm/calls", "manager/control", "doctor/path", "edge", "flows", "policy"],
  "cluster-store": ["gossip/serf"],
  daemon: ["api"],
  "daemon/live-restore": ["engine"],
  "daemon/mounted-socket": ["kernel/socket-store"],
  "daemon/no-secrets-in-output": ["node", "manager", "swarm"],
  deploy: ["cli", "node/images", "api/routes/remote-tasks"],
  "deploy/folders": ["engine/files", "engine/volumes", "node/tasks"],
  "deploy/mistakes": ["http-routing/haproxy", "manager/orchestrator", "problems"],
  "deploy/shop-sample": ["http-routing", "node/tasks", "swarm-backup"],
  doctor: ["cli"],
  "engine/builds": ["api/buildkit", "engine/dockerfile"],
  "engine/files": ["engine/volumes", "kernel/files"],
  "engine/lifecycle": ["engine/containers"],
  "engine/logs": ["engine/streams", "kernel/spool"],
  "engine/runtime-spec": ["engine/cgroups", "engine/seccomp"],
  "engine/streams": ["engine/exec", "engine/logs", "kernel/spool"],
  "engine/volumes": ["engine/files"],
  host: ["cli"],
  "http-routing": ["network/ingress", "manager/dispatcher"],
  "kernel/drift": ["network"],
  "kernel/nftables/older-nft": ["network", "edge", "underlay"],
  "kernel/user-namespace": ["network", "engine/runtime-spec"],
  lab: ["cli"],
  manager: ["node/agent", "swarm"],
  "manager/dispatcher": ["gossip"],
  "manager/quorum": ["node", "store/etcd"],
  "manager/scheduler": ["manager/allocator"],
  "manager/volumes": ["manager/scheduler", "node/volumes", "backup", "engine/volumes"],
  metrics: ["daemon"],
  "network/connectivity-sample": ["edge", "underlay", "http-routing", "policy", "flows", "doctor"],
  "network/constant-cost": ["kernel"],
  "network/crash-recovery": ["kernel", "engine/lifecycle"],
  "network/daemon-restart": ["kernel", "daemon", "gossip"],
  "network/dns": ["network/sandbox"],
  "network/drivers": ["network/firewall", "network/ipam", "network/sandbox"],
  "network/drivers/overlay": ["network/shared", "node/peers"],
  "network/drivers/overlay/encryption": ["kernel/security"],
  "network/firewall": ["network/drivers/bridge", "network/reach", "kernel/nftables"],
  "network/ingress": ["network/services", "network/firewall", "manager/allocator"],
  "network/plugins": ["network/drivers/remote"],
  "network/portmapping": ["network/firewall", "network/sandbox"],
  "network/services": ["network/ingress", "node/peers", "kernel/conntrack"],
  "network/services/no-dropped-requests": ["manager/orchestrator"],
  "network/services/partition-between-workers": ["network/data-path", "doctor"],
  "network/services/with-dockerd": ["network/data-path"],
  node: ["swarm", "manager/dispatcher"],
  "node/dockerd-joins": ["manager", "gossip", "network/drivers/overlay"],
  "node/local-images": ["engine/images"],
  "node/tasks": ["engine/lifecycle"],
  notify: ["doctor", "cli"],
  "policy/compose-file": ["cli"],
  "policy/stays-locked": ["cli", "doctor", "manager/control", "network/policy", "network/shared", "swarm"],
  "store/old-data": ["daemon", "engine/containers", "engine/volumes", "network/catalogue", "node", "swarm/state"],
  "store/older-data": ["daemon", "engine/containers", "engine/volumes", "network/catalogue", "node", "swarm/state"],
  swarm: ["node", "manager"],
  "swarm-backup": ["backup", "cli", "manager/volumes", "swarm/volumes", "engine/consistent-copies"],
  "take-over": ["engine/images"],
  "take-over/swarm": ["node", "swarm/state"],
  underlay: ["kernel/wireguard", "node/underlay", "manager/allocator"],
};
