import { EngineError } from "../base/errors.ts";

/** The minor number of a Docker API version. The major number has always been 1. */
export type ApiVersion = number;

export const currentVersion: ApiVersion = 57;
export const minimumVersion: ApiVersion = 24;
/** The version of requests that name none. It must not change, so that old programs keep their fields. */
const unnamedVersion: ApiVersion = 50;

/**
 * The Docker version whose behaviour Weft offers. Programs compare it with the version that they need. Weft's own
 * version is one of the components in `docker version`.
 */
export const dockerVersion = "28.5.2";

/**
 * Whether a request gets those of dockerd's rules that refuse or remove more than Weft 0.4 did. Programs with that
 * release's API versions must keep working. docs/docker-differences.md lists the rules.
 */
export function hasDockersRules(version: ApiVersion): boolean {
  return version >= 56;
}

export function formatVersion(version: ApiVersion): string {
  return `1.${version}`;
}

/**
 * Splits `/v1.43/info` into version and rest.
 * @throws {EngineError} `invalid`, in Docker's words, for an unsupported version.
 */
export function splitVersion(
  path: string,
  minimum: ApiVersion = minimumVersion,
): { readonly version: ApiVersion; readonly rest: string } {
  const match = /^\/v(\d{1,4})\.(\d{1,4})(\/.*)$/.exec(path);
  if (match === null) return { version: unnamedVersion, rest: path };
  const [major, minor] = [Number(match[1]), Number(match[2])];
  const requested = `${major}.${minor}`;
  const isNewer = major > 1 || (major === 1 && minor > currentVersion);
  // Clients that request our API version by `/_ping` may do so in a newer version, and then use ours.
  if (isNewer && match[3] === "/_ping") return { version: currentVersion, rest: "/_ping" };
  if (isNewer) {
    // compat: some clients read the supported version from this text.
    throw new EngineError(
      "invalid",
      `client version ${requested} is too new. Maximum supported API version is ${formatVersion(currentVersion)}`,
    );
  }
  if (major < 1 || minor < minimum) {
    throw new EngineError(
      "invalid",
      `client version ${requested} is too old. Minimum supported API version is ${formatVersion(minimum)}, please upgrade your client to a newer version`,
    );
  }
  return { version: minor, rest: match[3] as string };
}
