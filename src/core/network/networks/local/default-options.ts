// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import type { IpAddress } from "../../../../lib/base/ip.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import { gatewayBridgeName } from "../../drivers/bridge/gateway-bridge.ts";
import { bridgeOptionKeys, parseBridgeOptions } from "../../drivers/bridge/options.ts";
import type { NetworksConfig } from "../../model/config.ts";
import type { NetworkSpec } from "../../model/model.ts";

export const enableKeys = { ipv4: "com.docker.network.enable_ipv4", ipv6: "com.docker.network.enable_ipv6" } as const;

/**
 * A spec with the options that the daemon gives to every new network of its driver, and with the families they name.
 * Pure.
 */
export function withDefaultOptions(spec: NetworkSpec, defaults: NetworksConfig["networkOptions"]): NetworkSpec {
  // A configuration-only network has no options except those that were requested.
  const more = spec.configFrom === undefined ? (getOwn(defaults, spec.driver) ?? {}) : {};
  const options = { ...more, ...spec.options };
  return {
    ...spec,
    options,
    enableIpv4: spec.enableIpv4 && (flagOf(options, enableKeys.ipv4) ?? true),
    enableIpv6: spec.enableIpv6 || (flagOf(options, enableKeys.ipv6) ?? false),
  };
}

/**
 * A new local network with the daemon's setting `ip`, unless it names an address for published ports itself.
 * docker_gwbridge does not get it, because services publish their ports there too. Pure.
 */
export function withPublishAddress(spec: NetworkSpec, address: IpAddress | undefined): NetworkSpec {
  const canPublish = spec.driver === "bridge" && !spec.internal && spec.name !== gatewayBridgeName;
  if (address === undefined || !canPublish) return spec;
  if (parseBridgeOptions(spec.options).publishAddress !== undefined) return spec;

  return { ...spec, options: { ...spec.options, [bridgeOptionKeys.hostBinding]: address } };
}

function flagOf(options: NetworkSpec["options"], key: string): boolean | undefined {
  const text = getOwn(options, key);
  if (text === undefined || text === "") return undefined;
  if (/^(1|t|T|TRUE|true|True)$/.test(text)) return true;
  if (/^(0|f|F|FALSE|false|False)$/.test(text)) return false;
  throw new EngineError("invalid", `driver-opt ${JSON.stringify(key)} is not a valid bool`);
}
