// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import { isInterfaceName } from "../../firewall/interface-name.ts";
import type { NetworkSpec } from "../../model/model.ts";

/** The two drivers whose networks have a parent interface. */
export type ParentDriverName = "macvlan" | "ipvlan";

/** Prefixes of the dummy interface below a network without a parent: `dm-<id>` and `di-<id>`. */
const dummyPrefixes = { macvlan: "dm-", ipvlan: "di-" } as const;

export function dummyName(driver: ParentDriverName, networkId: string): string {
  return `${dummyPrefixes[driver]}${networkId.slice(0, 12)}`;
}

/**
 * Parses `-o parent=`. If undefined, the network uses a dummy link and has no way to the outside.
 * @throws {EngineError} `invalid`.
 */
export function parseParent(driver: ParentDriverName, options: NetworkSpec["options"]): string | undefined {
  const parent = options["parent"];
  if (parent === undefined || parent === "") return undefined;
  if (parent === "lo") throw new EngineError("invalid", `loopback interface is not a valid ${driver} parent link`);
  if (!isInterfaceName(parent)) {
    throw new EngineError("invalid", `invalid parent interface name ${JSON.stringify(parent)}: not an interface name`);
  }
  return parent;
}

interface SubInterface {
  readonly master: string;
  readonly vlanId: number;
}

/**
 * Parses the name of a sub-interface such as `eth0.50`, which will be created because the host does not have it.
 * @throws {EngineError} `invalid`, in Docker's words.
 */
export function parseSubInterface(name: string): SubInterface {
  const refuse = (text: string) => new EngineError("invalid", text);
  // compat: all texts
  if (!name.includes(".")) throw refuse(`invalid subinterface vlan name ${name}, example formatting is eth0.10`);
  const [master, number, ...rest] = name.split(".");
  if (master === undefined || master === "" || number === undefined || rest.length > 0) {
    throw refuse(`required interface name format is: name.vlan_id, ex. eth0.10 for vlan 10, instead received ${name}`);
  }
  if (!/^[+-]?\d+$/.test(number)) {
    throw refuse(`unable to parse a valid vlan id from: ${number} (ex. eth0.10 for vlan 10)`);
  }
  const vlanId = Number(number);
  if (vlanId < 1 || vlanId > 4094) throw refuse(`vlan id must be between 1-4094, received: ${vlanId}`);
  return { master, vlanId };
}

/** The MTU of the containers' interfaces; undefined for the parent's. @throws {EngineError} `invalid`. */
export function parseLinkMtu(options: NetworkSpec["options"]): number | undefined {
  const key = "com.docker.network.driver.mtu";
  const text = options[key];
  if (text === undefined || text === "" || text === "0") return undefined;
  const mtuBytes = Number(text);
  if (!/^\d+$/.test(text) || mtuBytes < 68 || mtuBytes > 65535) {
    throw new EngineError("invalid", `invalid ${key} value: ${text}: expected a number of bytes from 68 to 65535`);
  }
  return mtuBytes;
}
