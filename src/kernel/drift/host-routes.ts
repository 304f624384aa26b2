import { isLinkLocal } from "../../base/ip.ts";
import type { RouteInfo } from "../kernel.ts";
import type { LinkRecord } from "../netlink/link.ts";
import { mainTable, type RouteRecord } from "../netlink/route.ts";
import type { DriftEvent } from "./events.ts";

/** Reads the complete state, at the start and after lost events. */
export interface RouteSource {
  links(): readonly LinkRecord[];
  routes(): readonly RouteRecord[];
}

/**
 * The host's unicast routes of the main table, kept up to date by events, so that reading them needs no dump.
 * Link-local routes are left out, because every link has them.
 */
export class HostRoutes {
  readonly #source: RouteSource;
  readonly #names = new Map<number, string>();
  readonly #routes = new Map<string, RouteRecord>();
  #isKnown = false;

  constructor(source: RouteSource) {
    this.#source = source;
  }

  seen(events: readonly DriftEvent[]): void {
    if (!this.#isKnown) return;
    for (const event of events) {
      if (event.kind === "lost") {
        this.#isKnown &&= event.of !== "route";
      } else if (event.kind === "link" && event.ns === "host") this.#seeLink(event.record, event.change);
      else if (event.kind === "route-new" && event.ns === "host") this.#add(event.route);
      else if (event.kind === "route-gone" && event.ns === "host") this.#routes.delete(keyOf(event.route));
    }
  }

  list(): readonly RouteInfo[] {
    if (!this.#isKnown) this.#reload();
    return [...this.#routes.values()].flatMap(({ destination, gateway, linkIndex, isConnected }) => {
      const link = this.#names.get(linkIndex ?? -1);
      return link === undefined ? [] : [{ destination, gateway, link, isConnected }];
    });
  }

  #reload(): void {
    this.#names.clear();
    this.#routes.clear();
    for (const { index, name } of this.#source.links()) this.#names.set(index, name);
    for (const route of this.#source.routes()) this.#add(route);
    this.#isKnown = true;
  }

  #add(route: RouteRecord): void {
    if (route.table === mainTable && !isLinkLocal(route.destination.address)) this.#routes.set(keyOf(route), route);
  }

  #seeLink({ index, name, up }: LinkRecord, change: "gone" | "down" | "other"): void {
    if (change === "gone") this.#names.delete(index);
    else this.#names.set(index, name);
    if (change === "other" && up) return;
    // IPv4 routes disappear with their link without an event.
    for (const [key, { linkIndex }] of this.#routes) if (linkIndex === index) this.#routes.delete(key);
  }
}

function keyOf({ destination, gateway, linkIndex, table }: RouteRecord): string {
  return `${table} ${destination.address}/${destination.prefix} ${gateway ?? ""} ${linkIndex ?? ""}`;
}
