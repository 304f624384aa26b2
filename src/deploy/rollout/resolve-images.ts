import { EngineError } from "../../base/errors.ts";
import { getOwn } from "../../base/records.ts";
import { imageLabel, localImageLabel, type ServiceSpec, type Stack, type StackService } from "../stack/model.ts";
import type { DockerApi, Service } from "./docker-api.ts";

/** The exact image of each service, by the service's name in the compose file. */
export type Images = ReadonlyMap<string, ResolvedImage>;

interface ResolvedImage {
  readonly reference: string;
  /** Set for an image of the manager, which the nodes fetch from there. */
  readonly platform?: { readonly Architecture: string; readonly OS: string } | undefined;
}

interface LocalImage {
  readonly Id: string;
  readonly Os: string;
  readonly Architecture: string;
  readonly RepoDigests?: readonly string[] | null;
}

/**
 * Decides which image each name means, so that all tasks run the same. As with compose, a service keeps the image that
 * it has, unless the manager has built another one or a pull is requested.
 * @throws {EngineError} `not-found` if an image that must be on the manager is not.
 */
export async function resolveImages(
  api: DockerApi,
  options: { readonly stack: Stack; readonly services: readonly Service[]; readonly shouldPull: boolean },
): Promise<Images> {
  const resolve = async ({ name: service, spec, image: { name, source } }: StackService): Promise<ResolvedImage> => {
    const local =
      source === "registry" ? undefined : await unlessRefused(api.call<LocalImage>("GET", `/images/${name}/json`));
    if (local !== undefined && !name.includes("@") && (source !== "any" || !local.RepoDigests?.length)) {
      return { reference: `${name}@${local.Id}`, platform: { Architecture: local.Architecture, OS: local.Os } };
    }
    if (source === "build" || source === "manager") {
      throw new EngineError("not-found", `service ${service} needs the image ${name} on the manager: build or load it`);
    }
    const deployed = options.services.find(({ Spec }) => Spec.Name === spec.Name)?.Spec;
    const current = getOwn(deployed?.Labels, imageLabel) === name ? imageOf(deployed) : undefined;
    if (current !== undefined && source === "any" && !options.shouldPull) return current;
    if (name.includes("@")) return { reference: name };
    const found = await unlessRefused(
      api.call<{ readonly Descriptor: { readonly digest: string } }>("GET", `/distribution/${name}/json`),
    );
    // The nodes may have credentials or an image that the manager lacks.
    if (found === undefined) return current ?? { reference: name };
    return { reference: `${/:[^/]*$/.test(name) ? name : `${name}:latest`}@${found.Descriptor.digest}` };
  };
  return new Map(await Promise.all(options.stack.services.map(async (one) => [one.name, await resolve(one)] as const)));
}

function imageOf(spec: ServiceSpec | undefined): ResolvedImage {
  const isLocal = getOwn(spec?.Labels, localImageLabel) !== undefined;
  const { ContainerSpec: container, Placement: placement } = spec?.TaskTemplate ?? {};
  return { reference: container?.Image ?? "", platform: isLocal ? placement?.Platforms?.[0] : undefined };
}

async function unlessRefused<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response;
  } catch (error) {
    if (error instanceof EngineError) return undefined;
    throw error;
  }
}
