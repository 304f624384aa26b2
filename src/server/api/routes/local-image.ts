// The API's part of images without a registry: the manager that gets a request decides what the image's name means.
import { create } from "@bufbuild/protobuf";
import { EngineError, hasCode } from "../../../lib/base/errors.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { PlacementSchema, PlatformSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import {
  indexOf,
  localImageLabel,
  localImagesOf,
  nameOfService,
  type View,
  wantsLocalImage,
} from "../../../swarm/shared/mod.ts";
import type { ApiModules } from "../modules.ts";

/**
 * Adds the id and the platform of this manager's image to a service with the label. An id that the service has already
 * stays, so that scaling it never changes its image.
 * @throws {EngineError} `not-found` if this manager lacks the image.
 */
export async function pinLocalImage(
  spec: ServiceSpec,
  { before, images }: { readonly before: Service | undefined } & Pick<ApiModules, "images">,
): Promise<ServiceSpec> {
  const { task } = spec;
  if (task?.runtime.case !== "container") return spec;
  if (!wantsLocalImage(spec.annotations)) return withInheritedImage(spec, before?.spec);
  const [name = "", digest] = task.runtime.value.image.split("@");
  if (digest !== undefined && before !== undefined && localImagesOf(before).includes(digest)) return spec;
  const find = (term: string) =>
    images.toRun(term).catch((error: unknown) => (hasCode(error, "not-found") ? undefined : Promise.reject(error)));
  // The docker command adds a registry's digest if one has an image of this name.
  const found = (digest === undefined ? undefined : await find(digest)) ?? (await find(name));
  if (found === undefined) {
    const label = `${localImageLabel.name}=${localImageLabel.value}`;
    throw new EngineError(
      "not-found",
      `No such image: ${name}: the label ${label} needs it on this manager; build, load or pull it here`,
    );
  }
  // A whole id is no valid name in front of a digest.
  const shown = /^(sha256:)?[0-9a-f]{64}$/.test(name) ? "image" : name;
  const runtime = { ...task.runtime, value: { ...task.runtime.value, image: `${shown}@${found.id}` } };
  const platforms = [create(PlatformSchema, { architecture: found.architecture, os: found.os })];
  return {
    ...spec,
    task: { ...task, runtime, placement: { ...(task.placement ?? create(PlacementSchema)), platforms } },
  };
}

/**
 * Unless it resolves images, `docker stack deploy` copies `NAME@ID` from the service into a new spec, which lacks the
 * label and the platform. No registry has that id. An update that only removes the label still has the platform.
 */
function withInheritedImage(spec: ServiceSpec, before: ServiceSpec | undefined): ServiceSpec {
  const { task, annotations } = spec;
  const [image, old] = [task, before?.task].map((one) =>
    one?.runtime.case === "container" ? one.runtime.value.image : "",
  );
  if (task === undefined || annotations === undefined || !wantsLocalImage(before?.annotations)) return spec;
  if (image !== old || (task.placement?.platforms.length ?? 0) > 0) return spec;
  const platforms = before?.task?.placement?.platforms ?? [];
  if (platforms.length === 0) return spec;
  return {
    ...spec,
    annotations: { ...annotations, labels: { ...annotations.labels, [localImageLabel.name]: localImageLabel.value } },
    task: { ...task, placement: { ...(task.placement ?? create(PlacementSchema)), platforms } },
  };
}

const servicesByImage = indexOf("service", localImagesOf);

/** Undefined unless this node is a manager. */
function recordsOf({ swarm }: Pick<ApiModules, "swarm">): View | undefined {
  try {
    return swarm.control().view();
  } catch (error) {
    if (error instanceof EngineError) return undefined;
    throw error;
  }
}

/** The name of a service that needs the image. */
export function serviceUsing(imageId: string, modules: Pick<ApiModules, "swarm">): string | undefined {
  return recordsOf(modules)?.find(servicesByImage, imageId, 1).map(nameOfService)[0];
}

/** The ids of the images that services or features need. */
export async function neededImages(modules: ApiModules): Promise<ReadonlySet<string>> {
  const ids = modules.features.flatMap((feature) => feature.keptImages?.(modules) ?? []);
  return new Set([...ids, ...(recordsOf(modules)?.list("service").flatMap(localImagesOf) ?? [])]);
}
