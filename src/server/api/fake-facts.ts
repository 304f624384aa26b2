import { EngineError } from "../../lib/base/errors.ts";
import type { HostFacts } from "../../swarm/feature/mod.ts";
import type { ApiSettings } from "./modules.ts";

export const fakeHost: HostFacts = {
  id: "28b23732-ef05-4711-92bf-a51b97d9b079",
  hostname: "loom",
  weftVersion: "0.1.0",
  gitCommit: "0000000",
  buildTime: "",
  kernelVersion: "6.1.0",
  operatingSystem: "Debian GNU/Linux 12 (bookworm)",
  osVersion: "12",
  architecture: "amd64",
  machine: "x86_64",
  cpus: 2,
  memoryBytes: 1024 ** 3,
  cgroupVersion: "2",
  hasAppArmor: false,
  containerdVersion: "1.6.20",
  containerdCommit: "1.6.20-1",
  containerdAddress: "/run/weft/containerd.sock",
  snapshotter: "overlayfs",
  storageStatus: [["driver-type", "io.containerd.snapshotter.v1"]],
};

export const fakeSettings: ApiSettings = {
  debug: false,
  minimumApiVersion: 24,
  authorizationPlugins: [],
  labels: [],
  genericResources: [],
  dataRoot: "/var/lib/docker",
  execRoot: "/run/docker",
  usualRuntime: "runc",
  runtimes: {},
  liveRestore: false,
  experimental: false,
  insecureRegistries: [],
  registryMirrors: [],
  httpProxy: "",
  httpsProxy: "",
  noProxy: "",
  containers: {
    shmSizeBytes: 64 << 20,
    logDriver: "json-file",
    logOptions: {},
    init: false,
    ulimits: [],
    ipcMode: "private",
    cgroupNamespace: "private",
    noNewPrivileges: false,
    runtime: "runc",
  },
  initPath: "docker-init",
  cdiDirectories: ["/etc/cdi", "/var/run/cdi"],
  apparmorProfile: "",
  seccompProfile: "builtin",
  cgroupDriver: "cgroupfs",
  addressPools: [],
  swarmAdvertiseAddress: "",
  clusterStore: undefined,
  warnings: [],
};

/** The time at which all fake objects were made. */
export const created = "2026-01-02T03:04:05.678901234Z";

export function unsupported(): never {
  throw new EngineError("unsupported", "the fake does not do this");
}
