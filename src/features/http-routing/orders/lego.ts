// Orders a certificate with the program lego, which knows the APIs of DNS providers. It gets the swarm's account and a
// certificate request, and never sees the certificate's key.

import { createPrivateKey } from "node:crypto";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { EngineError } from "../../../lib/base/errors.ts";
import { runInGroup } from "../../../lib/base/process-group.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import { findProgram } from "../../../lib/base/programs.ts";
import type { ProxyEnvironment } from "../../../lib/base/proxy-variables.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import { withShownUrls } from "../../../lib/base/shown-url.ts";
import { NameRefusal, reasonsInText } from "./refused-names.ts";

export interface DnsProvider {
  /** lego's name of the provider, such as `route53`. */
  readonly name: string;
  /** The name servers at which lego checks its records. If there are none, it uses the host's. */
  readonly resolvers: readonly string[];
  readonly credentials: () => Promise<ReadonlyMap<string, string>>;
}

export interface LegoOrder {
  readonly provider: DnsProvider;
  /** The account must exist at the authority. */
  readonly account: {
    readonly directoryUrl: string;
    readonly keyPem: Secret<string>;
    readonly rootPem: string | undefined;
  };
  readonly csrPem: string;
  /** A directory in memory for this order alone. It is created and removed. */
  readonly directory: string;
  readonly environment: ProxyEnvironment;
}

const installAdvice = "put lego's own release into /usr/local/bin of every manager";
/** lego uses it as a directory's name. The account has its contact address already. */
const accountName = "weft";
const graceMs = 2000;
/** Enough for an error of each of a hundred names. */
const maxStderrLength = 100_000;

/** @throws {EngineError} if this manager could not use the provider. */
export function checkProvider(
  { name, resolvers }: Omit<DnsProvider, "credentials">,
  environment: ProxyEnvironment,
): void {
  const refuse = (reason: string) =>
    new EngineError("invalid", `cannot use the DNS provider ${JSON.stringify(name)}: ${reason}`);
  if (!/^[a-z0-9-]{1,50}$/.test(name)) throw refuse("expected a name from 'lego dnshelp', such as cloudflare");
  if (name === "exec" || name === "manual") throw refuse("name a program of your own with --dns instead");
  const invalid = resolvers.find((resolver) => !/^[\w.:[\]-]{1,260}$/.test(resolver));
  if (invalid !== undefined) throw refuse(`the resolver ${JSON.stringify(invalid)} is not HOST:PORT`);
  requireLego(environment);
}

function requireLego(environment: ProxyEnvironment): string {
  const program = findProgram("lego", environment);
  if (program !== undefined) return program;
  throw new EngineError(
    "unsupported",
    `a DNS provider needs the program lego, which this manager lacks: ${installAdvice}`,
  );
}

/**
 * @returns the certificate and its chain.
 * @throws with lego's reason; a `NameRefusal` if it has failed for particular names.
 */
