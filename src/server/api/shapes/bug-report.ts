import { formatCidr } from "../../../lib/base/ip.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { ResponseOf } from "../contract/mod.ts";
import type { ApiModules } from "../modules.ts";
import { encryptionResponse } from "./encryption.ts";
import { firewallJson } from "./firewall.ts";

/**
 * The facts that a maintainer needs to understand a problem. Each field is named here, so that nothing gets in by
 * accident. Messages may still quote a spec, so the result must pass `withoutSecrets`.
 */
export async function bugReport(modules: ApiModules, signal: AbortSignal) {
  const { host, clock, containers, networks, swarm, features, recentLines } = modules;
  const { debug, dataRoot, execRoot, liveRestore, cgroupDriver, addressPools, warnings, ...other } = modules.settings();
  const loggingDriver = other.containers.logDriver;
  const { id: _, ...machine } = host;
  const now = clock.wall();
  const { state, error, controlAvailable, nodeAddress, remoteManagers } = swarm.info();
  const runc = await modules.runc();
  const all = await networks.list();
  const parts = await Promise.all(features.map((feature) => feature.bugReport?.(modules, signal)));
  const ofFeatures: Pick<ResponseOf<"GET /weft/bugreport">, "doctor"> = Object.assign({}, ...parts);
  return {
    time: now.toISOString(),
    host: { ...machine, runcVersion: runc?.version ?? "", runcCommit: runc?.source ?? "" },
    settings: { debug, dataRoot, execRoot, liveRestore, loggingDriver, cgroupDriver, addressPools, warnings },
    ...ofFeatures,
    swarm: {
      state,
      error,
      controlAvailable,
      nodeAddress,
      managers: remoteManagers.map(({ address }) => address),
      ...(controlAvailable ? await managed(modules) : {}),
    },
    networks: all.map(({ id, spec, scope, pools, vnis }) => ({
      id,
      name: spec.name,
      driver: spec.driver,
      scope,
      vnis,
      subnets: pools.map(({ subnet }) => formatCidr(subnet)),
      endpoints: networks.endpoints(id).map(({ name, mac, ipv4, ipv6 }) => ({
        name,
        mac,
        ipv4: ipv4 && formatCidr(ipv4),
        ipv6: ipv6 && formatCidr(ipv6),
      })),
      peers: networks.peers(id),
    })),
    firewall: firewallJson(await networks.firewall(signal)),
    encryption: encryptionResponse(await networks.encryption(), now.getTime()),
    containers: containers.list().map(({ id, name, state: { kind }, spec, restartCount, health }) => ({
      id,
      name,
      state: kind,
      health: health?.status,
      restartCount,
      image: spec.image,
      networkMode: spec.networkMode,
    })),
    log: recentLines.list(),
  };
}

async function managed({ swarm }: ApiModules) {
  const control = swarm.control();
  const [nodes, services, tasks] = await Promise.all([swarm.nodes(), control.services(), control.tasks()]);
  return {
    nodes: nodes.map(({ id, description, status, spec }) => ({
      id,
      name: description?.hostname,
      engine: description?.engine?.engineVersion,
      state: status?.state,
      message: status?.message,
      address: status?.addr,
      availability: spec?.availability,
    })),
    services: services.map(({ id, spec, updateStatus }) => ({
      id,
      name: spec?.annotations?.name,
      mode: spec?.mode.case,
      update: updateStatus?.message,
    })),
    tasks: tasks
      .filter(({ desiredState, status }) => desiredState <= TaskState.RUNNING || status?.err !== "")
      .map(({ id, serviceId, slot, nodeId, desiredState, status }) => ({
        id,
        serviceId,
        slot: Number(slot),
        nodeId,
        desiredState,
        state: status?.state,
        error: status?.err,
      })),
  };
}
