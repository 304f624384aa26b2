import { type ContainerRecord, userLabelsOf } from "../../core/engine/mod.ts";
import { containerWorkload, type Networks, type Participant, peerSandboxName } from "../../core/network/mod.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { aliasesOf, isOneOff, workloadOfService } from "../../swarm/shared/mod.ts";
import { peerKind } from "../edge/mod.ts";
import type { Named } from "./known-names.ts";
import type { NodesOptions } from "./nodes.ts";

export interface WorkloadSources extends NodesOptions {
  readonly networks: Pick<Networks, "list" | "find">;
  readonly containers: { list(): readonly ContainerRecord[] };
}

export interface ServiceParticipant extends Participant {
  readonly service: Service;
  readonly aliases: readonly string[];
}

/** Returns a function that joins a service with the present labels of its networks. */
export async function serviceReader({ networks }: WorkloadSources): Promise<(service: Service) => ServiceParticipant> {
  const specs = new Map((await networks.list()).map(({ id, spec }) => [id, spec]));
  return (service) => ({ ...workloadOfService(service, (id) => specs.get(id)), service, aliases: aliasesOf(service) });
}

/** Only managers know services. A one-off service counts as the service that it stands for. */
export async function listServices(sources: WorkloadSources): Promise<readonly ServiceParticipant[]> {
  const { swarm } = sources;
  if (!swarm.info().controlAvailable) return [];
  const services = (await swarm.control().services()).filter(({ spec }) => !isOneOff(spec?.annotations));
  return services.map(await serviceReader(sources));
}

const named = new WeakMap<ContainerRecord, Named>();

/** This host's plain containers. Stopped ones count, because rules name jobs too. */
export function listContainers({ containers }: WorkloadSources): readonly Named[] {
  return containers
    .list()
    .filter(({ spec }) => !("com.docker.swarm.task.id" in spec.labels))
    .map((record) =>
      named.getOrInsertComputed(record, () => ({
        identity: containerWorkload(record.id, record.name, userLabelsOf(record)).identity,
        aliases: record.spec.endpoints.flatMap(({ aliases }) => aliases),
      })),
    );
}

/** The WireGuard peers, as far as rules name them. Only managers know them. */
export async function listPeers({ swarm }: WorkloadSources) {
  const peers = swarm.info().controlAvailable ? await swarm.control().resources(peerKind) : [];
  return peers.map(({ name }) => containerWorkload("", peerSandboxName(name), {}));
}
