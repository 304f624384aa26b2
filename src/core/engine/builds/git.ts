// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../lib/base/clock.ts";
import { DestinationError } from "../../../lib/base/destination-policy.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { installCommand } from "../../../lib/base/host-packages.ts";
import { HttpAgents } from "../../../lib/base/http-agents.ts";
import { runInGroup } from "../../../lib/base/process-group.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import type { ProxyEnvironment } from "../../../lib/base/proxy-variables.ts";
import { withShownUrls } from "../../../lib/base/shown-url.ts";
import { ConfinedPath } from "../../kernel/files/mod.ts";
import { checkSubmodule, destinationPolicyOf } from "./git-destinations.ts";
import { GitProxy } from "./git-proxy.ts";

/** A repository, what to take from it and which of its directories. */
export interface GitAddress {
  readonly remote: string;
  /** A branch, tag or commit; `HEAD` means the default branch. */
  readonly ref: string;
  /** The directory in the repository; empty: all of it. */
  readonly directory: string;
}

/** Runs git, and returns its output. */
type Git = (...args: readonly string[]) => Promise<string>;

const maxOutputLength = 1 << 20;
const maxErrorLength = 2000;
const cloneTimeoutMs = 30 * 60_000;
/** git gives up a server that sends less than 100 bytes a second for a minute. */
const slowest = ["-c", "http.lowSpeedLimit=100", "-c", "http.lowSpeedTime=60"];

