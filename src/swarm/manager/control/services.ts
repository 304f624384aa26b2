import { isIP } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { create, type DescService } from "@bufbuild/protobuf";
import { Code, ConnectError, type ConnectRouter, type HandlerContext, type ServiceImpl } from "@connectrpc/connect";
import { capabilitiesHeader, isAtLeastPreviousRelease } from "../../../lib/base/weft-0.9/capabilities.ts";
import { Heartbeats } from "../../../lib/wire/gen/heartbeats_pb.ts";
import { LocalSubnets } from "../../../lib/wire/gen/local_subnets_pb.ts";
import {
  CA,
  GetRootCACertificateResponseSchema,
  GetUnlockKeyResponseSchema,
  NodeCA,
} from "../../../lib/wire/gen/swarm_ca_pb.ts";
import { Dispatcher as DispatcherRpc } from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import {
  Health,
  HealthCheckResponse_ServingStatus,
  HealthCheckResponseSchema,
} from "../../../lib/wire/gen/swarm_health_pb.ts";
import { LogBroker } from "../../../lib/wire/gen/swarm_logbroker_pb.ts";
import { ResourceAllocator } from "../../../lib/wire/gen/swarm_resource_pb.ts";
import { Underlay } from "../../../lib/wire/gen/underlay_pb.ts";
import { Volumes } from "../../../lib/wire/gen/volumes_pb.ts";
import type { Identity } from "../../shared/ca/model.ts";
import { advertisedHeader, agentHeader, leavingHeader, leftHeader, returningHeader } from "../../shared/headers.ts";
import { runsWeft } from "../../shared/node-release.ts";
import { boundContainerAddresses } from "../../shared/state/container-addresses.ts";
import { decodeLocalSubnets, encodeLocalSubnets } from "../../shared/state/local-subnets.ts";
import { etcdHeader, managerProblemHeader } from "../../shared/state/manager-support.ts";
import type { ObjectStore } from "../../shared/state/objects.ts";
import { unlockKeyOf } from "../../shared/state/unlock-key.ts";
import type { Dispatcher } from "../dispatcher/dispatcher.ts";
import type { VolumeTracker } from "../volumes/tracker.ts";
import type { Attachments } from "./attachments.ts";
import { callerHeader, callerKey } from "./authorization.ts";
import { withBoundedRequests } from "./bounded-requests.ts";
import type { Certificates } from "./certificates.ts";
import type { LeaderRouter } from "./leader-router.ts";
import type { NodeLogBroker } from "./log-broker.ts";
import type { UnderlayRegistry } from "./underlay.ts";

/** The parts of the leader that answer nodes. */
export interface LeaderDependencies {
  readonly certificates: Certificates;
  readonly dispatcher: Dispatcher;
  readonly attachments: Attachments;
  readonly logs: NodeLogBroker;
  readonly underlay: UnderlayRegistry;
  readonly volumes: VolumeTracker;
}

/** Registers the services for nodes on port 2377. authorization.ts checks the caller's rights before. */
export function registerServices(
  router: ConnectRouter,
  { objects, lead }: { readonly objects: ObjectStore; readonly lead: LeaderRouter<LeaderDependencies> },
): void {
  router.service(CA, {
    // The trust bundle is returned byte for byte, because the join tokens contain its digest (T4, T26).
    getRootCACertificate: () => {
      const certificate = objects.cluster().rootCa?.caCert ?? new Uint8Array();
      return create(GetRootCACertificateResponseSchema, { certificate });
    },
    getUnlockKey: () => {
      const cluster = objects.cluster();
      const { version } = cluster.meta ?? {};
      const unlockKey = unlockKeyOf(cluster)?.reveal() ?? new Uint8Array();
      return create(GetUnlockKeyResponseSchema, { unlockKey, ...(version === undefined ? {} : { version }) });
    },
  });
  router.service(Health, {
    check: ({ service }) => {
      if (service !== "Raft") throw new ConnectError(`unknown service ${service}`, Code.NotFound);
      return create(HealthCheckResponseSchema, { status: HealthCheckResponse_ServingStatus.SERVING });
    },
  });

  // All that nodes tell the leader passes here.
  const serve = <S extends DescService>(
    service: S,
    handlers: (leader: LeaderDependencies) => Partial<ServiceImpl<S>>,
  ) =>
    router.service(
      service,
      lead.serving(service, (leader) => withBoundedRequests(service, handlers(leader))),
    );
  serve(NodeCA, certificateServices);
  serve(DispatcherRpc, dispatcherServices);
  serve(Heartbeats, heartbeatServices);
  serve(ResourceAllocator, attachmentServices);
  serve(LocalSubnets, () => localSubnetServices(objects));
  serve(LogBroker, logServices);
  serve(Underlay, underlayServices);
  serve(Volumes, volumeServices);
}

/** A manager sets `agentHeader` in all calls that it passes on, also in those of dockerd. */
function isDirectFromWeft({ requestHeader }: HandlerContext): boolean {
  return requestHeader.has(agentHeader) && !requestHeader.has(callerHeader);
}

