import { parseRegistryAuth } from "../../../core/engine/mod.ts";
import type { Call } from "../../../lib/api/call.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { ApiModules } from "../modules.ts";

/** Since this version clients look up the image's digest themselves. */
const clientsPin = 30;

/**
 * Replaces the service's image by its digest for old clients, so that all nodes run the same image. If no registry
 * answers, the name stays, with a warning.
 */
export async function pinImage(
  spec: ServiceSpec,
  call: Call,
  modules: ApiModules,
): Promise<{ readonly spec: ServiceSpec; readonly warnings: readonly string[] | null }> {
  const { task } = spec;
  if (call.version >= clientsPin || task?.runtime.case !== "container") return { spec, warnings: null };
  const { image } = task.runtime.value;
  if (image === "" || image.includes("@")) return { spec, warnings: null };
  const tagged = /:[^/]*$/.test(image) ? image : `${image}:latest`;
  try {
    const auth = parseRegistryAuth(call.headers["x-registry-auth"]);
    const { digest } = await modules.images.distribution(tagged, auth, call.gone);
    if (digest === "") throw new EngineError("not-found", `no digest of ${tagged}`);
    const container = { ...task.runtime.value, image: `${tagged}@${digest}` };
    return { spec: { ...spec, task: { ...task, runtime: { case: "container", value: container } } }, warnings: null };
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    modules.log.debug("not pinned", { image, reason: error.message });
    return { spec, warnings: [warning(image)] };
  }
}

/** compat: */
function warning(image: string): string {
  return [
    `image ${image} could not be accessed on a registry to record`,
    `its digest. Each node will access ${image} independently,`,
    "possibly leading to different nodes running different",
    "versions of the image.\n",
  ].join("\n");
}
