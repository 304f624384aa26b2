import { create } from "@bufbuild/protobuf";
import { readCdiDevices } from "../../../core/engine/mod.ts";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { currentVersion, dockerVersion, formatVersion } from "../../../lib/api/version.ts";
import type { Cluster } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type NodeTLSInfo, NodeTLSInfoSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { wantedIssuerOf } from "../../../swarm/manager/mod.ts";
import type { ApiModules, Route } from "../modules.ts";
import { infoJson } from "../shapes/info.ts";

export const systemRoutes: readonly Route[] = [
  { method: "GET", path: "/_ping", handle: ping },
  { method: "HEAD", path: "/_ping", handle: ping },
  { method: "GET", path: "/version", handle: version },
  { method: "GET", path: "/info", handle: info },
];

function ping(_call: Call, modules: ApiModules): Reply {
  const swarm = modules.swarm.info();
  const role = swarm.controlAvailable ? "/manager" : swarm.state === "active" ? "/worker" : "";
  return {
    kind: "text",
    status: 200,
    text: "OK",
    headers: {
      // 1 is the classic builder, which old docker commands then use. New ones use the buildx plugin if they have it,
      // whatever this says.
      "Builder-Version": "1",
      "Cache-Control": "no-cache, no-store, must-revalidate",
      Pragma: "no-cache",
      Swarm: `${swarm.state}${role}`,
    },
  };
}

async function version(_call: Call, modules: ApiModules): Promise<Reply> {
  const { host, settings } = modules;
  const runc = await modules.runc();
  const engine = {
    Version: dockerVersion,
    ApiVersion: formatVersion(currentVersion),
    MinAPIVersion: formatVersion(settings().minimumApiVersion),
    GitCommit: host.gitCommit,
    GoVersion: "",
    Os: "linux",
    Arch: host.architecture,
    KernelVersion: host.kernelVersion,
    BuildTime: host.buildTime,
  };
  const { Version: engineVersion, MinAPIVersion, ...rest } = engine;
  return json({
    Platform: { Name: "Weft" },
    Components: [
      {
        Name: "Engine",
        Version: engineVersion,
        Details: { ...rest, MinAPIVersion, Experimental: String(settings().experimental) },
      },
      { Name: "Weft", Version: host.weftVersion, Details: { GitCommit: host.gitCommit } },
      { Name: "containerd", Version: host.containerdVersion, Details: { GitCommit: host.containerdCommit } },
      { Name: "runc", Version: runc?.version ?? "", Details: { GitCommit: runc?.source ?? "" } },
    ],
    ...engine,
  });
}

async function info(_call: Call, modules: ApiModules): Promise<Reply> {
  const [images, networks, runc] = await Promise.all([modules.images.count(), modules.networks.list(), modules.runc()]);
  const swarm = modules.swarm.info();
  return json(
    infoJson({
      host: modules.host,
      cgroups: modules.cgroups,
      runcCommit: runc?.source ?? "",
      settings: modules.settings(),
      containers: modules.containers.list(),
      crunFailure: modules.containers.crunFailure(),
      images,
      swarm,
      tls: wantedTls(swarm.cluster),
      listeners: modules.events.listeners,
      cdiDevices: [...readCdiDevices(modules.settings().cdiDirectories).devices.keys()],
      nowMs: modules.events.moment(modules.clock.wall().getTime()),
      unappliedSettings: modules.unappliedSettings(),
      networkWarnings: modules.networks.warnings(),
      networkDrivers: networks.filter(({ spec }) => !spec.configOnly).map(({ spec }) => spec.driver),
    }),
  );
}

/**
 * The TLS data that each node should have. During a rotation these are the new issuer, and the root that is still
 * trusted.
 */
export function wantedTls(cluster: Cluster | undefined): NodeTLSInfo | undefined {
  const issuer = cluster === undefined ? undefined : wantedIssuerOf(cluster);
  if (issuer === undefined) return undefined;
  return create(NodeTLSInfoSchema, {
    trustRoot: cluster?.rootCa?.caCert ?? new Uint8Array(),
    certIssuerSubject: issuer.subject,
    certIssuerPublicKey: issuer.publicKey,
  });
}
