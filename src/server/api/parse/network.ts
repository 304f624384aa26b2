import * as z from "zod";
import type { IpamPoolSpec, NetworkSpec, Scope } from "../../../core/network/mod.ts";
import { decodeBody, flag, optionalFlag, text, textMap } from "../../../lib/api/go-json.ts";
import type { ApiVersion } from "../../../lib/api/version.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { type Cidr, type IpAddress, tryParseCidr, tryParseIp } from "../../../lib/base/ip.ts";
import { spellLabels, spellNetworkOptions } from "../../../lib/base/labels/stored-spellings.ts";
import { setOwn } from "../../../lib/base/records.ts";
import { lines } from "./endpoints.ts";

export const networkBody = z.object({
  Name: text,
  Driver: text,
  Scope: text,
  EnableIPv4: optionalFlag,
  EnableIPv6: optionalFlag,
  Internal: flag,
  Attachable: flag,
  Ingress: flag,
  ConfigOnly: flag,
  ConfigFrom: z
    .object({ Network: text })
    .nullish()
    .transform((value) => value ?? { Network: "" }),
  IPAM: z
    .object({
      Driver: text,
      Options: textMap,
      Config: z
        .array(z.object({ Subnet: text, IPRange: text, Gateway: text, AuxiliaryAddresses: textMap }))
        .nullish()
        .transform((value) => value ?? []),
    })
    .nullish(),
  Options: textMap,
  Labels: textMap,
});

type PoolBody = NonNullable<z.output<typeof networkBody>["IPAM"]>["Config"][number];

/**
 * Parses the body of `POST /networks/create`. Pure; the network module checks whether the parts of a pool fit together.
 */
export function parseNetwork(json: unknown, version: ApiVersion): NetworkSpec {
  const body = decodeBody(networkBody, json);
  if (body.Name.trim() === "") throw invalid("invalid name: name is empty");
  if (!["", "local", "swarm", "global"].includes(body.Scope)) throw invalid(`invalid scope: ${body.Scope}`);
  const driver = body.Driver === "" || body.Driver === "default" ? "bridge" : body.Driver;
  const ipamDriver = body.IPAM?.Driver ?? "";
  return {
    name: body.Name,
    driver,
    scope: body.Scope === "" ? undefined : (body.Scope as Scope),
    ipam: {
      driver: ipamDriver === "" ? "default" : ipamDriver,
      options: body.IPAM?.Options ?? {},
      pools: parsePools(body.IPAM?.Config ?? []),
    },
    // compat: this field is ignored before 1.48.
    enableIpv4: version < 48 || (body.EnableIPv4 ?? true),
    enableIpv6: body.EnableIPv6 ?? false,
    internal: body.Internal,
    attachable: body.Attachable,
    ingress: body.Ingress,
    configOnly: body.ConfigOnly,
    configFrom: body.ConfigFrom.Network === "" ? undefined : body.ConfigFrom.Network,
    options: spellNetworkOptions(body.Options),
    labels: spellLabels(body.Labels, "network"),
  };
}

function parsePools(pools: readonly PoolBody[]): readonly IpamPoolSpec[] {
  const problems: string[] = [];
  const cidr = (what: string, value: string): Cidr | undefined => {
    const parsed = tryParseCidr(value);
    if (parsed === undefined) problems.push(`invalid ${what} ${value}: invalid CIDR block notation`);
    return parsed;
  };
  const address = (what: string, value: string, shown: string): IpAddress | undefined => {
    const parsed = tryParseIp(value);
    if (parsed === undefined) problems.push(`invalid ${what} ${shown}: invalid address`);
    return parsed;
  };
  const parsed = pools
    .filter((pool) => pool.Subnet !== "" || pool.Gateway !== "" || pool.IPRange !== "")
    .map((pool): IpamPoolSpec => {
      const subnet = cidr("subnet", pool.Subnet);
      const ipRange = pool.IPRange === "" ? undefined : cidr("ip-range", pool.IPRange);
      const gateway = pool.Gateway === "" ? undefined : address("gateway", pool.Gateway, pool.Gateway);
      const auxiliary: Record<string, IpAddress> = {};
      for (const [name, value] of Object.entries(pool.AuxiliaryAddresses)) {
        const ip = address("auxiliary address", value, name);
        if (ip !== undefined) setOwn(auxiliary, name, ip);
      }
      return {
        ...(subnet === undefined ? {} : { subnet }),
        ...(ipRange === undefined ? {} : { ipRange }),
        ...(gateway === undefined ? {} : { gateway }),
        auxiliary,
      };
    });
  if (problems.length > 0) throw invalid(`invalid network config:\n${lines(problems)}`);
  return parsed;
}
