import type { ContainerSpec } from "../../../core/engine/mod.ts";
import type { PortPublish } from "../../../core/network/mod.ts";
import { getOwn, setOwn } from "../../../lib/base/records.ts";
import type { Mount } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { mountJson } from "./mount-json.ts";

type Json = Readonly<Record<string, unknown>>;

/**
 * `HostConfig` of a task for `docker inspect`, as if a client had created the container. `mounts` are those that the
 * user requested; `init` is undefined if the user did not set it.
 */
export function rawHostConfig(
  host: ContainerSpec["host"],
  { mounts, init }: { readonly mounts: readonly Mount[]; readonly init: boolean | undefined },
): Json {
  const some = (name: string, list: readonly unknown[]) => (list.length > 0 ? { [name]: list } : {});
  return {
    Isolation: "default",
    ...(init === undefined ? {} : { Init: init }),
    ...some("Dns", host.dns.servers),
    ...some("DnsOptions", host.dns.options),
    ...some("DnsSearch", host.dns.search),
    ...some("ExtraHosts", host.extraHosts),
    ...some("CapAdd", host.capAdd),
    ...some("CapDrop", host.capDrop),
    ...some("Devices", host.devices.map(deviceJson)),
    ...some("GroupAdd", host.groupAdd),
    ...some("Mounts", mounts.map(mountJson)),
    ...(Object.keys(host.sysctls).length > 0 ? { Sysctls: host.sysctls } : {}),
    PortBindings: portBindings(host.publish),
  };
}

function deviceJson({ hostPath, containerPath, permissions }: ContainerSpec["host"]["devices"][number]): Json {
  return { PathOnHost: hostPath, PathInContainer: containerPath, CgroupPermissions: permissions };
}

function portBindings(publish: readonly PortPublish[]): Readonly<Record<string, readonly Json[]>> {
  const out: Record<string, Json[]> = {};
  for (const { protocol, containerPort, hostPortFirst, hostRanges } of publish) {
    const key = `${containerPort}/${protocol}`;
    const bindings = getOwn(out, key) ?? [];
    const HostPort = hostPortFirst === 0 ? "" : String(hostPortFirst);
    for (const HostIp of hostRanges?.map(({ address }) => address) ?? [""]) bindings.push({ HostIp, HostPort });
    setOwn(out, key, bindings);
  }
  return out;
}
