import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { create } from "@bufbuild/protobuf";
import { isCheckout, programPath } from "../../lib/base/installation.ts";
import { openFileLimit } from "../../lib/base/open-files.ts";
import {
  type ContainerSpec,
  ContainerSpec_UlimitSchema,
  ContainerSpecSchema,
} from "../../lib/wire/gen/swarm_specs_pb.ts";
import { Mount_Type, MountSchema } from "../../lib/wire/gen/swarm_types_pb.ts";
import { files } from "./haproxy/layout.ts";
import { bundledHaproxy, haproxyPath } from "./haproxy/program.ts";
import { gracefulSignal, supervisorArguments } from "./haproxy/supervisor.ts";
import { directory, innerSocket, ports } from "./proxy-service.ts";

const node = "/node";
/** The whole directory is mounted, so that after an upgrade the next HAProxy process is of the new version. */
const haproxy = "/haproxy";
const supervisor = isCheckout ? "/supervisor.mts" : "/supervisor.mjs";

/**
 * A proxy's container as this node runs it: with the Node, the supervisor and the HAProxy of this installation, whose
 * paths a service's specification cannot know.
 */
export function withSupervisor(container: ContainerSpec): ContainerSpec {
  const mount = (source: string, target: string) =>
    create(MountSchema, { type: Mount_Type.BIND, source, target, readonly: true });
  const sockets = [...[ports.http, ports.https].map((port) => ({ host: "0.0.0.0", port })), { name: innerSocket }];
  const untilReady = `until [ -e ${directory}/${files.ready} ]; do sleep 0.05; done`;
  const bundled = bundledHaproxy();
  return {
    ...container,
    command: [node, ...supervisorArguments(supervisor, { config: `${directory}/${files.config}`, sockets })],
    env: [`PATH=${haproxyPath(bundled && haproxy)}`],
    mounts: [
      ...container.mounts,
      mount(process.execPath, node),
      mount(programPath("haproxy-supervisor"), supervisor),
      ...(bundled === undefined ? [] : [mount(bundled, haproxy)]),
    ],
    healthcheck: container.healthcheck && { ...container.healthcheck, test: ["CMD-SHELL", untilReady] },
    stopSignal: gracefulSignal,
    ulimits: withOpenFiles(container.ulimits),
  };
}

const maxOpenFiles = 1_048_576n;

/**
 * A proxy has the connections of all sites, so it may open as many files as weftd, whatever `default-ulimits` gives to
 * applications. A limit of its own service wins.
 */
function withOpenFiles(ulimits: ContainerSpec["ulimits"]): ContainerSpec["ulimits"] {
  if (ulimits.some(({ name }) => name === "nofile")) return ulimits;

  const own = openFileLimit();
  const limit = own !== undefined && BigInt(own) < maxOpenFiles ? BigInt(own) : maxOpenFiles;
  return [...ulimits, create(ContainerSpec_UlimitSchema, { name: "nofile", soft: limit, hard: limit })];
}

/** A digest of what a proxy keeps until its container is replaced: Node, the supervisor, and how they are started. */
export function supervisorVersion(): string {
  const { command, env } = withSupervisor(create(ContainerSpecSchema));
  return createHash("sha256")
    .update(JSON.stringify([process.version, command, env]))
    .update(readFileSync(programPath("haproxy-supervisor")))
    .digest("hex");
}
