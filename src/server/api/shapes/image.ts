import type { HistoryEntry, ImageDetail, ImageSummary } from "../../../core/engine/mod.ts";
import type { ApiVersion } from "../../../lib/api/version.ts";
import { mapOrNull } from "../../../lib/base/go-json.ts";
import { zeroTime } from "../../../lib/base/go-time.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { unixSeconds } from "./time.ts";

/** The values for an image in lists. -1 means that it was not counted. */
export interface ImageUsage {
  readonly containers: number;
  readonly sharedBytes: number;
}

/** One element of the response of `GET /images/json`, and of the images in `GET /system/df`. */
export function imageSummary(
  image: ImageSummary,
  usage: ImageUsage,
  version: ApiVersion,
): Readonly<Record<string, unknown>> {
  return {
    Containers: usage.containers,
    Created: unixSeconds(image.createdAt),
    Id: image.id,
    Labels: mapOrNull(image.labels),
    ParentId: "",
    ...names(image, version),
    SharedSize: usage.sharedBytes,
    Size: image.sizeBytes,
    ...virtualSize(image, version),
  };
}

/**
 * The field `Manifests` of both answers, for clients that request it: `docker images` of version 29 adds up their
 * content.
 */
export function imageManifests(
  { manifest, sizeBytes, os, architecture, variant }: ImageSummary,
  containers: readonly string[],
): readonly Readonly<Record<string, unknown>>[] {
  const { mediaType, digest, contentBytes } = manifest;
  return [
    {
      ID: digest,
      Descriptor: { mediaType, digest, size: manifest.sizeBytes },
      Available: true,
      Size: { Content: contentBytes, Total: contentBytes + sizeBytes },
      Kind: "image",
      ImageData: {
        Platform: { architecture, os, ...(variant === "" ? {} : { variant }) },
        Size: { Unpacked: sizeBytes },
        Containers: containers,
      },
    },
  ];
}

/** compat: before 1.43 images without a name had placeholder names, which older CLIs expect. */
function names(image: ImageSummary, version: ApiVersion): Readonly<Record<string, unknown>> {
  const { repoTags, repoDigests } = image;
  const isNameless = repoTags.length === 0 && repoDigests.length === 0;
  if (version >= 43 || !isNameless) return { RepoDigests: repoDigests, RepoTags: repoTags };
  return { RepoDigests: ["<none>@<none>"], RepoTags: ["<none>:<none>"] };
}

function virtualSize(image: ImageSummary, version: ApiVersion): Readonly<Record<string, unknown>> {
  return version < 44 ? { VirtualSize: image.sizeBytes } : {};
}

/** The response of `GET /images/{name}/json`. */
export function imageInspect(
  image: ImageDetail,
  snapshotter: string,
  version: ApiVersion,
): Readonly<Record<string, unknown>> {
  const { raw, config } = configOf(image, version);
  // compat: since 1.52 empty fields are left out.
  const orOut = (fields: Readonly<Record<string, unknown>>) => (version < 52 ? fields : withoutEmpty(fields));
  return {
    Id: image.id,
    RepoTags: image.repoTags,
    RepoDigests: image.repoDigests,
    ...orOut({ Parent: "", Comment: image.comment }),
    ...(image.createdAt === "" && version >= 44 ? {} : { Created: image.createdAt }),
    ...(version < 45 ? { Container: "", ContainerConfig: config } : {}),
    ...orOut({
      DockerVersion: typeof raw["docker_version"] === "string" ? raw["docker_version"] : "",
      Author: image.author,
    }),
    Architecture: image.architecture,
    ...(image.variant === "" ? {} : { Variant: image.variant }),
    Os: image.os,
    ...(typeof raw["os.version"] === "string" ? { OsVersion: raw["os.version"] } : {}),
    Size: image.sizeBytes,
    ...virtualSize(image, version),
    GraphDriver: { Data: null, Name: snapshotter },
    RootFS: { Type: "layers", Layers: image.diffIds },
    Metadata: { LastTagTime: image.lastTaggedAt ?? zeroTime },
    Config: orOut(config),
  };
}

/** One element of the response of `GET /images/{name}/history`. */
export function historyLine(entry: HistoryEntry): Readonly<Record<string, unknown>> {
  return {
    Comment: entry.comment,
    Created: entry.createdAt === "" ? 0 : unixSeconds(entry.createdAt),
    CreatedBy: entry.createdBy,
    Id: entry.id,
    Size: entry.sizeBytes,
    Tags: entry.tags.length === 0 ? null : entry.tags,
  };
}

/** The image's configuration, with Docker's defaults for missing fields. */
function configOf(image: ImageDetail, version: ApiVersion) {
  const raw = image.rawConfig;
  const { config } = image;
  const own = raw["config"];
  const fields: Readonly<Record<string, unknown>> = typeof own === "object" && own !== null ? { ...own } : {};
  const kept = ["Healthcheck", "Shell", "ArgsEscaped"].filter((name) => hasValue(getOwn(fields, name)));
  const set = (list: readonly string[]) => Object.fromEntries(list.map((name) => [name, {}]));
  // compat: since 1.50 an image's configuration has no fields that only a container can have.
  const ofContainers =
    version >= 50
      ? {}
      : {
          Hostname: "",
          Domainname: "",
          AttachStdin: false,
          AttachStdout: false,
          AttachStderr: false,
          Tty: false,
          OpenStdin: false,
          StdinOnce: false,
          Image: "",
        };
  return {
    raw,
    config: {
      ...ofContainers,
      Cmd: config.command ?? null,
      Entrypoint: config.entrypoint ?? null,
      Env: config.env.length === 0 ? null : config.env,
      ...(config.exposedPorts.length === 0 ? {} : { ExposedPorts: set(config.exposedPorts) }),
      Labels: mapOrNull(config.labels),
      OnBuild: hasValue(fields["OnBuild"]) ? fields["OnBuild"] : null,
      User: config.user,
      Volumes: config.volumes.length === 0 ? null : set(config.volumes),
      WorkingDir: config.workingDirectory,
      ...(config.stopSignal === "" ? {} : { StopSignal: config.stopSignal }),
      ...Object.fromEntries(kept.map((name) => [name, getOwn(fields, name)])),
    },
  };
}

function withoutEmpty(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== "" && hasValue(value)));
}

function hasValue(value: unknown): boolean {
  if (value === undefined || value === null || value === false) return false;
  return !Array.isArray(value) || value.length > 0;
}
