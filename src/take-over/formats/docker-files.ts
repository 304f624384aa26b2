import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { EngineError, messageOf } from "../../base/errors.ts";
import { parseForeignJson } from "../../base/json.ts";
import { anything, flag, integer, text, textMap, texts } from "../../wire/json/go-fields.ts";
import { bucketAt, readBbolt } from "./bbolt.ts";

// The files below dockerd's data root, as dockerd 20.10 to 29 writes them. What stands in them came from users and
// images, so every part of a path is checked before it is used.
const hex = /^[0-9a-f]{64}$/;
const id = z.string().regex(hex);
const digest = z.string().regex(/^sha256:[0-9a-f]{64}$/);
/** The name of a layer's directory below `overlay2/`. */
const layerName = z.string().regex(/^[0-9a-z]{16,64}(-init)?$/);
const volumePattern = /^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/;
const volumeName = z.string().regex(volumePattern);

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
  Driver: text,
  RestartCount: integer,
  HasBeenManuallyStopped: flag,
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

export interface DockerImage {
  /** `sha256:` and the digest of its configuration. */
  readonly id: string;
  readonly configBytes: Uint8Array;
  readonly names: readonly string[];
  /** The ids of its parent, of that one's parent, and so on. */
  readonly ancestors: readonly string[];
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

/** A subnet as it was asked for and as it was assigned. */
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

const repositories = z.object({ Repositories: z.record(z.string(), z.record(z.string(), digest)) });

/**
 * Reads all images but those that only the classic builder's cache needs: without a name, below another one, and not in
 * `used`.
 */
export function readImages(root: string, used: ReadonlySet<string>): readonly DockerImage[] {
  const directory = join(root, "image/overlay2");
  const names = new Map<string, string[]>();
  const file = readJson(join(directory, "repositories.json"), repositories) ?? { Repositories: {} };
  for (const of of Object.values(file.Repositories)) {
    for (const [name, image] of Object.entries(of)) names.set(image, [...(names.get(image) ?? []), name]);
  }
  const configurations = join(directory, "imagedb/content/sha256");
  const ids = namesIn(configurations, hex);
  const parentOf = new Map(
    ids.map((name) => [`sha256:${name}`, readText(join(directory, "imagedb/metadata/sha256", name, "parent"))]),
  );
  const parents = new Set(parentOf.values());
  const ancestorsOf = (id: string) => {
    const found = new Set<string>();
    for (let one = parentOf.get(id) ?? ""; parentOf.has(one) && !found.has(one); one = parentOf.get(one) ?? "")
      found.add(one);
    return [...found];
  };
  return ids
    .map((name) => ({ id: `sha256:${name}`, names: names.get(`sha256:${name}`) ?? [] }))
    .filter((image) => image.names.length > 0 || used.has(image.id) || !parents.has(image.id))
    .map((image) => ({ ...image, ancestors: ancestorsOf(image.id) }))
    .map((image) => ({ ...image, configBytes: new Uint8Array(readFileSync(join(configurations, image.id.slice(7)))) }));
}

/** Where the files of an image's layer are. `chainId` names the layer together with those below it. */
export function layerOf(root: string, chainId: string) {
  const record = join(root, "image/overlay2/layerdb/sha256", digest.parse(chainId).slice(7));
  const cache = layerName.parse(readFileSync(join(record, "cache-id"), "utf8").trim());
  return {
    directory: join(root, "overlay2", cache, "diff"),
    sizeBytes: Number(readFileSync(join(record, "size"), "utf8")),
    record: join(record, "tar-split.json.gz"),
  };
}

/** Where the files are that a container has changed, in overlay's two directories, and the layer below them. */
export function writtenLayerOf(root: string, containerId: string) {
  const record = join(root, "image/overlay2/layerdb/mounts", id.parse(containerId));
  const mount = join(root, "overlay2", layerName.parse(readFileSync(join(record, "mount-id"), "utf8").trim()));
  const parent = readText(join(record, "parent")) ?? "";
  return { upper: join(mount, "diff"), work: join(mount, "work"), parent: parent === "" ? "" : digest.parse(parent) };
}

const pluginFile = z.object({ plugin: z.object({ Name: text, Enabled: flag }) });

/** Reads the plugins of `docker plugin install`. */
export function readManagedPlugins(root: string): readonly { readonly name: string; readonly isEnabled: boolean }[] {
  return namesIn(join(root, "plugins"), hex)
    .flatMap((name) => readJson(join(root, "plugins", name, "config.json"), pluginFile) ?? [])
    .map(({ plugin }) => ({ name: plugin.Name, isEnabled: plugin.Enabled }));
}

const volumeRecord = z.object({ Name: volumeName, Driver: text, Labels: textMap, Options: textMap });

/** Reads all volumes. Those of Docker's own driver are directories, also without a record. */
export async function readVolumes(root: string): Promise<readonly DockerVolume[]> {
  const directory = join(root, "volumes");
  const records = bucketAt(await readBbolt(join(directory, "metadata.db")), "volumes")?.values ?? new Map();
  const known = [...records.values()].map((bytes: Uint8Array) =>
    volumeRecord.parse(parseForeignJson(Buffer.from(bytes).toString("utf8"))),
  );
  const names = new Set(known.map(({ Name }) => Name));
  const others = namesIn(directory, volumePattern).filter(
    (name) => !names.has(name) && existsSync(join(directory, name, "_data")),
  );
  return [
    ...known.map(({ Name, Driver, Labels, Options }) => ({
      ...{ name: Name, driver: Driver || "local", labels: Labels, options: Options },
      createdAt: createdAt(join(directory, Name)),
    })),
    ...others.map((name) => ({
      ...{ name, driver: "local", labels: {}, options: {} },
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

function namesIn(directory: string, pattern: RegExp): readonly string[] {
  try {
    return readdirSync(directory).filter((name) => pattern.test(name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8").trim();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

function readJson<T>(path: string, schema: z.ZodType<T>): T | undefined {
  const read = readText(path);
  if (read === undefined) return undefined;
  const result = schema.safeParse(parseForeignJson(read));
  if (result.success) return result.data;
  throw new EngineError("invalid", `cannot read ${path}: ${messageOf(result.error)}`);
}
