import * as z from "zod";
import type { EndpointRequest } from "../../../core/network/mod.ts";
import { integer, text, textMap, texts } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { type IpAddress, type MacAddress, tryParseIp, tryParseMac } from "../../../lib/base/ip.ts";

export const endpointBody = z
  .object({
    IPAMConfig: z.object({ IPv4Address: text, IPv6Address: text, LinkLocalIPs: texts }).nullish(),
    Links: texts,
    Aliases: texts,
    MacAddress: text,
    DriverOpts: textMap,
    GwPriority: integer,
  })
  .nullish();

type EndpointBody = z.output<typeof endpointBody>;

/** @throws {EngineError} `invalid`, with `invalid endpoint settings:` and a line for each problem. */
export function parseEndpoint(network: string, body: EndpointBody): EndpointRequest {
  const problems: string[] = [];
  const address = (value: string, family: 4 | 6): IpAddress | undefined => {
    if (value === "") return undefined;
    const ip = tryParseIp(value);
    if (ip === undefined || ip.includes(":") !== (family === 6)) {
      problems.push(`invalid IPv${family} address: ${value}`);
      return undefined;
    }
    return ip;
  };
  const ipv4 = address(body?.IPAMConfig?.IPv4Address ?? "", 4);
  const ipv6 = address(body?.IPAMConfig?.IPv6Address ?? "", 6);
  const linkLocal = (body?.IPAMConfig?.LinkLocalIPs ?? []).flatMap((text) => {
    const ip = tryParseIp(text);
    if (ip === undefined) problems.push(`invalid link-local IP address: ${text}`);
    return ip ?? [];
  });
  if (problems.length > 0) throw invalid(`invalid endpoint settings:\n${lines(problems)}`);
  return {
    network,
    ipv4,
    ipv6,
    mac: parseMac(body?.MacAddress ?? ""),
    aliases: body?.Aliases ?? [],
    links: body?.Links ?? [],
    driverOptions: body?.DriverOpts ?? {},
    gatewayPriority: body?.GwPriority ?? 0,
    ...(linkLocal.length === 0 ? {} : { linkLocal }),
  };
}

/** Docker's form of several errors: a single one as it is, otherwise a list. */
export function lines(problems: readonly string[]): string {
  return problems.length === 1 ? (problems[0] as string) : problems.map((problem) => `* ${problem}`).join("\n");
}

function parseMac(value: string): MacAddress | undefined {
  if (value === "") return undefined;
  const mac = tryParseMac(value);
  if (mac === undefined) throw invalid(`invalid MAC address ${value}`);
  return mac;
}
