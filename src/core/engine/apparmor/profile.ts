// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import { isUnreadable } from "../../../lib/base/missing.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import { readOrUndefined, readUnless } from "../../../lib/base/read-text.ts";
import { findProfileFile, type ProfileSource, readTemplate } from "./source.ts";
import { type AppArmorHost, builtInProfile, profileName } from "./text.ts";

const parser = "/sbin/apparmor_parser";
const profileDirectory = "/etc/apparmor.d";

/** Resolves with the name of the default profile when the kernel has it; undefined without AppArmor. */
type EnsureProfile = () => Promise<string | undefined>;

/**
 * Chooses the default profile: the operator's template, else their file in AppArmor's directory, else the built-in one.
 * The first load replaces the profile of an earlier release or of Docker, also for running containers.
 *
 * @param templatePath the option `apparmor-profile`; empty if it is not set.
 * @throws {EngineError} if the template cannot be used.
 */
export async function openAppArmorProfile(templatePath: string, log: Log): Promise<EnsureProfile> {
  const template = templatePath === "" ? undefined : await readTemplate(templatePath, observeAppArmor());
  let loading: Promise<void> | undefined;

  return async () => {
    if (!hasAppArmor()) return undefined;
    if (loading !== undefined) {
      await loading;
      // `aa-remove-unknown` unloads profiles that have no file.
      if (isLoaded(readText("/sys/kernel/security/apparmor/profiles"))) return profileName;
    }

    loading = (template === undefined ? loadWithoutTemplate(log) : load(template, log)).catch((error: unknown) => {
      loading = undefined;
      throw error;
    });
    await loading;
    return profileName;
  };
}

/** A file with a mistake does not stop containers. AppArmor's own service has not loaded it either. */
async function loadWithoutTemplate(log: Log): Promise<void> {
  const file = await findProfileFile(profileDirectory);
  try {
    if (file !== undefined) return await load(file, log);
  } catch (error) {
    log.warn("containers get the built-in AppArmor profile instead of this host's own", { error });
  }
  await load({ name: "builtin", text: builtInProfile(observeAppArmor()) }, log);
}

/** Whether containers can be confined. compat: a host without the profile compiler counts as one without AppArmor. */
export function hasAppArmor(): boolean {
  return existsSync(parser) && readOrUndefined("/sys/module/apparmor/parameters/enabled")?.trim() === "Y";
}

/** Whether the kernel's list of profiles has ours. Pure. */
export function isLoaded(profiles: string): boolean {
  return profiles.split("\n").some((line) => line.startsWith(`${profileName} (`));
}

function observeAppArmor(): AppArmorHost {
  const label = readText("/proc/self/attr/apparmor/current") || readText("/proc/self/attr/current");
  return {
    hasFile: (name) => existsSync(`${profileDirectory}/${name}`),
    daemonProfile: label.trim().replace(/ \(\w+\)$/, "") || "unconfined",
  };
}

async function load({ name, text }: ProfileSource, log: Log): Promise<void> {
  const child = spawn(parser, ["-Kr"], { env: environmentFor("tool"), stdio: ["pipe", "ignore", "pipe"] });
  let problem = "";
  child.stderr.on("data", (chunk: Buffer) => (problem += String(chunk)));
  child.stdin.on("error", () => {});
  child.stdin.end(text);
  const code = await new Promise<number>((resolve) => {
    child.on("error", () => resolve(127));
    child.on("close", (status) => resolve(status ?? 1));
  });
  if (code === 0) {
    log.info("loaded the AppArmor profile of containers", { profile: profileName, source: name });
    return;
  }
  const what = `AppArmor enabled on system but the ${profileName} profile could not be loaded`;
  throw new EngineError("internal", `${what}: ${name}: ${problem.trim()} (error: exit status ${code})`);
}

function readText(path: string): string {
  return readUnless(isUnreadable, path) ?? "";
}
