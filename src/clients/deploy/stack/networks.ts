import { contains, formatCidr, nthAddress, sizeOf, tryParseCidr, tryParseIp } from "../../../lib/base/ip.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { ComposeNetwork, ComposeService } from "../compose/model.ts";
import type { Labels, Stack, TaskTemplate, Translation } from "./model.ts";
import { indexOf } from "./project-index.ts";

/** A smaller range would soon run out. */
const maxRangePrefix = 27;

/** A bridge connects the containers of one host, so its counterpart in a swarm is an overlay. */
export function translateNetwork(network: ComposeNetwork, { project, refuse }: Translation): Stack["networks"][number] {
  const { name = "", driver = "bridge", driver_opts: options = {}, ipam = {} } = network;
  if (driver !== "bridge" && driver !== "overlay") {
    refuse("driver", `only overlays are created: create the ${driver} network for the swarm, and mark it as external`);
  }
  for (const option of Object.keys(options)) {
    if (option.startsWith("com.docker.network.bridge."))
      refuse("driver_opts", `an overlay has no option ${option}: remove it`);
  }
  const Config = ipam.config?.map(({ subnet, gateway, ip_range }) => ({
    Subnet: subnet,
    Gateway: gateway,
    IPRange: ip_range,
  }));
  return {
    Name: name,
    Driver: "overlay",
    Labels: { ...network.labels, [stackLabel]: project.name },
    Options: options,
    Attachable: network.attachable,
    Internal: network.internal,
    EnableIPv6: network.enable_ipv6,
    IPAM: { Driver: ipam.driver, Config },
  };
}

/**
 * Virtual IPs and nodes take addresses too, before a later service has reserved its fixed one. So a new network gives them
 * the largest part of its subnet that has no fixed address.
 */
export function withDynamicRange(network: Stack["networks"][number], { services }: Stack): Stack["networks"][number] {
  const fixed = services.flatMap(
    ({ spec }) => tryParseIp(getOwn(spec.Labels, `weft.slot-ip.${network.Name}`) ?? "") ?? [],
  );
  const Config = network.IPAM.Config?.map((config) => {
    const subnet = tryParseCidr(config.Subnet ?? "");
    if (subnet === undefined || config.IPRange !== undefined || !fixed.some((ip) => contains(subnet, ip)))
      return config;
    const parts = [1, 2, 3]
      .filter((bits) => subnet.prefix + bits <= maxRangePrefix)
      .flatMap((bits) =>
        Array.from({ length: 2 ** bits }, (_, index) => ({
          address: nthAddress(subnet, (sizeOf(subnet) >> BigInt(bits)) * BigInt(index)),
          prefix: subnet.prefix + bits,
        })),
      );
    const free = parts.find((part) => !fixed.some((ip) => contains(part, ip)));
    return { ...config, IPRange: free && formatCidr(free) };
  });
  return { ...network, IPAM: { ...network.IPAM, Config } };
}

/** @returns the attachments, and the labels for fixed addresses. */
export function translateAttachments(
  { name, service }: { readonly name: string; readonly service: ComposeService },
  { project, refuse }: Translation,
): { readonly attachments: NonNullable<TaskTemplate["Networks"]>; readonly labels: Labels } {
  const { network_mode: mode, networks = {}, container_name: containerName } = service;
  if (mode === "host") return { attachments: [{ Target: "host" }], labels: {} };
  if (mode !== undefined) {
    const advice = mode.startsWith("service:")
      ? `to send its traffic through that service, use the label weft.egress=${mode}`
      : "remove the key, or use a network with internal: true";
    refuse("network_mode", `services cannot have the mode ${mode}: ${advice}`);
  }
  const linked = indexOf(project).linkAliases.get(name) ?? [];
  const joined = Object.entries(networks).map(([key, settings]) => ({
    ...settings,
    name: project.networks.get(key)?.name ?? key,
  }));
  return {
    attachments: joined.map((one) => {
      const serviceName = one.use_service_name_alias === false ? undefined : name;
      const names = [...(one.aliases ?? []), serviceName, containerName, ...linked].filter(
        (alias) => alias !== undefined,
      );
      return { Target: one.name, Aliases: [...new Set(names)], DriverOpts: one.driver_opts };
    }),
    labels: Object.fromEntries(
      joined.flatMap((one) => (one.ipv4_address === undefined ? [] : [[`weft.slot-ip.${one.name}`, one.ipv4_address]])),
    ),
  };
}
