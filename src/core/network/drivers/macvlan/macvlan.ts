import type { Driver } from "../driver.ts";
import { type ParentDriverDeps, parentDriver } from "../parent/driver.ts";
import { parseMacvlanOptions } from "./options.ts";

/**
 * The driver for containers with their own hardware address on the network of a host's interface (reference:
 * network-data-plane 10.2).
 */
export function macvlanDriver(deps: ParentDriverDeps): Driver {
  return parentDriver(
    {
      name: "macvlan",
      parse: parseMacvlanOptions,
      conflict(requested, other) {
        const { parent, mode } = parseMacvlanOptions(requested);
        // compat: both texts
        if (mode === "passthru") {
          return `cannot use mode passthru, macvlan network ${other.id} is already using parent interface ${parent}`;
        }
        return parseMacvlanOptions(other.spec.options).mode === "passthru"
          ? `macvlan network ${other.id} is already using parent interface ${parent} in mode passthru`
          : undefined;
      },
      link(network, endpoint, parent) {
        const { mode, mtuBytes } = parseMacvlanOptions(network.spec.options);
        const { interfaceName: name, mac } = endpoint;
        return {
          type: "macvlan",
          name,
          parent,
          mode,
          ...(mac !== undefined && { mac }),
          ...(mtuBytes !== undefined && { mtuBytes }),
        };
      },
    },
    deps,
  );
}
