import { readdirSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { parseForeignJson } from "../../../lib/base/json.ts";
import { pathExists } from "../../../lib/base/missing.ts";
import { readOrUndefined } from "../../../lib/base/read-text.ts";
import { bucketAt, readBbolt } from "../../../lib/wire/bbolt/bbolt.ts";
import { anything, flag, integer, text, textMap, texts } from "../../../lib/wire/json/go-fields.ts";

// The files below dockerd's data root, as dockerd 20.10 to 29 writes them. What stands in them came from users and
// images, so every part of a path is checked before it is used.
export const hex = /^[0-9a-f]{64}$/;
export const id = z.string().regex(hex);
export const digest = z.string().regex(/^sha256:[0-9a-f]{64}$/);
const volumePattern = /^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/;

const endpoint = z.looseObject({
  IPAMConfig: anything,
  Links: texts,
  Aliases: texts,
  DriverOpts: textMap,
  GwPriority: integer,
  /** The address that the user chose; since Docker 25. */
  DesiredMacAddress: text,
});

const mountPoint = z.object({
  Type: text,
  Name: text,
  Source: text,
  Destination: z.string(),
  Driver: text,
  RW: flag,
  Propagation: text,
  /** The mode, such as `z`. The field has the name that it had first. */
  Relabel: text,
  Spec: z.object({ Source: text }).nullish(),
});

const container = z.object({
  ID: id,
  Name: z.string(),
  Created: z.string(),
  Path: text,
  Args: texts,
  Config: z.looseObject({ Hostname: text }),
  Image: digest,
  /** Only with the containerd image store, where `Image` may be an index of several platforms. */
  ImageManifest: z.object({ digest }).nullish(),
  Driver: text,
  RestartCount: integer,
  HasBeenManuallyStopped: flag,
  /** Also set by the daemon's `--no-new-privileges`, which `SecurityOpt` does not show. */
  NoNewPrivileges: flag,
  /** Whether the swarm has made it, for a task. */
  Managed: flag,
  State: z.object({
    Running: flag,
    Pid: integer,
    Paused: flag,
    Restarting: flag,
    OOMKilled: flag,
    Dead: flag,
    ExitCode: integer,
    Error: text,
    StartedAt: text,
    FinishedAt: text,
  }),
  NetworkSettings: z.object({ Networks: z.record(z.string(), endpoint.nullable()).nullish() }).nullish(),
  MountPoints: z.record(z.string(), mountPoint).nullish(),
});

/** A container's `config.v2.json` and `hostconfig.json`. */
export interface DockerContainer {
  readonly file: z.output<typeof container>;
  readonly hostConfig: Readonly<Record<string, unknown>>;
}

export interface DockerVolume {
  readonly name: string;
  readonly driver: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly options: Readonly<Record<string, string>>;
  readonly createdAt: string;
}

const storedPool = z.object({
  PreferredPool: text,
  SubPool: text,
  Gateway: text,
  AuxAddresses: textMap,
});
const assignedPool = z.object({ IPAMData: z.string() });
const poolData = z.object({ Gateway: text, Pool: text });

const network = z.looseObject({
  id: z.string(),
  name: z.string(),
  created: text,
  networkType: z.string(),
  scope: text,
  enableIPv4: z.boolean().default(true),
  enableIPv6: flag,
  internal: flag,
  attachable: flag,
  ingress: flag,
  configOnly: flag,
  configFrom: text,
  labels: textMap,
  ipamType: text,
  ipamOptions: textMap,
  ipamV4Config: text,
  ipamV4Info: text,
  ipamV6Config: text,
  ipamV6Info: text,
  generic: z.looseObject({ "com.docker.network.generic": textMap }).nullish(),
});

export type DockerNetwork = z.output<typeof network>;

/** A subnet as it was requested and as it was assigned. */
export interface DockerPool {
  readonly asked: z.output<typeof storedPool>;
  readonly assigned: z.output<typeof poolData>;
}

/** A container that cannot be read. */
export interface Unreadable {
  readonly id: string;
  readonly reason: string;
}

/** Reads all containers. One that is being created or removed may be incomplete. */
export async function readContainers(
  root: string,
): Promise<{ readonly containers: readonly DockerContainer[]; readonly unreadable: readonly Unreadable[] }> {
  const directory = join(root, "containers");
  const names = namesIn(directory, hex);
  const found = await Promise.allSettled(
    names.map(async (name) => {
      const read = async (file: string) => parseForeignJson(await readFile(join(directory, name, file), "utf8"));
      const file = container.parse(await read("config.v2.json"));
      if (file.ID !== name) throw new Error(`its file has the id ${file.ID}`);
      return { file, hostConfig: z.looseObject({}).parse(await read("hostconfig.json")) };
    }),
  );
  return {
    containers: found.flatMap((one) => (one.status === "fulfilled" ? [one.value] : [])),
    unreadable: found.flatMap((one, at) =>
      one.status === "rejected" ? [{ id: names[at] ?? "", reason: messageOf(one.reason) }] : [],
    ),
  };
}

const pluginFile = z.object({ plugin: z.object({ Name: text, Enabled: flag }) });

/** Reads the plugins of `docker plugin install`. */
export function readManagedPlugins(root: string): readonly { readonly name: string; readonly isEnabled: boolean }[] {
  return namesIn(join(root, "plugins"), hex)
    .flatMap((name) => readJson(join(root, "plugins", name, "config.json"), pluginFile) ?? [])
    .map(({ plugin }) => ({ name: plugin.Name, isEnabled: plugin.Enabled }));
}

const volumeRecord = z.object({ Driver: text, Labels: textMap, Options: textMap });

/** Reads all volumes. Those of Docker's own driver are directories, also without a record. */
export async function readVolumes(root: string): Promise<readonly DockerVolume[]> {
  const directory = join(root, "volumes");
  const records = bucketAt(await readBbolt(join(directory, "metadata.db")), "volumes")?.values ?? [];
  // dockerd also records the directories that it has found, such as lost+found. Only the key has their name.
  const known = [...records]
    .filter(([name]) => volumePattern.test(name))
    .map(([Name, bytes]) => ({ Name, ...volumeRecord.parse(parseForeignJson(Buffer.from(bytes).toString("utf8"))) }));
  const names = new Set(known.map(({ Name }) => Name));
  const others = namesIn(directory, volumePattern).filter(
    (name) => !names.has(name) && pathExists(join(directory, name, "_data")),
  );
  return [
    ...known.map(({ Name, Driver, Labels, Options }) => ({
      name: Name,
      driver: Driver || "local",
      labels: Labels,
      options: Options,
      createdAt: createdAt(join(directory, Name)),
    })),
    ...others.map((name) => ({
      name,
      driver: "local",
      labels: {},
      options: {},
      createdAt: createdAt(join(directory, name)),
    })),
  ];
}

/** Docker has no other record of the time at which a volume was made. */
function createdAt(path: string): string {
  return (statSync(path, { throwIfNoEntry: false })?.ctime ?? new Date(0)).toISOString();
}

/** libnetwork's store writes an index of 8 bytes in front of each value. */
const indexBytes = 8;

export async function readNetworks(root: string): Promise<readonly DockerNetwork[]> {
  const records = bucketAt(await readBbolt(join(root, "network/files/local-kv.db")), "libnetwork")?.values ?? new Map();
  return [...records]
    .filter(([key]) => key.startsWith("docker/network/v1.0/network/"))
    .map(([, bytes]) => network.parse(parseForeignJson(Buffer.from(bytes).subarray(indexBytes).toString("utf8"))));
}

/** The subnets of a network. They stand in texts with JSON, one for each family. */
export function poolsOf({ ipamV4Config, ipamV4Info, ipamV6Config, ipamV6Info }: DockerNetwork): readonly DockerPool[] {
  return [[ipamV4Config, ipamV4Info] as const, [ipamV6Config, ipamV6Info] as const].flatMap(([config, info]) => {
    const list = <T>(schema: z.ZodType<T>, json: string) =>
      json === "" ? [] : (z.array(schema).nullable().parse(parseForeignJson(json)) ?? []);
    const requested = list(storedPool, config);
    return list(assignedPool, info).map(({ IPAMData }, at) => ({
      asked: requested[at] ?? storedPool.parse({}),
      assigned: poolData.parse(parseForeignJson(IPAMData)),
    }));
  });
}

export function namesIn(directory: string, pattern: RegExp): readonly string[] {
  try {
    return readdirSync(directory).filter((name) => pattern.test(name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

export function readText(path: string): string | undefined {
  return readOrUndefined(path)?.trim();
}

export function readJson<T>(path: string, schema: z.ZodType<T>): T | undefined {
  const read = readText(path);
  if (read === undefined) return undefined;
  const result = schema.safeParse(parseForeignJson(read));
  if (result.success) return result.data;
  throw new EngineError("invalid", `cannot read ${path}: ${messageOf(result.error)}`);
}
