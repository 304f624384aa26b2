import { endpointSysctls } from "../drivers/endpoint-options.ts";
import type { EndpointRequest, SandboxRequest } from "../model/model.ts";

/** Whether `--sysctl net.ipv6.conf.NAME.disable_ipv6=1` disables IPv6 for an interface, or for `all`. Pure. */
export function isIpv6Off({ sysctls }: Pick<SandboxRequest, "sysctls">, name: string): boolean {
  return Object.entries(sysctls).some(
    ([key, value]) => key.replaceAll("/", ".") === `net.ipv6.conf.${name}.disable_ipv6` && Number(value) !== 0,
  );
}

/** Removes the IPv6 address from an endpoint whose interface has IPv6 disabled. Pure. */
export function refusesIpv6(
  sandbox: Pick<SandboxRequest, "sysctls">,
  { driverOptions }: Pick<EndpointRequest, "driverOptions">,
  interfaceName: string,
): boolean {
  const own = endpointSysctls(driverOptions).map(({ key, value }) => [key.replace(/\.ifname\./i, ".own."), value]);
  return (
    isIpv6Off(sandbox, "all") ||
    isIpv6Off(sandbox, interfaceName) ||
    isIpv6Off({ sysctls: Object.fromEntries(own) }, "own")
  );
}
