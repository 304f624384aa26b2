import type { Volume } from "../../../core/engine/mod.ts";
import { mapOrNull } from "../../../lib/base/go-json.ts";

export function volumeJson(volume: Volume): Readonly<Record<string, unknown>> {
  return {
    // compat: Docker's times have no fraction of a second.
    CreatedAt: volume.createdAt.replace(/\.\d+Z$/, "Z"),
    Driver: volume.driver,
    Labels: mapOrNull(volume.labels),
    Mountpoint: volume.mountpoint,
    Name: volume.name,
    Options: mapOrNull(volume.options),
    Scope: "local",
  };
}
