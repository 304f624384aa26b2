import type { ApiVersion } from "../../../lib/api/version.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { getOwn } from "../../../lib/base/records.ts";

type Json = Readonly<Record<string, unknown>>;

/** The API version that added each field. If an older client sends the field, it is ignored. */
const hostFields = { AutoRemove: 25, ConsoleSize: 42, Annotations: 43, Umask: 56 };
const bindOptions = { NonRecursive: 40, CreateMountpoint: 42 };
const healthFields = { StartInterval: 44 };
const endpointFields = { GwPriority: 48 };

/**
 * Gives a create request the meaning that it has in its API version. compat: this applies to all of it, texts included.
 * @throws {EngineError} `invalid` for a setting that has no effect, so that an old client does not believe otherwise.
 */
export function asOfVersion(request: Json, version: ApiVersion): Json {
  const host = json(request["HostConfig"]);
  const mounts = (host["Mounts"] ?? []) as readonly Json[];
  for (const mount of mounts) refuseNewer(mount, version);
  // The container-wide MAC address moved to the first network in 1.44 and was removed in 1.52.
  const hasOwnMac = request["MacAddress"] !== undefined && request["MacAddress"] !== "" && version < 52;
  const endpointSince = hasOwnMac ? endpointFields : { ...endpointFields, MacAddress: 44 };
  const { MacAddress: mac, ...others } = request;
  return {
    ...others,
    ...(hasOwnMac ? { MacAddress: mac } : {}),
    ...mapped(request, "Healthcheck", (health) => known(health, healthFields, version)),
    HostConfig: {
      ...known(host, hostFields, version),
      ...(version < 40 && (host["IpcMode"] ?? "") === "" ? { IpcMode: "shareable" } : {}),
      ...(mounts.length === 0 ? {} : { Mounts: mounts.map((mount) => mountAsOf(mount, version)) }),
    },
    ...mapped(request, "NetworkingConfig", (networking) => ({
      ...networking,
      ...mapped(networking, "EndpointsConfig", (endpoints) =>
        Object.fromEntries(
          Object.entries(endpoints).map(([name, endpoint]) => [name, known(json(endpoint), endpointSince, version)]),
        ),
      ),
    })),
  };
}

function mountAsOf(mount: Json, version: ApiVersion): Json {
  return { ...mount, ...mapped(mount, "BindOptions", (options) => known(options, bindOptions, version)) };
}

function refuseNewer(mount: Json, version: ApiVersion): void {
  const needs = (what: string, since: ApiVersion) => invalid(`${what} needs API v1.${since} or newer`);
  if (version < 44 && json(mount["BindOptions"])["ReadOnlyForceRecursive"] === true) {
    throw needs("BindOptions.ReadOnlyForceRecursive", 44);
  }
  if (version < 45 && (json(mount["VolumeOptions"])["Subpath"] ?? "") !== "") throw needs("VolumeOptions.Subpath", 45);
  if (version < 48 && mount["Type"] === "image") throw needs('Mount type "Image"', 48);
  if (version < 42) return;
  for (const type of ["Volume", "Bind", "Tmpfs"]) {
    if ((mount[`${type}Options`] ?? null) === null || mount["Type"] === type.toLowerCase()) continue;
    throw invalid(`${type}Options must not be specified on mount type ${JSON.stringify(mount["Type"] ?? "")}`);
  }
}

function known(fields: Json, since: Readonly<Record<string, ApiVersion>>, version: ApiVersion): Json {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => version >= (getOwn(since, name) ?? 0)));
}

function json(value: unknown): Json {
  return (value ?? {}) as Json;
}

/** Changes the value of one field; does nothing if it is missing. */
function mapped(from: Json, field: string, change: (value: Json) => Json): Json {
  const value = getOwn(from, field);
  return value === undefined || value === null ? {} : { [field]: change(json(value)) };
}
