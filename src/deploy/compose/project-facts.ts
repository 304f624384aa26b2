// Facts about a project that are not in its resolved files.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import * as z from "zod";
import { EngineError } from "../../base/errors.ts";
import { getOwn } from "../../base/records.ts";
import { type ComposeOptions, compose, projectDirectory } from "./command.ts";

const profilesSchema = z.object({
  services: z.record(z.string(), z.object({ profiles: z.array(z.string()).default([]) })).default({}),
});

/** The profiles of these services, whether or not they are active. @throws {EngineError} */
export async function readProfiles(
  names: readonly string[],
  options: ComposeOptions,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { code, stdout, stderr } = await compose(["config", "--format=json"], { ...options, profiles: ["*"] }, signal);
  if (code !== 0) throw new EngineError("invalid", `docker compose cannot read all profiles: ${stderr.trim()}`);
  const { services } = profilesSchema.parse(JSON.parse(stdout));
  return names.flatMap((name) => getOwn(services, name)?.profiles ?? []);
}

/** Such as `1a2b3c4`, or `1a2b3c4-dirty` with uncommitted changes. Empty without git or a repository. */
export async function readCommit(options: ComposeOptions, signal: AbortSignal): Promise<string> {
  const words = ["describe", "--always", "--dirty", "--exclude=*"];
  const result = await promisify(execFile)("git", words, { cwd: projectDirectory(options), signal }).catch(
    () => undefined,
  );
  return result?.stdout.trim() ?? "";
}
