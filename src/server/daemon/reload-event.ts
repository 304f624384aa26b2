import type { EngineEvent } from "../../core/engine/mod.ts";
import { shownUrl } from "../../lib/base/shown-url.ts";
import type { DaemonConfig } from "./config.ts";
import { usualRuntimeOf } from "./runtime-config.ts";

/** The attributes of a reload event, which have dockerd's names and the current values. Pure. */
export function reloadAttributes(config: DaemonConfig): EngineEvent["attributes"] {
  const { registry, runtime } = config;
  const runtimes = Object.entries(runtime.runtimes).map(
    ([name, entry]) => `${name}:${"path" in entry ? entry.path : entry.runtimeType}`,
  );
  return {
    debug: String(config.debug),
    "default-ipc-mode": runtime.ipcMode,
    "default-runtime": usualRuntimeOf(runtime),
    "default-shm-size": String(config.defaultShmSizeBytes),
    "insecure-registries": JSON.stringify(registry.insecureRegistries),
    labels: JSON.stringify(config.labels),
    "live-restore": String(config.liveRestore),
    "max-concurrent-downloads": String(registry.maximumConcurrentDownloads),
    "max-concurrent-uploads": String(registry.maximumConcurrentUploads),
    "max-download-attempts": String(registry.maximumTransferAttempts),
    "registry-mirrors": JSON.stringify(registry.mirrors.map(shownUrl)),
    runtimes: runtimes.join(" "),
    "shutdown-timeout": String(config.shutdownTimeoutSeconds),
  };
}
