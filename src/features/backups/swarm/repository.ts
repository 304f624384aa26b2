// The user's repository is a directory of restic repositories, each with a password of its own:
//
//   swarm        the user's password        the managers' records, and the catalogue of volumes' snapshots
//   images       derived from it            images that are in no registry
//   volume-NAME  derived from it            one volume. Only this password goes to the volume's node.
import { createHash, createHmac } from "node:crypto";
import { EngineError } from "../../../lib/base/errors.ts";
import { withShownUrls } from "../../../lib/base/shown-url.ts";
import type { Repository as RepositoryMessage } from "../../../lib/wire/gen/node_backups_pb.ts";

/** Fields that a kind of storage does not use are empty. */
export type RepositoryFields = Readonly<Omit<RepositoryMessage, "$typeName" | "$unknown">>;

const examples = "s3:https://HOST/BUCKET/PATH, sftp:USER@HOST:/PATH or rest:https://USER:PASSWORD@HOST/PATH";
/** Leaves space below the 255 bytes of a directory's name. */
const maxNameLength = 200;

/** Its secrets are in a private field, so it can be logged. */
export class Repository {
  readonly #fields: RepositoryFields;

  /** @throws {EngineError} `invalid` if the location is malformed, or its credentials are missing. */
  constructor(fields: { readonly [K in keyof RepositoryFields]?: string | undefined }) {
    const { location = "", password = "", s3KeyId = "", s3Secret = "", s3Region = "" } = fields;
    const { sshKey = "", knownHosts = "" } = fields;
    this.#fields = {
      location: location.replace(/(?<=[^:/])\/+$/, ""),
      password,
      s3KeyId,
      s3Secret,
      s3Region,
      sshKey,
      knownHosts,
    };
    const problem = problemOf(this.#fields);
    if (problem !== undefined)
      throw new EngineError("invalid", `invalid repository ${JSON.stringify(withShownUrls(this.name))}: ${problem}`);
  }

  /** The location without a password. */
  get name(): string {
    return splitPassword(this.#fields.location).rest;
  }

  reveal(): RepositoryFields {
    return this.#fields;
  }

  /** For the messages of other programs and nodes. */
  redact(text: string): string {
    const { location, password, s3Secret } = this.#fields;
    const inLocation = splitPassword(location).password;
    const plain = [password, s3Secret]
      .filter((secret) => secret !== "")
      .reduce((rest, secret) => rest.replaceAll(secret, "***"), text.replaceAll(`:${inLocation}@`, "@"));
    return withShownUrls(plain);
  }

  ofSwarm(): Repository {
    return this.#below("swarm", this.#fields.password);
  }

  ofImages(): Repository {
    return this.#derived("images");
  }

  ofVolume(name: string): Repository {
    const digest = () => createHash("sha256").update(name).digest("hex").slice(0, 16);
    return this.#derived(
      `volume-${name.length > maxNameLength ? `${name.slice(0, maxNameLength)}-${digest()}` : name}`,
    );
  }

  #derived(directory: string): Repository {
    return this.#below(directory, createHmac("sha256", this.#fields.password).update(directory).digest("hex"));
  }

  #below(directory: string, password: string): Repository {
    const { location } = this.#fields;
    const separator = /[:/]$/.test(location) ? "" : "/";
    return new Repository({ ...this.#fields, location: `${location}${separator}${directory}`, password });
  }
}

/** It also finds the password in a location that is mistyped, because errors show that. */
function splitPassword(location: string): { readonly rest: string; readonly password: string } {
  // In `sftp:USER@HOST:PATH`, the colon begins the path.
  if (/^sftp:\w[^/:@]*@/.test(location)) return { rest: location, password: "" };
  const [, before, password = "", after] = /^(\w+:(?:https?:|(?!https?:))\/*[^:]*):(.*)(@.*)$/is.exec(location) ?? [];
  return { rest: before === undefined ? location : `${before}${after}`, password };
}

function problemOf(fields: RepositoryFields): string | undefined {
  const { location, s3KeyId, s3Secret, sshKey, knownHosts } = fields;
  if (/[\s\p{Cc}]/u.test(location)) return "it contains white space or a control character";
  // Node's error for such a variable would quote it.
  if (Object.values(fields).some((text) => text.includes("\0")))
    return "its password or key has NUL characters: save it as UTF-8";
  if (/^s3:(https?:\/\/)?[\w[][^/@]*\/[^/]/.test(location)) {
    // Without keys, restic would ask the host's metadata service, and nodes would differ in what they may do.
    return s3KeyId !== "" && s3Secret !== "" ? undefined : "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  }
  // ssh would take a user or host that begins with a dash for an option.
  if (/^sftp:(\/\/(\w[^/:@]*@)?[\w[][^/@]*\/|(\w[^/:@]*@)?\w[^/:@]*:)/.test(location)) {
    return sshKey !== "" && knownHosts !== "" ? undefined : "SFTP needs a private key (--ssh-key) and the server's key";
  }
  const url = location.startsWith("rest:") ? URL.parse(location.slice("rest:".length)) : null;
  if (url !== null && /^https?:$/.test(url.protocol) && !/[?#]/.test(location)) return undefined;
  return `expected storage that every node reaches: ${examples}`;
}
