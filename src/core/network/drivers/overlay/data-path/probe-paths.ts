import type { IpAddress } from "../../../../../lib/base/ip.ts";
import type { Netns } from "../../../../kernel/mod.ts";
import { isPolicyLabel } from "../../../labels/policy.ts";
import type { KnownRecords } from "../../../model/host.ts";
import type { Network, Sandbox } from "../../../model/model.ts";
import { ingressSandboxId } from "../../../model/scope.ts";
import { parseOverlayOptions } from "../options.ts";
import type { DataPathMonitor } from "./monitor.ts";

/** From a namespace of this host through an overlay to an endpoint of another host. */
export interface ProbePath {
  readonly ns: Exclude<Netns, "host">;
  readonly address: IpAddress;
  /** Whether that is a Weft node's own endpoint. Otherwise it is a container, which may have a firewall or end. */
  readonly isEntry: boolean;
}

interface ProbePathsDeps {
  readonly monitor: Pick<DataPathMonitor, "remoteHosts" | "steps" | "peerChanges">;
  readonly catalogue: Pick<KnownRecords, "networks" | "endpointsOn">;
  readonly sandbox: (id: string) => Pick<Sandbox, "netnsPath"> | undefined;
}

/** Where probes can reach other hosts: on ingress, or between the containers of a cluster store, which has no ingress. */
export class ProbePaths {
  readonly #deps: ProbePathsDeps;

  constructor(deps: ProbePathsDeps) {
    this.#deps = deps;
  }

  /** The data path addresses of the hosts with an endpoint on any overlay here. */
  hosts(): readonly IpAddress[] {
    return this.#deps.monitor.remoteHosts.hosts();
  }

  /** The settings that hold for all paths; undefined if this host has no overlay for probes. */
  overlay(): { readonly mtuBytes: number; readonly isEncrypted: boolean } | undefined {
    const options = this.#networks().map(({ spec }) => parseOverlayOptions(spec.options));
    if (options.length === 0) return undefined;
    return {
      mtuBytes: Math.min(...options.map(({ mtuBytes }) => mtuBytes)),
      isEncrypted: options.some(({ encrypted }) => encrypted),
    };
  }

  /** Each endpoint that can send or answer is in one of them. */
  pathsTo(host: IpAddress): readonly ProbePath[] {
    const endpoints = this.#deps.monitor.remoteHosts.endpointsOn(host);
    return this.#networks().flatMap((network) => {
      // Policy may keep the tasks of a Weft node from answering on ingress.
      const peers = endpoints
        .filter((endpoint) => endpoint.network.id === network.id)
        .map(({ peer }) => peer)
        .filter(({ isEntry, isWeft }) => !network.spec.ingress || isEntry === true || isWeft !== true);
      const sources = this.#sourcesOn(network);

      return Array.from({ length: Math.max(peers.length, sources.length) }).flatMap((_, at) => {
        const [peer, path] = [peers[at % peers.length], sources[at % sources.length]];
        if (peer === undefined || path === undefined) return [];
        return { ns: { path }, address: peer.address.address, isEntry: peer.isEntry === true };
      });
    });
  }

  /** Calls the listener when the data path's own probes are sent, with the hosts that have not answered the last one. */
  onProbes(listener: (missed: readonly IpAddress[]) => void): Disposable {
    return this.#deps.monitor.steps.listen(listener);
  }

  /** Calls the listener when `hosts` may have changed. */
  onChange(listener: () => void): Disposable {
    return this.#deps.monitor.peerChanges.listen(listener);
  }

  #networks(): readonly Network[] {
    return this.#deps.catalogue
      .networks()
      .filter((network) => canCarryProbes(network) && this.#sourcesOn(network).length > 0);
  }

  #sourcesOn({ id, spec }: Network): readonly string[] {
    const { catalogue, sandbox } = this.#deps;
    const sandboxIds = spec.ingress ? [ingressSandboxId] : catalogue.endpointsOn(id).map(({ sandboxId }) => sandboxId);
    return sandboxIds.flatMap((sandboxId) => sandbox(sandboxId)?.netnsPath ?? []);
  }
}

function canCarryProbes({ scope, spec }: Network): boolean {
  if (spec.ingress) return true;
  return scope === "global" && spec.driver === "overlay" && !Object.keys(spec.labels).some(isPolicyLabel);
}
