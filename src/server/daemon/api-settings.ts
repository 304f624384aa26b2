import { formatCidr } from "../../lib/base/ip.ts";
import { getOwn } from "../../lib/base/records.ts";
import { shownUrl } from "../../lib/base/shown-url.ts";
import type { ApiSettings } from "../api/mod.ts";
import { cgroupDriverOf } from "./cgroup-driver.ts";
import type { DaemonConfig } from "./config.ts";
import { containerDefaults } from "./container-defaults.ts";
import { usualRuntimeOf } from "./runtime-config.ts";

/** The part of the configuration that the API needs, completed from the `environment`. */
export function apiSettings(
  config: DaemonConfig,
  environment: Readonly<Record<string, string | undefined>> = process.env,
): ApiSettings {
  const proxy = (name: string) =>
    getOwn(config.registry.proxyEnvironment, name) ||
    getOwn(environment, name) ||
    getOwn(environment, name.toLowerCase()) ||
    "";
  return {
    debug: config.debug,
    minimumApiVersion: config.minimumApiVersion,
    authorizationPlugins: config.authorizationPlugins,
    labels: config.labels,
    genericResources: config.genericResources,
    dataRoot: config.dataRoot,
    execRoot: config.execRoot,
    usualRuntime: usualRuntimeOf(config.runtime),
    runtimes: config.runtime.runtimes,
    liveRestore: config.liveRestore,
    experimental: config.experimental,
    insecureRegistries: config.registry.insecureRegistries,
    registryMirrors: config.registry.mirrors.map(shownUrl),
    httpProxy: shownUrl(proxy("HTTP_PROXY")),
    httpsProxy: shownUrl(proxy("HTTPS_PROXY")),
    noProxy: proxy("NO_PROXY"),
    containers: containerDefaults(config),
    cdiDirectories: config.runtime.cdiDirectories,
    initPath: config.runtime.initPath === "" ? "docker-init" : config.runtime.initPath,
    apparmorProfile: config.runtime.apparmorProfile,
    seccompProfile: config.runtime.seccompProfile,
    cgroupDriver: cgroupDriverOf(config.runtime).name,
    addressPools: (config.networks.defaultAddressPools ?? []).map((pool) => ({
      base: formatCidr(pool.base),
      size: pool.size,
    })),
    swarmAdvertiseAddress: config.swarmAdvertiseAddress,
    clusterStore: config.clusterStore && { url: config.clusterStore.url, advertise: config.clusterStore.advertise },
    warnings: config.warnings.map((warning) => `WARNING: ${warning}`),
  };
}
