import { create } from "@bufbuild/protobuf";
import { isCheckout, programPath } from "../base/installation.ts";
import type { ContainerSpec } from "../wire/gen/swarm_specs_pb.ts";
import { Mount_Type, MountSchema } from "../wire/gen/swarm_types_pb.ts";
import { files } from "./haproxy/config.ts";
import { gracefulSignal, supervisorArguments } from "./haproxy/supervisor.ts";
import { directory, innerSocket, ports } from "./proxy-service.ts";

const node = "/node";
const supervisor = isCheckout ? "/supervisor.mts" : "/supervisor.mjs";

/**
 * A proxy's container as this node runs it: with the Node and the supervisor of this installation, whose paths a
 * service's specification cannot know.
 */
export function withSupervisor(container: ContainerSpec): ContainerSpec {
  const mount = (source: string, target: string) =>
    create(MountSchema, { type: Mount_Type.BIND, source, target, readonly: true });
  const sockets = [...[ports.http, ports.https].map((port) => ({ host: "0.0.0.0", port })), { name: innerSocket }];
  const untilReady = `until [ -e ${directory}/${files.ready} ]; do sleep 0.05; done`;
  return {
    ...container,
    command: [node, ...supervisorArguments(supervisor, { config: `${directory}/${files.config}`, sockets })],
    mounts: [...container.mounts, mount(process.execPath, node), mount(programPath("haproxy-supervisor"), supervisor)],
    healthcheck: container.healthcheck && { ...container.healthcheck, test: ["CMD-SHELL", untilReady] },
    stopSignal: gracefulSignal,
  };
}
