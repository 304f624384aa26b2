// The destination policy for git's own protocol and for ssh. `GitProxy` sees neither, so their names are looked up here.
import { classOf, DestinationError, DestinationPolicy } from "../../../lib/base/destination-policy.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { lookUpAddresses, lookUpKnownAddresses } from "../../../lib/base/http-agents.ts";
import { runInGroup } from "../../../lib/base/process-group.ts";
import { hostOf } from "../../../lib/base/url-host.ts";

const maxSshSettingsLength = 1 << 16;

const account = String.raw`(?:[\w.+-]+@)?`;
const host = String.raw`(?<host>[\w.-]+|\[[\da-f:.]+\])`;
const urlForm = new RegExp(String.raw`^(?<scheme>git|ssh|git\+ssh|ssh\+git)://${account}${host}(?::\d*)?/`, "i");
const scpForm = new RegExp(`^${account}${host}:(?!:|//)`, "i");

/**
 * The server of a git address. Pure.
 * @throws {EngineError} `invalid` unless it is certain that git finds the same one.
 */
export function serverOf(address: string): URL {
  const server = /^https?:\/\//.test(address) ? URL.parse(address) : otherServerOf(address);
  if (server !== null) return server;
  const expected = "expected an https://, http://, git:// or ssh:// URL, or USER@HOST:PATH";
  throw new EngineError("invalid", `cannot find the server in a git address: ${expected}`);
}

function otherServerOf(address: string): URL | null {
  const match = urlForm.exec(address) ?? scpForm.exec(address);
  if (match === null) return null;

  // git decodes the address, and then looks for a host in brackets in all of it (connect.c, host_end).
  const path = address.slice(match[0].length);
  if (/\[|%5b/i.test(path)) return null;

  return URL.parse(`${match.groups?.["scheme"] ?? "ssh"}://${match.groups?.["host"]}`);
}

function isHttp({ protocol }: URL): boolean {
  return protocol === "https:" || protocol === "http:";
}

/** The policy for fetching a repository with its submodules. */
export async function destinationPolicyOf(address: string): Promise<DestinationPolicy> {
  const server = serverOf(address);
  const remedy = () => "if you trust that address, clone the repository yourself and build from the directory";
  const policy = new DestinationPolicy({ start: server.href, remedy });
  if (isHttp(server)) return policy;

  // Any of the addresses may be the one that responds. Without any, the server counts as public, which allows the least.
  const addresses = await lookUpKnownAddresses(hostOf(server));
  const [first] = addresses;
  if (first !== undefined && addresses.every((one) => classOf(one) === classOf(first))) {
    policy.noteResponse(server, first);
  }
  return policy;
}

/**
 * Checks the address of a submodule. A name that cannot be resolved is refused, because git's own lookup may succeed.
 * The exception is an alias in the configuration of ssh, whose server the operator has chosen.
 * @param environment that of git.
 * @throws {DestinationError}
 */
export async function checkSubmodule(
  address: string,
  { policy, environment }: { readonly policy: DestinationPolicy; readonly environment: NodeJS.ProcessEnv },
  signal: AbortSignal,
): Promise<void> {
  if (/^https?:\/\//.test(address)) return;

  const server = serverOf(address);
  const name = hostOf(server);
  const addresses = await lookUpAddresses(name).catch(async (error: unknown) => {
    if (server.protocol !== "git:" && (await isSshAlias(name, environment, signal))) return [];
    const remedy = "try again, or clone the repository yourself and build from the directory";
    const text = `cannot check where the submodule on ${name} leads: ${messageOf(error)}; ${remedy}`;
    throw new DestinationError("unavailable", text, { cause: error });
  });
  for (const one of addresses) policy.filter(server, [one]);
}

/** Whether ssh would connect to another host or through a proxy, and so not look this name up. */
async function isSshAlias(name: string, env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<boolean> {
  const options = { env, withStdout: true, maxStderrLength: maxSshSettingsLength };
  // With -G, ssh prints its settings for the host and does not connect. setpriv gives a missing ssh an exit code.
  const command = ["setpriv", "--pdeathsig", "KILL", "ssh", "-G", "-T", "--", name] as const;
  const { status, stderr: settings } = await runInGroup(command, options, signal);
  if (status !== 0) return false;

  const hostName = /^hostname (.+)$/m.exec(settings)?.[1] ?? name;
  return hostName.toLowerCase() !== name.toLowerCase() || /^proxy(?:command|jump) /m.test(settings);
}
