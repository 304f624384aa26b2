// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import type { EndpointRequest } from "../model/model.ts";

export const endpointOptionKeys = {
  sysctls: "com.docker.network.endpoint.sysctls",
  interfaceName: "com.docker.network.endpoint.ifname",
} as const;

interface InterfaceSysctl {
  /** The key of a setting, with `IFNAME` or `ifname` in the place of the interface's name. */
  readonly key: string;
  readonly value: string;
}

/**
 * Parses `net.ipv4.conf.IFNAME.log_martians=1,…`. Invalid parts are skipped; `endpointOptionErrors` has refused them
 * before.
 */
export function endpointSysctls(options: EndpointRequest["driverOptions"]): readonly InterfaceSysctl[] {
  return texts(options).flatMap((text) => {
    const at = text.indexOf("=");
    return at < 0 || !isInterfaceSysctl(text) ? [] : [{ key: text.slice(0, at), value: text.slice(at + 1) }];
  });
}

/** The requested name for the container's interface; undefined if there is none. */
export function wantedInterface(options: EndpointRequest["driverOptions"]): string | undefined {
  const name = options[endpointOptionKeys.interfaceName];
  return name === undefined || name === "" ? undefined : name;
}

/** The problems of an endpoint's driver options, one on each line. Pure. */
export function endpointOptionErrors(options: EndpointRequest["driverOptions"]): readonly string[] {
  const sysctls = texts(options)
    .filter((text) => !isInterfaceSysctl(text) || !text.includes("="))
    .map(
      (text) =>
        `unrecognised network interface sysctl '${text}'; represent 'net.X.Y.ethN.Z=V' as 'net.X.Y.IFNAME.Z=V', 'X' must be 'ipv4', 'ipv6' or 'mpls'`,
    );
  const name = wantedInterface(options);
  const isName = name === undefined || (/^[^\s/:"\\]{1,15}$/.test(name) && name !== "lo" && !/^\.{1,2}$/.test(name));
  return isName ? sysctls : [...sysctls, `invalid interface name "${name}"`];
}

function texts(options: EndpointRequest["driverOptions"]): readonly string[] {
  const text = options[endpointOptionKeys.sysctls] ?? "";
  return text === "" ? [] : text.split(",");
}

/** compat: the command line tool writes options in lower case, so either spelling of IFNAME is fine. */
function isInterfaceSysctl(text: string): boolean {
  const [, kind, , name, setting] = text.split(".");
  return setting !== undefined && ["ipv4", "ipv6", "mpls"].includes(kind ?? "") && /^(IFNAME|ifname)$/.test(name ?? "");
}