function certificateServices({ certificates }: LeaderDependencies): Partial<ServiceImpl<typeof NodeCA>> {
  return {
    issueNodeCertificate: (request, context) => {
      const isOurs = context.requestHeader.has(capabilitiesHeader) || isDirectFromWeft(context);
      const managerProblem = context.requestHeader.get(managerProblemHeader) ?? "";
      const etcd = context.requestHeader.get(etcdHeader) ?? "";
      const isOlder = isOurs && !isAtLeastPreviousRelease(context.requestHeader.get(capabilitiesHeader));
      const joiner = { ...context.values.get(callerKey), isOurs, isOlder, managerProblem, etcd };
      return certificates.issue(request, joiner, context.signal);
    },
    nodeCertificateStatus: (request, context) => certificates.status(request.nodeId, context.signal),
  };
}

function dispatcherServices({ dispatcher, underlay }: LeaderDependencies): Partial<ServiceImpl<typeof DispatcherRpc>> {
  return {
    session: async function* (request, context) {
      const { nodeId } = callerOf(context);
      const address = underlay.hiddenAddress(nodeId) ?? context.values.get(callerKey).address;
      const isOurs = runsWeft(request) || isDirectFromWeft(context);
      const reported = context.requestHeader.get(advertisedHeader) ?? "";
      const advertised = isIP(reported) === 0 ? "" : reported;
      if (isOurs) await dispatcher.refuseOlderNode(nodeId, request.description);
      const caller = { nodeId, address, isOurs, advertised };
      yield* dispatcher.session(caller, request, context.signal);
    },
    heartbeat: ({ sessionId }, context) => {
      const { nodeId } = callerOf(context);
      if (context.requestHeader.has(leftHeader)) {
        dispatcher.endTasksOfLeftNode(nodeId);
        return {};
      }
      const response = dispatcher.heartbeat(nodeId, sessionId);
      if (context.requestHeader.has(leavingHeader)) dispatcher.goodbye(nodeId, sessionId);
      else if (context.requestHeader.has(returningHeader)) dispatcher.awaitReturn(nodeId, sessionId);
      return response;
    },
    updateTaskStatus: (request, context) => {
      dispatcher.updateTaskStatus(callerOf(context).nodeId, request);
      return {};
    },
    // `tasks` is left out because only agents without `assignments` need it, and volumes have their own service.
    assignments: ({ sessionId }, context) => {
      const { nodeId } = callerOf(context);
      return dispatcher.assignments({ nodeId, sessionId, isOurs: dispatcher.isOurs(nodeId) }, context.signal);
    },
  };
}

function heartbeatServices({ dispatcher }: LeaderDependencies): Partial<ServiceImpl<typeof Heartbeats>> {
  return {
    async *exchange(requests, context) {
      const { nodeId } = callerOf(context);
      for await (const { sessionId } of requests) yield dispatcher.heartbeat(nodeId, sessionId);
    },
  };
}

function attachmentServices({ attachments }: LeaderDependencies): Partial<ServiceImpl<typeof ResourceAllocator>> {
  return {
    attachNetwork: async (request, context) => ({
      attachmentId: await attachments.attach(callerOf(context).nodeId, request),
    }),
    detachNetwork: async ({ attachmentId }, context) => {
      await attachments.detach(callerOf(context).nodeId, attachmentId);
      return {};
    },
  };
}

function localSubnetServices(objects: ObjectStore): Partial<ServiceImpl<typeof LocalSubnets>> {
  return {
    report: async ({ subnets, containerAddresses }, context) => {
      const { nodeId } = callerOf(context);
      const weftLocalSubnets = encodeLocalSubnets(decodeLocalSubnets(subnets));
      const weftContainerAddresses = boundContainerAddresses(containerAddresses);
      await objects.write((draft) => {
        const node = draft.get("node", nodeId);
        if (node === undefined) return;
        const isKnown =
          isDeepStrictEqual(node.weftLocalSubnets, weftLocalSubnets) &&
          isDeepStrictEqual(node.weftContainerAddresses, weftContainerAddresses);
        if (!isKnown) draft.put("node", { ...node, weftLocalSubnets, weftContainerAddresses });
      });
      return {};
    },
  };
}

function logServices({ logs, dispatcher }: LeaderDependencies): Partial<ServiceImpl<typeof LogBroker>> {
  return {
    listenSubscriptions: (_request, context) => {
      const { nodeId } = callerOf(context);
      return logs.listen(nodeId, AbortSignal.any([context.signal, dispatcher.sessionEnd(nodeId)]));
    },
    publishLogs: async (messages, context) => {
      await logs.publish(callerOf(context).nodeId, messages);
      return {};
    },
  };
}

function underlayServices({ underlay }: LeaderDependencies): Partial<ServiceImpl<typeof Underlay>> {
  return {
    enter: (offer, context) => {
      return underlay.enter(
        { nodeId: callerOf(context).nodeId, address: context.values.get(callerKey).address },
        offer,
      );
    },
  };
}

function volumeServices({ volumes }: LeaderDependencies): Partial<ServiceImpl<typeof Volumes>> {
  return {
    report: async (report, context) => {
      await volumes.report(callerOf(context).nodeId, report);
      return {};
    },
    watch: (_request, context) => volumes.watch(callerOf(context).nodeId, context.signal),
  };
}

function callerOf(context: HandlerContext): Identity {
  const { identity } = context.values.get(callerKey);
  if (identity === undefined) throw new ConnectError("the caller has no certificate", Code.PermissionDenied);
  return identity;
}