export async function orderWithLego(order: LegoOrder, signal: AbortSignal): Promise<string> {
  const { provider, account, directory, environment } = order;
  const program = requireLego(environment);
  const credentials = await provider.credentials();
  const env = {
    ...environmentFor("lego", environment),
    ...Object.fromEntries(credentials),
    ...(account.rootPem !== undefined && { LEGO_CA_CERTIFICATES: join(directory, "root.pem") }),
    HOME: directory,
  };
  const run = (args: readonly string[]) =>
    runInGroup([program, ...args], { env, cwd: directory, graceMs, withStdout: true, maxStderrLength }, signal);
  // A weftd that was killed has left the directory.
  await rm(directory, { recursive: true, force: true });
  try {
    await writeFiles(order);
    const options = [
      ...["--accept-tos", `--path=${directory}`, `--server=${account.directoryUrl}`, `--email=${accountName}`],
      ...["--csr=request.pem", `--dns=${provider.name}`],
      ...provider.resolvers.map((resolver) => `--dns.resolvers=${resolver}`),
    ];
    // Version 5 has this command, and takes its options after `run`. Debian's builds do not state their version.
    const isVersion5 = (await run(["help", "migrate"])).status === 0;
    // Version 4 insists on a binding if the authority wants one, although it only uses it for new accounts.
    const binding = ["--eab", "--kid=unused", "--hmac=unused"];
    const { status, stderr } = await run(isVersion5 ? ["run", ...options] : [...options, ...binding, "run"]);
    if (status !== 0) throw legoError(stderr, credentials);
    return await readCertificate(join(directory, "certificates"));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** An account's file without a registration makes lego look the account up by its key. */
async function writeFiles({ account, csrPem, directory }: LegoOrder): Promise<void> {
  const server = /^https:\/\/([^/]+)/.exec(account.directoryUrl)?.[1] ?? "";
  const folder = join(directory, "accounts", server.replaceAll(":", "_"), accountName);
  await mkdir(join(folder, "keys"), { recursive: true, mode: 0o700 });
  await writeFile(join(folder, "account.json"), JSON.stringify({ email: accountName }));
  const key = createPrivateKey(account.keyPem.reveal()).export({ type: "sec1", format: "pem" });
  // Versions 4 and 5 read the key in different places.
  for (const place of ["keys", "."]) await writeFile(join(folder, place, `${accountName}.key`), key, { mode: 0o600 });
  await writeFile(join(directory, "request.pem"), csrPem);
  if (account.rootPem !== undefined) await writeFile(join(directory, "root.pem"), account.rootPem);
}

async function readCertificate(folder: string): Promise<string> {
  const name = (await readdir(folder)).find((one) => one.endsWith(".crt") && !one.endsWith(".issuer.crt"));
  if (name === undefined) throw new Error("lego exited successfully, but wrote no certificate");
  return await readFile(join(folder, name), "utf8");
}

/** The beginning of one name's error: `[NAME] ` or a line with `NAME: ` in version 4, and `[NAME: ` in version 5. */
const nameOfError = /(?:^|\[)([\w*.-]+\.[\w-]+)[\]:] /gm;

/** Makes an error of lego's output. Pure. */
export function legoError(output: string, credentials: ReadonlyMap<string, string>): Error {
  const describe = (text: string) => `lego failed on the leading manager: ${explain(text, credentials)}`;
  const entry = lastEntryOf(output);

  // lego often repeats the name inside its error.
  const starts = [...entry.matchAll(nameOfError)].filter((match, index, all) => match[1] !== all[index - 1]?.[1]);
  const reasons = new Map(reasonsInText(describe(entry)));
  for (const [position, { index, 1: name = "" }] of starts.entries()) {
    reasons.set(name, describe(entry.slice(index, starts[position + 1]?.index)));
  }
  return reasons.size > 0 ? new NameRefusal(reasons) : new Error(describe(entry));
}

function lastEntryOf(output: string): string {
  const lines = output.trim().split("\n");
  const start = lines.findLastIndex((line) => /^\d{4}[/-]\d\d/.test(line));
  return lines.slice(Math.max(start, 0)).join("\n");
}

/** Finds the error at the end of lego's output. Every user of the API can read it, so credentials are removed. Pure. */
export function explain(output: string, credentials: ReadonlyMap<string, string>): string {
  let reason = lastEntryOf(output).replaceAll("\n", " ");
  for (const [name, value] of credentials) if (value.length >= 8) reason = reason.replaceAll(value, `[${name}]`);
  reason = withShownUrls(reason).replace(
    /^[\d/]+ [\d:]+ (?:Could not obtain certificates:\s*error: one or more domains had a problem:)?\s*/,
    "",
  );
  // Debian builds lego without some providers, Cloudflare among them.
  return /unrecognized DNS provider/.test(reason) ? `${reason}; check the name, or ${installAdvice}` : reason;
}
