import { createHash, createHmac } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { setOwn } from "../../../../lib/base/records.ts";
import { shownUrl } from "../../../../lib/base/shown-url.ts";
import { fieldsOf, HttpClient, type HttpRequest } from "./http.ts";
import { type Options, refuse } from "./options.ts";
import { type Environment, sorted } from "./sink.ts";

export interface AwsCredentials {
  readonly keyId: string;
  readonly secret: string;
  readonly token?: string | undefined;
}

/** Where the agent of ECS hands out the credentials of tasks. */
const ecsAgent = "http://169.254.170.2";

/** Finds credentials in the order of Amazon's libraries: the option, variables, files, the ECS agent, the instance. */
export async function findCredentials(
  { options, environment }: { readonly options: Options; readonly environment: Environment },
  signal: AbortSignal,
): Promise<AwsCredentials> {
  const path = options["awslogs-credentials-endpoint"];
  if (path !== undefined) return served({ method: "GET", url: atAgent(path) }, signal);
  const { AWS_ACCESS_KEY_ID: keyId, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = environment;
  if (keyId && secret) return { keyId, secret, token };
  const profile = profileOf(environment);
  const { aws_access_key_id: storedId, aws_secret_access_key: stored } = profile;
  // Going on to the instance's role would send the logs in the name of another account than the one that was meant.
  const other = ["role_arn", "credential_process", "sso_session", "sso_start_url"].find((name) =>
    Object.hasOwn(profile, name),
  );
  if (other !== undefined || environment["AWS_WEB_IDENTITY_TOKEN_FILE"]) {
    refuse(`awslogs cannot use ${other ?? "AWS_WEB_IDENTITY_TOKEN_FILE"}: give weftd keys, or the instance a role`);
  }
  if (storedId && stored) return { keyId: storedId, secret: stored, token: profile["aws_session_token"] };
  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: relative, AWS_CONTAINER_AUTHORIZATION_TOKEN: word } = environment;
  const url = relative ? atAgent(relative) : environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"];
  if (url) return served({ method: "GET", url, headers: word ? { Authorization: word } : {} }, signal);
  const roles = "iam/security-credentials/";
  const [role] = (await queryInstanceMetadata(environment, roles, signal)).split("\n");
  return credentialsIn(await queryInstanceMetadata(environment, `${roles}${role}`, signal));
}

/** Without the slash the path could name another host. */
function atAgent(path: string): string {
  return path.startsWith("/")
    ? ecsAgent + path
    : refuse(`the credentials endpoint "${shownUrl(path)}" must begin with "/"`);
}

async function served(request: HttpRequest, signal: AbortSignal): Promise<AwsCredentials> {
  using client = new HttpClient();
  return credentialsIn(await client.text(request, signal));
}

function credentialsIn(json: string): AwsCredentials {
  const { AccessKeyId: keyId, SecretAccessKey: secret, Token: token } = fieldsOf(json);
  return keyId && secret ? { keyId, secret, token } : refuse("the AWS credentials response contains no keys");
}

/** Asks the metadata service of an EC2 instance, in its version 2. */
export async function queryInstanceMetadata(
  environment: Environment,
  path: string,
  signal: AbortSignal,
): Promise<string> {
  if (environment["AWS_EC2_METADATA_DISABLED"]?.toLowerCase() === "true") {
    refuse(
      "awslogs needs a region and credentials, and AWS_EC2_METADATA_DISABLED forbids querying the instance metadata",
    );
  }
  const base = (environment["AWS_EC2_METADATA_SERVICE_ENDPOINT"] || "http://169.254.169.254").replace(/\/$/, "");
  using client = new HttpClient();
  const lifetime = { "x-aws-ec2-metadata-token-ttl-seconds": "60" };
  const token = await client.text({ method: "PUT", url: `${base}/latest/api/token`, headers: lifetime }, signal);
  const headers = { "x-aws-ec2-metadata-token": token };
  return await client.text({ method: "GET", url: `${base}/latest/meta-data/${path}`, headers }, signal);
}

/** The settings of the chosen profile in `~/.aws/config` and `~/.aws/credentials`. */
function profileOf(environment: Environment): Readonly<Record<string, string>> {
  const name = environment["AWS_PROFILE"] || "default";
  const folder = `${environment["HOME"] || homedir()}/.aws`;
  const { AWS_CONFIG_FILE: config, AWS_SHARED_CREDENTIALS_FILE: credentials } = environment;
  const settings: Record<string, string> = {};
  for (const path of [config || `${folder}/config`, credentials || `${folder}/credentials`].filter(existsSync)) {
    let section: string | undefined;
    for (const line of readFileSync(path, "utf8").split("\n")) {
      section = /^\s*\[\s*(?:profile\s+)?(.*?)\s*\]/.exec(line)?.[1] ?? section;
      const [, key, value = ""] = /^\s*(\w+)\s*=\s*(\S*)/.exec(line) ?? [];
      if (section === name && key !== undefined) setOwn(settings, key.toLowerCase(), value);
    }
  }
  return settings;
}

/** Adds Signature Version 4 to a request without a query. The names of its headers must be in lower case. */
export function signed(
  request: HttpRequest,
  by: { readonly credentials: AwsCredentials; readonly region: string; readonly service: string; readonly now: Date },
): HttpRequest {
  const { keyId, secret, token } = by.credentials;
  const { host, pathname } = new URL(request.url);
  const time = by.now.toISOString().replace(/[-:]|\.\d+/g, "");
  const headers = sorted({
    ...request.headers,
    host,
    "x-amz-date": time,
    ...(token && { "x-amz-security-token": token }),
  });
  const names = Object.keys(headers).join(";");
  const lines = Object.entries(headers).map(([name, value]) => `${name}:${value}`);
  const hash = (data: string | Buffer) => createHash("sha256").update(data).digest("hex");
  const canonical = [request.method, pathname, "", ...lines, "", names, hash(request.body ?? "")].join("\n");
  const scope = [time.slice(0, 8), by.region, by.service, "aws4_request"];
  const signature = [...scope, ["AWS4-HMAC-SHA256", time, scope.join("/"), hash(canonical)].join("\n")]
    .reduce((key, text) => createHmac("sha256", key).update(text).digest(), Buffer.from(`AWS4${secret}`))
    .toString("hex");
  const authorization = `AWS4-HMAC-SHA256 Credential=${keyId}/${scope.join("/")}, SignedHeaders=${names}, Signature=${signature}`;
  return { ...request, headers: { ...headers, authorization } };
}
