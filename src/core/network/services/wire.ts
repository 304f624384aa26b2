import type { IpAddress } from "../../../lib/base/ip.ts";
import type { DnsPart } from "../dns/wire.ts";
import { ipv6For } from "../drivers/overlay/mod.ts";
import type { DriversPart } from "../drivers/wire.ts";
import type { Host } from "../model/host.ts";
import type { NetworksPart } from "../networks/wire.ts";
import { Balancers } from "./balancers.ts";
import { DeclaredServices } from "./declared-services.ts";
import { Discovery } from "./discovery.ts";
import { ServiceFollowers } from "./followers.ts";
import { HeldServices } from "./held-services.ts";
import { ServiceTable } from "./service-table.ts";
import { SettingsTable } from "./settings-table.ts";

export type ServicesPart = ReturnType<typeof wireServices>;

export function wireServices(parts: Host & DriversPart & DnsPart & NetworksPart) {
  const { catalogue, names, dataPath, clock } = parts;
  const settings = new SettingsTable(parts);
  const ipv6Of = (networkId: string, address: IpAddress) => {
    const network = catalogue.network(networkId);
    return network && ipv6For(network, address)?.address;
  };
  const services = new ServiceTable(settings, (id) => catalogue.endpoint(id)?.request.task, dataPath, ipv6Of);
  const held = new HeldServices(clock);
  const declared = new DeclaredServices({ names, settings, held });
  const balancers = new Balancers({ ...parts, services, declared });
  const followers = new ServiceFollowers({ ...parts, services, held });
  const discovery = new Discovery({ names, services, balanced: () => balancers.settled() });
  return { settings, services, held, declared, balancers, followers, discovery };
}
