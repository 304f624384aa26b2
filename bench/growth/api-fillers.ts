// Valid entries for the lists and maps of Docker's API. Those that are not here get plain texts.
import type { Filler, Fillers } from "./schema-paths.ts";

export function addressOf(index: number): string {
  return `10.99.${index >> 8}.${index & 255}`;
}

export function nameOf(index: number): string {
  return `growth${index}`;
}

/** The ids of the secrets and configs that exist, by name. */
export const idsByName = new Map<string, string>();

const firstPort = 20_000;
/** Entries that are each an object of their own take long to make, so there are fewer than the limit. */
const objects = 300;
const devices = 1000;
const networks = 100;

const ulimit: Filler = { value: () => ({ Name: "nofile", Soft: 1024, Hard: 1024 }) };
const capability: Filler = { value: () => "NET_RAW" };
const deviceRate: Filler = { value: () => ({ Path: "/dev/loop0", Rate: 1e9 }), size: devices };
const link: Filler = { value: (i) => `growth0:alias${i}`, needs: "container", size: 1000 };
const group: Filler = { value: (i) => `${1000 + i}` };
const file = (i: number) => ({ Name: `file${i}`, UID: "0", GID: "0", Mode: 0o444 });

// biome-ignore format: a table
export const apiFillers: Fillers = new Map<string, Filler>([
  ["Env[]", { value: (i) => `NAME${i}=value` }],
  ["Cmd[]", { value: (i) => ["sh", "-c", "exec sleep 1d"][i] ?? `word${i}` }],
  ["Entrypoint[]", { value: (i) => ["sh", "-c", "exec sleep 1d"][i] ?? `word${i}` }],
  ["Command[]", { value: (i) => ["sh", "-c", "exec sleep 1d"][i] ?? `word${i}` }],
  ["Test[]", { value: (i) => ["CMD", "true"][i] ?? `word${i}` }],
  ["ExposedPorts{}", { key: (i) => `${i + 1}/tcp`, value: () => ({}), size: 50_000, isExclusive: true }],
  ["PortBindings{}", { key: (i) => `${firstPort + i}/udp`, value: (i) => [{ HostPort: `${firstPort + i}` }], size: 9000, isExclusive: true }],
  ["PortBindings{}[]", { value: (i) => ({ HostPort: `${firstPort + i}` }) }],
  ["Ports[]", { value: (i) => ({ Protocol: "udp", TargetPort: firstPort + i, PublishedPort: firstPort + i }), size: 9000, isExclusive: true }],
  ["Volumes{}", { key: (i) => `/v/${i}`, value: () => ({}), size: objects }],
  ["Binds[]", { value: (i) => `/usr/share:/v/${i}:ro` }],
  ["Tmpfs{}", { key: (i) => `/v/${i}`, value: () => "" }],
  ["Mounts[]", { value: (i) => ({ Type: "volume", Target: `/v/${i}` }), size: objects }],
  ["TmpfsOptions.Options[]", { value: () => ["exec"] }],
  ["MaskedPaths[]", { value: (i) => `/absent/${i}` }],
  ["ReadonlyPaths[]", { value: (i) => `/absent/${i}` }],
  ["VolumesFrom[]", { value: () => "growth0", needs: "container" }],
  ["Links[]", link],
  ["Dns[]", { value: addressOf }],
  ["Nameservers[]", { value: addressOf }],
  ["ExtraHosts[]", { value: (i) => `host${i}:${addressOf(i)}` }],
  ["Hosts[]", { value: (i) => `${addressOf(i)} host${i}` }],
  ["CapAdd[]", capability],
  ["CapDrop[]", capability],
  ["CapabilityAdd[]", capability],
  ["CapabilityDrop[]", capability],
  ["SecurityOpt[]", { value: () => "no-new-privileges" }],
  ["Sysctls{}", { key: (i) => `net.ipv4.conf.eth${i}.forwarding`, value: () => "0" }],
  ["GroupAdd[]", group],
  ["Groups[]", group],
  ["Ulimits[]", ulimit],
  ["ConsoleSize[]", { value: () => 80 }],
  ["BlkioWeightDevice[]", { value: () => ({ Path: "/dev/loop0", Weight: 100 }), size: devices }],
  ["BlkioDeviceReadBps[]", deviceRate],
  ["BlkioDeviceWriteBps[]", deviceRate],
  ["BlkioDeviceReadIOps[]", deviceRate],
  ["BlkioDeviceWriteIOps[]", deviceRate],
  ["Devices[]", { value: (i) => ({ PathOnHost: "/dev/null", PathInContainer: `/dev/null${i}`, CgroupPermissions: "r" }) }],
  ["DeviceRequests[]", { value: () => ({ Driver: "cdi" }) }],
  ["DeviceRequests[].Capabilities[]", { value: () => ["gpu"] }],
  ["DeviceCgroupRules[]", { value: (i) => `c 240:${i} r`, size: devices }],
  ["EndpointsConfig{}", { key: nameOf, value: () => ({}), needs: "network", size: networks }],
  ["LinkLocalIPs[]", { value: (i) => `169.254.${1 + (i >> 8)}.${i & 255}`, size: 1000 }],
  ["Networks[]", { value: (i) => ({ Target: nameOf(i) }), needs: "overlay", size: networks }],
  ["Secrets[]", { value: (i) => ({ File: file(i), SecretName: nameOf(i), SecretID: idsByName.get(nameOf(i)) }), needs: "secret", size: objects }],
  ["Configs[]", { value: (i) => ({ File: file(i), ConfigName: nameOf(i), ConfigID: idsByName.get(nameOf(i)) }), needs: "config", size: objects }],
  ["GenericResources[]", { value: (i) => ({ DiscreteResourceSpec: { Kind: `kind${i}`, Value: 1 } }) }],
  ["Constraints[]", { value: (i) => `node.labels.key${i}!=value` }],
  ["Preferences[]", { value: (i) => ({ Spread: { SpreadDescriptor: `node.labels.key${i}` } }) }],
  ["Platforms[]", { value: (i) => ({ OS: "linux", Architecture: i === 0 ? "" : `other${i}` }) }],
  ["IPAM.Config[]", { value: (i) => ({ Subnet: `10.${99 + i}.0.0/16` }), size: 100, isExclusive: true }],
  ["AuxiliaryAddresses{}", { value: (i) => addressOf(i + 2) }],
  ["ExternalCAs[]", { value: (i) => ({ Protocol: "cfssl", URL: `https://127.0.0.1:1/${i}` }), size: 100 }],
]);
