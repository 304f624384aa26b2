import { create, equals } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import type { Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import {
  type ContainerSpec,
  ContainerSpecSchema,
  type ServiceSpec,
  ServiceSpecSchema,
} from "../../lib/wire/gen/swarm_specs_pb.ts";
import {
  HealthConfigSchema,
  Mount_TmpfsOptionsSchema,
  Mount_Type,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  RestartPolicy_RestartCondition,
  UpdateConfig_UpdateOrder,
} from "../../lib/wire/gen/swarm_types_pb.ts";
import { files } from "./haproxy/layout.ts";
import { defaultSettings, formatSettings, type ProxySettings, parseSettings } from "./haproxy/settings.ts";
import { proxyImage } from "./proxy-image.ts";

const serviceName = "weft-http";
/** The label of the proxies' containers that holds their settings. */
const proxyLabel = "weft.http.proxy";
/** The label of nodes that have HAProxy. */
export const ableLabel = { name: "weft.http", value: "haproxy" } as const;

/**
 * The constraint for nodes that may run proxies. Proxies have the keys of all certificates, so a node's own word that
 * it has HAProxy is not enough.
 */
const trusted = "node.trusted==true";
const required = [`engine.labels.${ableLabel.name}==${ableLabel.value}`, trusted];

/** The directory with the proxy's files, in its container. */
export const directory = "/run/http";

/** The ports inside the container, to which the mesh leads the published ports. */
export const ports = { http: 80, https: 443 } as const;
export const innerSocket = "weft-http";

/**
 * A health check that succeeds as soon as the proxy serves. Before that, no client may be sent to it, although its
 * container runs. One check is enough, since HAProxy is started again whenever it ends.
 */
const readiness = {
  test: ["CMD", "perl", "-e", `select undef, undef, undef, 0.02 until -e "${directory}/${files.ready}"`],
  startPeriod: durationFromMs(3_600_000),
  startInterval: durationFromMs(1),
  timeout: durationFromMs(3_600_000),
  interval: durationFromMs(24 * 3_600_000),
};

/** The name of the service that runs a set of proxies. For the first set it has no suffix. */
export function proxyServiceName(cluster: string): string {
  return cluster === "" ? serviceName : `${serviceName}-${cluster}`;
}

/**
 * The service whose tasks are the proxies: one on each trusted node that has HAProxy. Pure.
 * @param constraints the user's own constraints for the proxies' nodes.
 */
export function proxyService(settings: ProxySettings, constraints: readonly string[] = []): ServiceSpec {
  const published = [
    { name: "http", targetPort: ports.http, publishedPort: settings.httpPort },
    { name: "https", targetPort: ports.https, publishedPort: settings.httpsPort },
  ];
  return create(ServiceSpecSchema, {
    annotations: { name: proxyServiceName(settings.cluster), labels: { "weft.affinity": "node" } },
    mode: { case: "global", value: {} },
    endpoint: {
      ports: published.map((port) => ({
        ...port,
        protocol: PortConfig_Protocol.TCP,
        publishMode: PortConfig_PublishMode.INGRESS,
      })),
    },
    // A proxy becomes healthy when HAProxy has accepted its settings. The earlier one serves until then.
    update: { parallelism: 1n, order: UpdateConfig_UpdateOrder.START_FIRST },
    task: {
      placement: { constraints: [...required, ...constraints.filter((one) => !required.includes(one))] },
      restart: { condition: RestartPolicy_RestartCondition.ANY, delay: durationFromMs(1000) },
      runtime: { case: "container", value: proxyContainer(settings) },
    },
  });
}

/**
 * Whether the service only runs on trusted nodes. Services that release 0.1.0 created have no such
 * constraint.
 */
export function needsTrust({ task }: Pick<ServiceSpec, "task">): boolean {
  return task?.placement?.constraints.includes(trusted) === true;
}

/**
 * The container of a proxy in its service. Managers and nodes of every release recognise a proxy by exactly this
 * specification, so it must not change. Nodes do not run its commands: see `withSupervisor`.
 */
function proxyContainer(settings: ProxySettings): ContainerSpec {
  return create(ContainerSpecSchema, {
    image: proxyImage,
    labels: { [proxyLabel]: formatSettings(settings) },
    command: [
      ...["perl", "/supervisor", `${directory}/${files.config}`],
      ...[`0.0.0.0:${ports.http}`, `0.0.0.0:${ports.https}`, `@${innerSocket}`],
    ],
    healthcheck: readiness,
    mounts: [
      { type: Mount_Type.BIND, source: "/usr", target: "/usr", readonly: true },
      {
        type: Mount_Type.TMPFS,
        target: directory,
        // The directory holds the certificates' keys.
        tmpfsOptions: create(Mount_TmpfsOptionsSchema, { mode: 0o700 }),
      },
    ],
    readOnly: true,
    // The supervisor is the container's first process, so signals that it cannot handle yet are ignored.
    init: false,
    // This signal lets open requests finish.
    stopSignal: "SIGUSR1",
    stopGracePeriod: durationFromMs(30_000),
  });
}

/**
 * The settings of a task or service that is a proxy; undefined for all others. A proxy is given the keys of every
 * certificate, so a label is not enough: it must run exactly what `proxyService` makes it run.
 */
function settingsIn({ spec }: Pick<Task, "spec">): ProxySettings | undefined {
  if (spec?.runtime.case !== "container") return undefined;
  const { value: container } = spec.runtime;
  const text = container.labels[proxyLabel];
  if (text === undefined) return undefined;

  return knownSettings.getOrInsertComputed(container, () => {
    const settings = parseSettings(text);
    const expected = settings && runningSpec(proxyContainer(settings));
    return expected && equals(ContainerSpecSchema, runningSpec(container), expected) ? settings : undefined;
  });
}

/** A spec never changes in place, and each message to a node and each attachment asks about it. */
const knownSettings = new WeakMap<ContainerSpec, ProxySettings | undefined>();

/**
 * The container without the settings that `docker service update` may change for a proxy. Mounts are put in one order,
 * because the docker CLI sorts them.
 */
function runningSpec(container: ContainerSpec): ContainerSpec {
  const { pullOptions: _auth, stopGracePeriod: _grace, dnsConfig: _dns, ...rest } = container;
  const mounts = rest.mounts.toSorted((one, other) => (one.target < other.target ? -1 : 1));
  // Old clients drop some times of health checks.
  const healthcheck = create(HealthConfigSchema, { test: rest.healthcheck?.test ?? [] });
  return { ...rest, mounts, healthcheck, labels: {}, hosts: [], ulimits: [], oomScoreAdj: 0n };
}

/** Whether the task is a proxy. The task's node must then know the routes. */
export function isProxyTask(task: Pick<Task, "spec">): boolean {
  return settingsIn(task) !== undefined;
}

/** The settings of a proxy's task or service. */
export function settingsOfProxy(task: Pick<Task, "spec">): ProxySettings {
  return settingsIn(task) ?? defaultSettings;
}

/** The settings of a container that the swarm runs as a proxy. A task's label wins over its image's. */
export function settingsOfContainer(labels: Readonly<Record<string, string>>): ProxySettings {
  return parseSettings(labels[proxyLabel] ?? "") ?? defaultSettings;
}
