import type { KernelObject, Netns } from "../../core/kernel/mod.ts";
import { EngineError } from "../../lib/base/errors.ts";
import {
  type Cidr,
  type IpAddress,
  type MacAddress,
  nthAddress,
  parseCidr,
  parseIp,
  parseMac,
  tryParseCidr,
} from "../../lib/base/ip.ts";
import { readOrUndefined } from "../../lib/base/read-text.ts";
import { gatewayOf, labPrefixLength, usualSubnet } from "./subnets.ts";

/** The names and directories of a lab. Labs with different names are independent. */
export interface Lab {
  readonly name: string;
  /** The directory for data roots. It is on a disk, or on tmpfs if the disk is an overlay. */
  readonly dataDirectory: string;
  /** The directory for exec roots, sockets, pid files and logs. */
  readonly runDirectory: string;
  /** The namespace with the lab's bridge `br0`. */
  readonly switchNamespace: string;
  /** The subnet of the hosts' addresses. */
  readonly subnet: Cidr;
  /** Whether this machine gets an interface in the lab's network, so that its browsers reach the hosts. */
  readonly isReachable?: boolean;
  /** Whether hosts have a second interface, `eth1`, on a network of its own. */
  readonly hasDataNetwork?: boolean;
  /** Whether the hosts use a name server in the switch, which knows no names. */
  readonly hasNameServer?: boolean;
  /** Flags for every host's weftd, besides the lab's own. */
  readonly flags?: readonly string[];
  /** The command that starts weftd, if it is not this installation's. */
  readonly launcher?: readonly string[] | undefined;
}

export interface LabHost {
  readonly number: number;
  readonly namespace: string;
  readonly hostname: string;
  readonly address: IpAddress;
  /** The address of `eth1`, in labs that have a data network. */
  readonly dataAddress: IpAddress;
  readonly dataRoot: string;
  readonly execRoot: string;
  readonly pidFile: string;
  readonly socket: string;
  readonly logFile: string;
  /** A file with further flags for the host's weftd, as JSON. Without the file there are none. */
  readonly flagsFile: string;
}

/** The limit is there because 110 + number must be an address of the lab's subnet. */
export const maxHosts = 100;

/**
 * The names and paths of the lab that `WEFT_LAB` names (default `weft`), below `WEFT_LAB_DIR` (default
 * `/var/lib/weft-lab`).
 */
export function openLabPaths(environment: Readonly<Record<string, string | undefined>>): Lab {
  const name = environment["WEFT_LAB"] ?? "weft";
  if (!/^[a-z][a-z0-9-]{0,9}$/.test(name)) {
    throw new EngineError(
      "invalid",
      `invalid lab name "${name}" in WEFT_LAB: expected up to 10 lower-case letters, digits and dashes`,
    );
  }
  const dataDirectory = `${environment["WEFT_LAB_DIR"] ?? "/var/lib/weft-lab"}/${name}`;
  return {
    name,
    dataDirectory,
    runDirectory: `/run/weft-lab/${name}`,
    switchNamespace: `${name}sw`,
    subnet: subnetIn(dataDirectory) ?? usualSubnet,
  };
}

/** The file with the subnet of a lab that this machine is connected to. Without it the lab has the usual one. */
export function subnetFile({ dataDirectory }: Pick<Lab, "dataDirectory">): string {
  return `${dataDirectory}/subnet`;
}

function subnetIn(dataDirectory: string): Cidr | undefined {
  const text = readOrUndefined(subnetFile({ dataDirectory }));
  return text === undefined ? undefined : tryParseCidr(text.trim());
}

export function labHost(lab: Lab, number: number): LabHost {
  const run = `${lab.runDirectory}/${number}`;
  return {
    number,
    namespace: `${lab.name}${number}`,
    hostname: `host${number}`,
    address: nthAddress(lab.subnet, 110n + BigInt(number)),
    dataAddress: parseIp(`10.31.10.${110 + number}`),
    dataRoot: `${lab.dataDirectory}/${number}`,
    execRoot: `${run}/exec`,
    pidFile: `${run}/pid`,
    socket: `${run}/docker.sock`,
    logFile: `${run}/log`,
    flagsFile: `${lab.dataDirectory}/${number}.flags`,
  };
}

export function namespacePath(name: string): string {
  return `/run/netns/${name}`;
}

/**
 * The kernel objects of the lab's switch: a namespace with a bridge that is also the hosts' default gateway, and another
 * bridge for the data network. Pure.
 */
export function switchState(lab: Lab): readonly KernelObject[] {
  const ns = { path: namespacePath(lab.switchNamespace) };
  return [
    { kind: "netns", path: ns.path },
    { kind: "link", ns, link: { type: "loopback" } },
    // Without an address of its own, the gateway would get another one when a host is unplugged.
    { kind: "link", ns, link: { type: "bridge", name: "br0", mtuBytes: 1500, mac: hostMac(0, 0) } },
    { kind: "address", ns, link: "br0", address: { address: gatewayOf(lab.subnet), prefix: labPrefixLength } },
    ...(lab.hasDataNetwork === true
      ? ([{ kind: "link", ns, link: { type: "bridge", name: "br1", mtuBytes: 1500 } }] as const)
      : []),
  ];
}

/**
 * The kernel objects of a host: a namespace whose `eth0` is connected to the switch, and with a data network also
 * `eth1`. Pure.
 */
export function hostState(lab: Lab, host: LabHost): readonly KernelObject[] {
  const ns: Netns = { path: namespacePath(host.namespace) };
  const switchNs: Netns = { path: namespacePath(lab.switchNamespace) };
  const cable = (name: string, master: string, interfaceName: string, wire: number): KernelObject => ({
    kind: "link",
    ns: switchNs,
    link: {
      type: "veth",
      name: `${name}${host.number}`,
      mtuBytes: 1500,
      master,
      peer: { ns, name: interfaceName, mac: hostMac(wire, host.number) },
    },
  });
  return [
    { kind: "netns", path: ns.path },
    { kind: "link", ns, link: { type: "loopback" } },
    cable("p", "br0", "eth0", 0),
    ...(lab.hasDataNetwork === true
      ? ([
          cable("d", "br1", "eth1", 1),
          { kind: "address", ns, link: "eth1", address: { address: host.dataAddress, prefix: labPrefixLength } },
        ] as const)
      : []),
    { kind: "address", ns, link: "eth0", address: { address: host.address, prefix: labPrefixLength } },
    {
      kind: "route",
      ns,
      route: { destination: parseCidr("0.0.0.0/0"), gateway: gatewayOf(lab.subnet), link: "eth0" },
    },
  ];
}

function hostMac(wire: number, number: number): MacAddress {
  return parseMac(`02:1a:b0:00:0${wire}:${number.toString(16).padStart(2, "0")}`);
}

/** The exports that the conformance scripts read, and `DOCKER_HOST` if a host is chosen. Pure. */
export function environmentLines(lab: Lab, hosts: readonly LabHost[], chosen: LabHost | undefined): readonly string[] {
  const lines = hosts.flatMap((host) => [
    `export H${host.number}=unix://${host.socket} NS${host.number}=${host.namespace} IP${host.number}=${host.address}`,
  ]);
  lines.push(`export IMAGE=toolbox:latest LABSW=${lab.switchNamespace}`);
  if (chosen !== undefined) lines.push(`export DOCKER_HOST=unix://${chosen.socket}`);
  return lines;
}
