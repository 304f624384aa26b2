// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import type { Driver } from "../driver.ts";
import { type ParentDriverDeps, parentDriver } from "../parent/driver.ts";
import { dummyName } from "../parent/parent.ts";
import { parseIpvlanOptions } from "./options.ts";

/**
 * The driver for containers with their own IP address behind the hardware address of a host's interface (reference:
 * network-data-plane 10.3).
 */
export function ipvlanDriver(deps: ParentDriverDeps): Driver {
  return parentDriver(
    {
      name: "ipvlan",
      parse: parseIpvlanOptions,
      conflict(requested, other) {
        const { parent } = parseIpvlanOptions(requested);
        return `network ${dummyName("ipvlan", other.id)} is already using parent interface ${parent}`;
      },
      link(network, endpoint, parent) {
        const { mode, flag, mtuBytes } = parseIpvlanOptions(network.spec.options);
        const name = endpoint.interfaceName;
        return { type: "ipvlan", name, parent, mode, flag, ...(mtuBytes !== undefined && { mtuBytes }) };
      },
    },
    deps,
  );
}
