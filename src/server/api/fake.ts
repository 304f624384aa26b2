import { completeCgroups } from "../../core/engine/mod.ts";
import { systemClock } from "../../lib/base/clock.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { silentLog } from "../../lib/base/log.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import { BuildClients } from "./buildkit/mod.ts";
import { EventLog } from "./event-log.ts";
import { FakeContainers } from "./fake-containers.ts";
import { fakeHost, fakeSettings } from "./fake-facts.ts";
import { FakeImages, fakeVolumes } from "./fake-images.ts";
import { FakeNetworks } from "./fake-networks.ts";
import { FakeSwarm } from "./fake-swarm.ts";
import { helpersForFeatures } from "./feature-helpers.ts";
import type { ApiModules, ApiSettings } from "./modules.ts";

/** The modules for tests of the API. They only keep in memory what they are sent, and run nothing. */
export interface FakeModules extends ApiModules {
  readonly containers: FakeContainers;
  readonly images: FakeImages;
  readonly networks: FakeNetworks;
  readonly swarm: FakeSwarm;
}

export function fakeModules(settings: Partial<ApiSettings> = {}, features: readonly Feature[] = []): FakeModules {
  const events = new EventLog();
  const networks = new FakeNetworks();
  return {
    containers: new FakeContainers(networks),
    images: new FakeImages(),
    builds: {
      build: async () => "",
      buildPlatforms: async () => undefined,
      describe: async () => ({ text: "", advice: [], plan: undefined, fault: undefined }),
      prune: async () => 0,
      cache: async () => undefined,
    },
    buildClients: new BuildClients(systemClock),
    volumes: fakeVolumes(),
    networks,
    swarm: new FakeSwarm(),
    features,
    ...helpersForFeatures({ events, clock: systemClock }),
    plugins: { activate: noPlugins, call: noPlugins },
    events,
    host: fakeHost,
    cgroups: completeCgroups,
    runc: async () => ({ version: "1.1.5", source: "1.1.5-1" }),
    settings: () => ({ ...fakeSettings, ...settings }),
    clock: systemClock,
    log: silentLog,
    diskReserve: { release: async () => {} },
    recentLines: { list: () => [] },
    unappliedSettings: () => [],
  };
}

const noPlugins = () => Promise.reject(new EngineError("not-found", "these modules are in memory alone"));
