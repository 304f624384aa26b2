// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../base/errors.ts";
import { parseGoBool } from "../../base/go-values.ts";
import type { SeccompProfile } from "../seccomp/profile.ts";

/** The parsed options of `--security-opt`. */
export interface SecurityOptions {
  readonly noNewPrivileges: boolean;
  readonly seccomp: "default" | "unconfined" | SeccompProfile;
  /** undefined: the default profile, if the kernel has AppArmor. */
  readonly apparmor: string | undefined;
  /** Set by `systempaths=unconfined`: nothing is masked or read-only. */
  readonly unmasked: boolean;
  /** undefined: only for privileged containers. */
  readonly writableCgroups: boolean | undefined;
}

/** @throws {EngineError} `invalid` in Docker's words. */
export function parseSecurityOptions(options: readonly string[]): SecurityOptions {
  let noNewPrivileges = false;
  let seccomp: SecurityOptions["seccomp"] = "default";
  let apparmor: string | undefined;
  let unmasked = false;
  let writableCgroups: boolean | undefined;
  for (const option of options) {
    if (option === "no-new-privileges") {
      noNewPrivileges = true;
      continue;
    }
    if (option === "writable-cgroups") {
      writableCgroups = true;
      continue;
    }
    // `:` is the old separator, used if there is no `=`.
    const at = option.indexOf("=") >= 0 ? option.indexOf("=") : option.indexOf(":");
    const key = at < 0 ? option : option.slice(0, at);
    const value = at < 0 ? "" : option.slice(at + 1);
    if (at < 0) throw new EngineError("invalid", `invalid --security-opt 1: "${option}"`);
    switch (key) {
      case "no-new-privileges":
        noNewPrivileges = parseFlag(value, option);
        break;
      case "seccomp":
        seccomp = value === "unconfined" ? "unconfined" : value === "builtin" ? "default" : parseProfile(value);
        break;
      case "apparmor":
        apparmor = value;
        break;
      case "systempaths":
        if (value !== "unconfined") throw new EngineError("invalid", `invalid --security-opt 2: "${option}"`);
        unmasked = true;
        break;
      case "writable-cgroups":
        writableCgroups = parseFlag(value, option);
        break;
      case "label":
        break;
      default:
        throw new EngineError("invalid", `invalid --security-opt 2: "${option}"`);
    }
  }
  return { noNewPrivileges, seccomp, apparmor, unmasked, writableCgroups };
}

function parseFlag(text: string, option: string): boolean {
  const value = parseGoBool(text);
  if (value === undefined) throw new EngineError("invalid", `invalid --security-opt 2: "${option}"`);
  return value;
}

export function parseProfile(text: string): SeccompProfile {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new EngineError("invalid", `Decoding seccomp profile failed: ${String(cause)}`, { cause });
  }
  const profile = value as SeccompProfile;
  const isProfile =
    typeof profile === "object" && profile !== null && typeof profile.defaultAction === "string" && hasRules(profile);
  if (!isProfile)
    throw new EngineError("invalid", "Decoding seccomp profile failed: defaultAction and syscalls expected");
  return profile;
}

function hasRules(profile: SeccompProfile): boolean {
  return Array.isArray(profile.syscalls) && profile.syscalls.every((rule) => Array.isArray(rule.names));
}
