// Real servers for the repositories of `weft backups`: OpenSSH for SFTP, and rclone for S3 and restic's REST protocol.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cacheDirectory } from "../../src/lib/base/installation.ts";
import { addCheapKeys } from "./cheap-keys.ts";
import { weft } from "./doctor.ts";
import { command, eventually, type Result, succeeds, type TestLab } from "./lab.ts";
import { prepareSshd } from "./sshd.ts";

export type StorageKind = "s3" | "rest" | "sftp";

export interface Storage extends AsyncDisposable {
  readonly location: string;
  /** The variables and options by which `weft backups` gets its credentials. */
  readonly variables: readonly string[];
  readonly options: readonly string[];
  /** The directory that has the repositories `swarm`, `images` and `volume-NAME`. */
  readonly directory: string;
  /** The storage's own password, which no output may show. */
  readonly secret: string;
  /** A directory for the test's files. */
  readonly scratch: string;
  stop(): Promise<void>;
  start(access?: "read-only"): Promise<void>;
  /** With `SIGSTOP`, the server accepts connections and never responds. */
  signal(name: "SIGSTOP" | "SIGCONT"): void;
  /** Lets restic open the repositories of the swarm with this password at little cost (cheap-keys.ts). */
  addCheapKeys(password: string): void;
}

const s3Server = `${cacheDirectory}/tools/s3-server/bin/rclone`;
const rclone = `${cacheDirectory}/tools/rclone/usr/bin/rclone`;
const ports = { s3: 9000, rest: 8010, sftp: 2022 };
const secret = "storage-secret-7f3a";

/** The reason to skip a test that needs S3. */
export const withoutS3 = !existsSync(s3Server) && "its server comes from conda-forge, and micromamba is missing";

/** @param at a network namespace that the test has made, by its path, and an address in it. */
export async function openStorage(
  kind: StorageKind,
  at: { readonly namespace: string; readonly address: string },
): Promise<Storage> {
  const scratch = await mkdtemp(join(tmpdir(), "weft-storage-"));
  const [root, endpoint] = [join(scratch, "root"), `${at.address}:${ports[kind]}`];
  await mkdir(join(root, "bucket"), { recursive: true });
  const { words, ...access } = await accessOf(kind, { endpoint, scratch, root, address: at.address });
  const inside = ["nsenter", `--net=${at.namespace}`];
  let server: ChildProcess | undefined;
  const stop = async () => {
    if (server?.kill("SIGKILL") === true) await once(server, "exit");
  };
  const start: Storage["start"] = async (mode) => {
    const readOnly = ["unshare", "--mount", "sh", "-ec", 'mount --bind -o ro "$0" "$0"; exec "$@"', root];
    server = spawn("setpriv", ["--pdeathsig", "KILL", ...inside, ...(mode === "read-only" ? readOnly : []), ...words], {
      stdio: "ignore",
    });
    await eventually(
      "the storage listens",
      async () => (await command([...inside, "ss", "-Hltn", "src", endpoint])).stdout !== "",
    );
  };
  await start();
  const directory = join(root, "bucket/shop");
  const keyWriters = new AsyncDisposableStack();
  return {
    ...access,
    directory,
    secret,
    scratch,
    start,
    stop,
    signal: (name) => void server?.kill(name),
    addCheapKeys: (password) => void keyWriters.use(addCheapKeys(directory, password)),
    async [Symbol.asyncDispose]() {
      await stop();
      await keyWriters.disposeAsync();
      await rm(scratch, { recursive: true, force: true });
    },
  };
}

async function accessOf(
  kind: StorageKind,
  { endpoint, address, scratch, root }: Readonly<Record<"endpoint" | "address" | "scratch" | "root", string>>,
): Promise<Pick<Storage, "location" | "variables" | "options"> & { readonly words: readonly string[] }> {
  const served = ["--addr", endpoint, "--config=/dev/null", "--cache-dir", join(scratch, "cache"), root];
  if (kind === "s3") {
    return {
      // With a longer time, the server would not list the keys that are added behind its back.
      words: [s3Server, "serve", "s3", "--dir-cache-time=1s", "--auth-key", `keyid,${secret}`, ...served],
      location: `s3:http://${endpoint}/bucket/shop`,
      variables: ["AWS_ACCESS_KEY_ID=keyid", `AWS_SECRET_ACCESS_KEY=${secret}`],
      options: [],
    };
  }
  if (kind === "rest") {
    return {
      words: [rclone, "serve", "restic", "--cache-objects=false", "--user=shop", `--pass=${secret}`, ...served],
      location: `rest:http://${endpoint}/bucket/shop`,
      variables: ["RESTIC_REST_USERNAME=shop", `RESTIC_REST_PASSWORD=${secret}`],
      options: [],
    };
  }
  const { words, key, hostKey } = await prepareSshd(scratch, endpoint);
  const knownHosts = join(scratch, "known_hosts");
  await writeFile(knownHosts, `[${address}]:${ports.sftp} ${await readFile(`${hostKey}.pub`, "utf8")}`);
  return {
    words,
    location: `sftp://shop@${endpoint}/${root}/bucket/shop`,
    variables: [],
    options: ["--ssh-key", key, "--known-hosts", knownHosts],
  };
}

/** Storage on a lab's switch, which outlives every host. */
export function openLabStorage(kind: StorageKind, lab: TestLab): Promise<Storage> {
  return openStorage(kind, {
    namespace: `/run/netns/${lab.lab.switchNamespace}`,
    address: lab.host(1).address.replace(/\d+$/, "1"),
  });
}

/** Runs a `weft` command with the storage's credentials. */
export function weftWith(
  { variables }: Pick<Storage, "variables">,
  { socket }: { readonly socket: string },
  ...words: readonly string[]
): Promise<Result> {
  return command(["env", `DOCKER_HOST=unix://${socket}`, ...variables, ...weft, ...words], { timeoutMs: 600_000 });
}

/** Enables backups on the lab's first host. @returns the path of a file with the password. */
export async function enableBackups(lab: TestLab, storage: Storage, ...options: readonly string[]): Promise<string> {
  const path = await enableBackupsAtFullCost(lab, storage, ...options);
  storage.addCheapKeys((await readFile(path, "utf8")).trim());
  return path;
}

/** Like `enableBackups` with only restic's own keys, for benchmarks. */
export async function enableBackupsAtFullCost(
  lab: TestLab,
  storage: Storage,
  ...options: readonly string[]
): Promise<string> {
  const words = ["backups", "enable", storage.location, ...storage.options, ...options];
  const output = await succeeds("weft backups enable", () => weftWith(storage, lab.host(1), ...words));
  const path = join(storage.scratch, "password");
  await writeFile(path, `${/^ {2}([0-9a-f]{40})$/m.exec(output)?.[1]}\n`);
  return path;
}