/** compat: reads what dockerd takes for a git address; undefined for others. Pure. */
export function parseGitAddress(text: string): GitAddress | undefined {
  const isGit = /^(?:git:\/\/|git@|github\.com\/)/.test(text) || /^https?:\/\/.*\.git(?:#.+)?$/.test(text);
  if (!isGit) return undefined;
  const [address = "", fragment = ""] = text.split(/#(.*)/s);
  const [ref = "", directory = ""] = fragment.split(/:(.*)/s);
  return {
    remote: address.startsWith("github.com/") ? `https://${address}` : address,
    ref: ref === "" ? "HEAD" : ref,
    directory,
  };
}

/**
 * Fetches a repository into a new directory, without its history if the server can do that.
 *
 * @returns the path of the directory that the address names.
 * @throws {EngineError} with git's words.
 */
export async function fetchRepository(
  { remote, ref, directory }: GitAddress,
  place: string,
  { clock, environment: own }: { readonly clock: Clock; readonly environment: () => ProxyEnvironment },
  signal: AbortSignal,
): Promise<string> {
  if (ref.startsWith("-")) throw new EngineError("invalid", `invalid refspec: ${ref}`);
  const until = AbortSignal.any([signal, clock.timeout(cloneTimeoutMs)]);
  const { address, environment } = apartFromPassword(remote);
  const policy = await destinationPolicyOf(address);
  using agents = new HttpAgents(own(), { policy, keepAlive: true }, clock);
  await using proxy = await GitProxy.open(agents);

  const variables = { ...environmentFor("git", own()), ...environment };
  const git: Git = (...args) => runGit([...slowest, ...args], { environment: variables, proxy }, until);
  const inside = (...args: readonly string[]) => git("-C", place, ...args);
  await git("init", "--quiet", place);
  await inside("remote", "add", "origin", address);
  const takeOne = async (...how: readonly string[]) => {
    await inside("fetch", "--quiet", ...how, "origin", ref);
    await inside("checkout", "--quiet", "FETCH_HEAD");
  };
  try {
    await takeOne("--depth=1");
  } catch (error) {
    if (!(error instanceof GitFailure)) throw error;
    // Repositories that are plain files on a web server cannot be fetched with a depth, and some servers give no single
    // commits.
    if (ref === "HEAD") await takeOne();
    else {
      await inside("fetch", "--quiet", "--tags", "origin", "+refs/heads/*:refs/remotes/origin/*");
      await inside("checkout", "--quiet", ref);
    }
  }
  const check = (submodule: string) => checkSubmodule(submodule, { policy, environment: variables }, until);
  await fetchSubmodules(place, { git, check });
  return await directoryIn(place, directory);
}

/** Goes down one level at a time, because each submodule can name further servers. */
async function fetchSubmodules(
  place: string,
  { git, check }: { readonly git: Git; readonly check: (address: string) => Promise<void> },
): Promise<void> {
  const inside: Git = (...args) => git("-C", place, ...args);

  // This completes relative addresses, and writes all into the configuration.
  await inside("submodule", "--quiet", "init");
  const addresses = submoduleAddressesIn(await inside("config", "--local", "--null", "--list"));
  if (addresses.length === 0) return;

  for (const address of addresses) await check(address);
  await inside("submodule", "--quiet", "update", "--depth=1");

  const paths = await inside("submodule", "--quiet", "foreach", String.raw`printf '%s\0' "$sm_path"`);
  for (const path of paths.split("\0").slice(0, -1)) await fetchSubmodules(join(place, path), { git, check });
}

/** The addresses of the submodules that git will fetch, in the output of `git config --null --list`. */
function submoduleAddressesIn(configuration: string): readonly string[] {
  const entries = configuration.split("\0");
  const all = new Set(entries);
  return entries.flatMap((entry) => {
    const [, name, address] = /^submodule\.([^\n]*)\.url\n(.*)$/s.exec(entry) ?? [];
    return address === undefined || all.has(`submodule.${name}.update\nnone`) ? [] : [address];
  });
}

/** The commit that a fetched repository's files are from. */
export async function commitIn(place: string): Promise<string> {
  const read = async (name: string) => (await readFile(join(place, ".git", name), "utf8")).trim();
  const head = await read("HEAD");
  // With a branch, the file names another one.
  const branch = /^ref: (.+)$/.exec(head)?.[1];
  return branch === undefined ? head : await read(branch);
}

/**
 * Separates an address from its user and password. Every user of the host can read a program's arguments, so git gets
 * the two from its environment, for this server alone. Pure.
 */
export function apartFromPassword(remote: string): {
  readonly address: string;
  readonly environment: Readonly<Record<string, string>>;
} {
  const [, scheme, account, rest] = /^(https?:\/\/)([^/?#]*)@(.*)$/s.exec(remote) ?? [];
  if (scheme === undefined || account === undefined || rest === undefined) return { address: remote, environment: {} };
  const [user = "", password = ""] = account.split(/:(.*)/s).map(decoded);
  // A line break would begin another field of what the helper sends to git.
  if (/[\0\n]/.test(user + password))
    throw new EngineError("invalid", "the git address has a line break in its password");
  const [server = ""] = rest.split(/[/?#]/);
  return {
    address: scheme + rest,
    environment: {
      GIT_CONFIG_COUNT: "1",
      GIT_CONFIG_KEY_0: `credential.${scheme}${server}.helper`,
      GIT_CONFIG_VALUE_0: `!f() { printf 'username=%s\\npassword=%s\\n' "$WEFT_GIT_USER" "$WEFT_GIT_PASSWORD"; }; f`,
      WEFT_GIT_USER: user,
      WEFT_GIT_PASSWORD: password,
    },
  };
}

/** Decodes a percent-encoded part of an address. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** compat: dockerd's words. */
async function directoryIn(place: string, directory: string): Promise<string> {
  if (directory === "") return place;
  let path: string;
  try {
    path = new ConfinedPath(place, join(".", directory)).hostPath("beneath");
  } catch {
    throw new EngineError("invalid", `error setting git context, ${JSON.stringify(directory)} not within git root`);
  }
  if ((await stat(path)).isDirectory()) return path;
  throw new EngineError("invalid", `error setting git context, not a directory: ${directory}`);
}

/** git ended with an error. */
class GitFailure extends EngineError {}

async function runGit(
  args: readonly string[],
  { environment, proxy }: { readonly environment: NodeJS.ProcessEnv; readonly proxy: GitProxy },
  signal: AbortSignal,
): Promise<string> {
  // git must not use this host's configuration, ask questions or read local files, not even for submodules.
  const env = {
    HOME: "/nonexistent",
    GIT_CONFIG_NOSYSTEM: "1",
    GIT_TERMINAL_PROMPT: "0",
    GIT_ALLOW_PROTOCOL: "git:http:https:ssh",
    GIT_SSH_COMMAND: "ssh -oBatchMode=yes",
    // Without an address for its reflog, git looks this host's name up, and waits if no name server answers.
    EMAIL: "weftd@localhost",
    ...environment,
    ...proxy.environment,
  };
  const { status: code, stderr: output } = await runInGroup(
    ["setpriv", "--pdeathsig", "KILL", "git", ...args],
    { env, withStdout: true, maxStderrLength: maxOutputLength },
    signal,
  );
  const failure = proxy.takeFailure();
  if (output.length === maxOutputLength) {
    throw new EngineError("invalid", `error fetching: git has printed more than ${maxOutputLength} characters`);
  }
  if (code === 0) return output;
  if (failure instanceof DestinationError) throw failure;
  if (code === 127) {
    const remedy = `install it on this host ("${installCommand(["git"])}"), or build from a directory`;
    throw new EngineError("unsupported", `building from a git address needs git: ${remedy}`);
  }
  const cause = failure === undefined ? "" : ` (${messageOf(failure)})`;
  // git quotes the addresses of submodules and redirects. One that is cut first would not be recognised.
  const words = withShownUrls(output).slice(-maxErrorLength).trim();
  throw new GitFailure("internal", `error fetching: ${words}${cause}`);
}
