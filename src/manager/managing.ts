import type { Socket } from "node:net";
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import type { NodeCredentials } from "../swarm/ca/model.ts";
import { etcdOf, type HostOptions, hostSubnetsOf } from "../swarm/host-options.ts";
import type { Member } from "../swarm/membership.ts";
import { addressOf, managersOf } from "../swarm/other-managers.ts";
import type { ManagerPeer } from "../swarm/remotes.ts";
import type { ServiceControl } from "../swarm/swarm.ts";
import { type EpochQuestion, Managers } from "../wire/gen/managers_pb.ts";
import type { Node } from "../wire/gen/swarm_objects_pb.ts";
import { callerKey } from "./control/authorization.ts";
import { Control } from "./control/control.ts";
import { Manager } from "./control/manager.ts";
import { Services } from "./control/service-control.ts";
import type { ManagerStore } from "./manager-store.ts";
import { takeKeys } from "./new-keys.ts";
import { Asking, answerQuestion, type Doors } from "./quorum/ask-leader.ts";
import { enlist } from "./quorum/enlisting.ts";
import { LeaderServices } from "./quorum/leader-services.ts";
import { Quorum, type QuorumOptions } from "./quorum/quorum.ts";
import { Seating } from "./quorum/seating.ts";
import { Succession } from "./quorum/succession.ts";

/** A running manager and its interfaces. */
export interface Managing extends AsyncDisposable {
  readonly manager: Manager;
  /** Reads are answered here. Writes only work while this manager leads. */
  readonly control: Control;
  readonly services: ServiceControl;
  readonly asking: Asking;
  readonly quorum: Quorum;
  readonly succession: Succession;
  readonly own: ManagerStore;
}

export interface ManagingStart {
  readonly member: Member;
  readonly credentials: NodeCredentials;
  readonly own: ManagerStore;
  /** The functions that other managers may call while this one leads. */
  readonly doors: () => Doors;
  /** Called when the swarm goes on with another manager and without this one. */
  readonly onSuccessor: (successor: ManagerPeer, credentials: NodeCredentials) => void;
  /** Called when a node has opened a connection for WireGuard's datagrams. */
  readonly onTunnel: (nodeId: string, socket: Socket) => void;
}

/** Opens this node's manager. Its port comes first, because other managers reach it there, then its part among them. */
export async function openManaging(
  options: HostOptions,
  { member, credentials, own, doors, onSuccessor, onTunnel }: ManagingStart,
  signal: AbortSignal,
): Promise<Managing> {
  const { clock, random, log } = options;
  const { nodeId } = member;
  const { objects } = own;
  const address = addressOf(member);
  await using parts = new AsyncDisposableStack();
  const ended = new AbortController();
  const ownCredentials = () => manager?.credentials ?? credentials;
  const quorum = parts.use(
    await Quorum.open({
      ...quorumOptionsOf(options, member),
      store: own.records,
      credentials: ownCredentials,
      managers: () => managersOf(objects.list("node"), member),
      successor: (until) => succession.confirm(until),
    }),
  );
  own.records.onCopy = (changes) =>
    takeKeys({ own, member, credentials: ownCredentials(), clock, log }, changes, ended.signal);
  const managers: Partial<ServiceImpl<typeof Managers>> = {
    ask: (question, context) => answerQuestion(doors(), question, { objects, signal: context.signal }),
    enlist: ({ address: reachedAt, etcd }, context) => {
      const newcomer = { nodeId: context.values.get(callerKey).identity?.nodeId ?? "", address: reachedAt, etcd };
      return enlist({ own, quorum, nodeId, address }, newcomer, ended.signal);
    },
  };
  const succession: Succession = new Succession({
    ...{ objects, nodeId, address, clock, log },
    alive: () => quorum.alive,
    reign: () => quorum.reign,
    ledForMs: () => quorum.ledForMs,
    credentials: ownCredentials,
    onSuccessor: (successor) => {
      quorum.giveWay();
      onSuccessor(successor, ownCredentials());
    },
  });
  let manager: Manager | undefined;
  manager = parts.use(
    await Manager.open(
      {
        ...{ objects, nodeId, credentials, clock, random, log },
        listen: member.addresses.listen,
        advertise: address,
        standing: quorum,
        onManagerSocket: (socket, protocol, identity) => {
          if (protocol === "weft-tunnel") onTunnel(identity.nodeId, socket);
          else quorum.accept(socket, protocol);
        },
        checkNewManager: (etcd) => quorum.checkNewcomer(etcd, ended.signal),
        routes: (router, lead) => {
          const tellEpoch = (question: EpochQuestion, context: HandlerContext) => {
            return succession.tell({ ...question, nodeId: context.values.get(callerKey).identity?.nodeId ?? "" });
          };
          router.service(Managers, { ...lead.serving(Managers, () => managers), tellEpoch });
        },
      },
      signal,
    ),
  );
  const opened = manager;
  const control = new Control({ manager, random, hostSubnets: () => hostSubnetsOf(options) });
  if (quorum.isChosen) {
    // After a crash nobody knows whether the managers had a leader.
    await control.dismissOthers({ hadLeader: false });
    await quorum.settled();
  }
  parts.defer(() => ended.abort(new Error("closed")));
  parts.use(succession).begin();
  quorum.begin();
  parts.use(new Seating({ nodeId, objects, quorum, isLeading: () => opened.isLeading, clock, log }));
  const sit = (node: Node | undefined) => {
    if ((node?.managerStatus?.raftId ?? 0n) === 0n) return;
    quorum.takeSeat(ended.signal).catch((error: unknown) => log.info("this manager cannot vote yet", { error }));
  };
  parts.use(
    objects.changes.listen((changes) => {
      for (const change of changes) if (change.kind === "node" && change.id === nodeId) sit(change.after);
      if (changes.some(({ kind }) => kind === "node")) quorum.managersChanged();
    }),
  );
  sit(objects.get("node", nodeId));
  const here = new Services({
    ...options,
    objects,
    logs: {
      subscribe: (...request) => opened.term.logs.subscribe(...request),
      traffic: (until) => opened.term.logs.traffic(until),
    },
    rebalance: (serviceIds, dryRun) => opened.term.orchestrator.rebalance(serviceIds, dryRun),
  });
  const asking = new Asking({ lead: opened.lead, objects, clock });
  const running = parts.move();
  return {
    ...{ manager, control, quorum, succession, asking, own },
    services: new LeaderServices(objects, here, asking),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

export function quorumOptionsOf(
  options: HostOptions,
  member: Member,
): Omit<QuorumOptions, "store" | "credentials" | "managers" | "successor"> {
  const { clock, random, log, store } = options;
  return { ...etcdOf(options), nodeId: member.nodeId, address: addressOf(member), local: store, clock, random, log };
}
