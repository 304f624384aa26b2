// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../lib/base/errors.ts";
import { isZero } from "../../../lib/base/go-json.ts";
import { getOwn } from "../../../lib/base/records.ts";

type Raw = Readonly<Record<string, unknown>>;

/**
 * Host settings that are not supported and must not be ignored, such as a device or a user namespace. `harmless` lists
 * the values that mean "not used".
 */
const refused: readonly {
  readonly field: string;
  readonly option: string;
  readonly harmless: (value: unknown) => boolean;
}[] = [{ field: "UsernsMode", option: "--userns", harmless: (value) => isZero(value) || value === "host" }];

/** compat: Docker's own warning. */
export const discardedPorts = "Published ports are discarded when using host network mode";

/** @throws {EngineError} for the first unsupported setting. */
export function refuseUnsupported(raw: Raw): void {
  const isolation = raw["Isolation"];
  if (!isZero(isolation) && isolation !== "default") {
    throw new EngineError("invalid", `invalid isolation (${String(isolation)}): linux only supports 'default'`);
  }
  if (!isZero(raw["StorageOpt"])) {
    // compat: Docker gives this response with the same kind of storage.
    throw new EngineError("invalid", "--storage-opt is not supported: containers' file systems have no size limit");
  }
  for (const { field, option, harmless } of refused) {
    if (!harmless(getOwn(raw, field)))
      throw new EngineError("unsupported", `${option} is not supported by this version`);
  }
}

export function warnings(
  raw: Raw,
  facts: { readonly isHostNetwork: boolean; readonly hasPorts: boolean },
): readonly string[] {
  const out: string[] = [];
  if (!isZero(raw["KernelMemory"])) {
    out.push("Specifying a kernel memory limit is deprecated and will be removed in a future release.");
  }
  const mounts = (raw["Mounts"] ?? []) as readonly {
    Type?: string;
    VolumeOptions?: { DriverConfig?: { Name?: string } };
  }[];
  const hasNoDriver = mounts.some(
    ({ Type: type, VolumeOptions: options }) => type === "volume" && isZero(options?.DriverConfig?.Name),
  );
  if (!isZero(raw["VolumeDriver"]) && hasNoDriver) {
    out.push(
      "WARNING: the container-wide volume-driver configuration is ignored for volumes specified via 'mount'. Use '--mount type=volume,volume-driver=...' instead",
    );
  }
  if (mounts.some(({ Type: type }) => type === "image")) out.push("Image mount is an experimental feature");
  if (facts.isHostNetwork && facts.hasPorts) out.push(discardedPorts);
  return out;
}
