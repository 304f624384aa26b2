// Collects the credentials of a repository from where restic's users keep them.
import { spawnSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import { messageOf } from "../base/errors.ts";
import { keyOf } from "./backup.ts";
import type { ParsedArguments } from "./command.ts";

export const repositoryOptions = {
  "password-file": { value: "PATH", about: "a file whose first line is the repository's password" },
  "ssh-key": { value: "PATH", about: "for SFTP: a private key without a passphrase" },
  "known-hosts": { value: "PATH", about: "for SFTP: a file with the server's key (default ~/.ssh/known_hosts)" },
} as const;

export const repositoryHelp = `REPOSITORY is s3:https://HOST/BUCKET/PATH, sftp:USER@HOST:/PATH or rest:https://HOST/PATH.
S3 takes AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_DEFAULT_REGION from the environment. A REST server takes
RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD.`;

export async function repositoryOf(
  location: string,
  { value }: Pick<ParsedArguments, "value">,
  environment = process.env,
) {
  const password = await keyOf(value("password-file"), "password");
  const common = { location, ...(password !== undefined && { password }) };
  if (location.startsWith("s3:")) {
    const variable = (name: string) => environment[`AWS_${name}`] ?? "";
    if (variable("SESSION_TOKEN") !== "")
      throw new Error("AWS_SESSION_TOKEN is set, but backups need keys that do not expire");
    return {
      ...common,
      s3KeyId: variable("ACCESS_KEY_ID"),
      s3Secret: variable("SECRET_ACCESS_KEY"),
      s3Region: variable("DEFAULT_REGION"),
    };
  }
  const keyPath = value("ssh-key");
  if (location.startsWith("sftp:") && keyPath !== undefined) {
    const sshKey = await readFile(keyPath, "utf8").catch((cause: unknown) => {
      throw new Error(`cannot read the key: ${messageOf(cause)}`, { cause });
    });
    return { ...common, sshKey: sshKey.replaceAll("\r", ""), knownHosts: knownHostOf(location, value("known-hosts")) };
  }
  const url = location.startsWith("rest:") ? URL.parse(location.slice("rest:".length)) : null;
  const user = environment["RESTIC_REST_USERNAME"];
  if (url === null || url.username !== "" || !user) return common;
  url.username = encodeURIComponent(user);
  url.password = encodeURIComponent(environment["RESTIC_REST_PASSWORD"] ?? "");
  return { ...common, location: `rest:${url}` };
}

/** The server's lines of a known_hosts file, whose names may be hashed. */
function knownHostOf(location: string, file: string | undefined): string {
  const url = location.startsWith("sftp://") ? URL.parse(location) : null;
  const host = url?.hostname.replace(/^\[|\]$/g, "") ?? /^sftp:(?:[^:@]*@)?([^:]*)/.exec(location)?.[1] ?? "";
  const name = url === null || ["", "22"].includes(url.port) ? host : `[${host}]:${url.port}`;
  const { stdout, error } = spawnSync("ssh-keygen", ["-F", name, ...(file === undefined ? [] : ["-f", file])], {
    encoding: "utf8",
  });
  if (error !== undefined) throw new Error(`cannot run ssh-keygen to find the server's key: ${error.message}`);
  if (stdout.trim() !== "") return stdout;
  throw new Error(
    `${file ?? "~/.ssh/known_hosts"} has no key of ${name}: connect to it once with sftp, and check its fingerprint`,
  );
}
