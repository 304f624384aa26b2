// The references between a project's services, found once instead of for each service. Pure.
import type { ComposeMount, ComposeService, ComposeVolume, Project } from "../compose/model.ts";

interface MountingService {
  readonly name: string;
  readonly service: ComposeService;
  readonly mount: ComposeMount;
}

interface ProjectIndex {
  /** Each service's position in the file. */
  readonly positions: ReadonlyMap<string, number>;
  /** The services for whose completion another one waits. */
  readonly awaited: ReadonlySet<string>;
  /** The names that `links` give to each service. */
  readonly linkAliases: ReadonlyMap<string, readonly string[]>;
  /** Who mounts each volume or path. */
  readonly mountsBySource: ReadonlyMap<string | undefined, readonly MountingService[]>;
  /** The names of the volumes that are not on one node. */
  readonly remoteVolumes: ReadonlySet<string | undefined>;
}

const indexes = new WeakMap<Project, ProjectIndex>();

export function indexOf(project: Project): ProjectIndex {
  return indexes.getOrInsertComputed(project, () => {
    const { services, volumes } = project;
    const all = [...services.values()];
    const dependencies = all.flatMap(({ depends_on: others = {} }) => Object.entries(others));
    const completions = dependencies.filter(([, { condition }]) => condition === "service_completed_successfully");
    const mounts = [...services].flatMap(([name, service]) =>
      (service.volumes ?? []).map((mount) => ({ name, service, mount })),
    );

    const linkAliases = new Map<string, string[]>();
    for (const link of all.flatMap(({ links = [] }) => links)) {
      const [target = "", alias] = link.split(":");
      if (alias !== undefined) linkAliases.getOrInsertComputed(target, () => []).push(alias);
    }
    return {
      positions: new Map(services.keys().map((name, position) => [name, position])),
      awaited: new Set(completions.map(([name]) => name)),
      linkAliases,
      mountsBySource: Map.groupBy(mounts, ({ mount }) => mount.source),
      remoteVolumes: new Set(
        volumes
          .values()
          .filter(isRemote)
          .map(({ name }) => name),
      ),
    };
  });
}

function isRemote({ driver = "local", driver_opts: options }: ComposeVolume): boolean {
  return driver !== "local" || /^(?:nfs4?|cifs|tmpfs)$/.test(options?.["type"] ?? "");
}
