// Sends routes and certificates to the nodes that run a proxy.
import { create } from "@bufbuild/protobuf";
import {
  type AssignmentChange,
  AssignmentChange_AssignmentAction,
  AssignmentChangeSchema,
  WeftRoute_Kind,
} from "../../lib/wire/gen/swarm_dispatcher_pb.ts";
import type { Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { type Feed, type FeedListener, isLive, type NodeFeed, type ObjectChange } from "../../swarm/shared/mod.ts";
import { formerRoutesKind } from "./protection/former-records.ts";
import { isProxyTask } from "./proxy-service.ts";
import { type RouteChange, RoutePublisher, type Touched, touchedBy } from "./route-publisher.ts";

/** @param listener gets what this node is sent. */
export function routeFeed(listener: FeedListener): Feed {
  // The feeds of all nodes share what is found out about a change.
  const touched = new WeakMap<ObjectChange, Touched>();
  return {
    listener,
    isAffectedBy(change) {
      const found = touchedByAny(change);
      if (found !== undefined) touched.set(change, found);
      return found !== undefined;
    },
    open: () => openNodeFeed(touched),
  };
}

function touchedByAny(change: ObjectChange): Touched | undefined {
  if (change.kind !== "resource") return touchedBy(change);
  const isFormer = (change.before ?? change.after)?.spec?.kind === formerRoutesKind.name;
  return isFormer ? { kind: "former routes", id: change.id } : undefined;
}

function openNodeFeed(touched: WeakMap<ObjectChange, Touched>): NodeFeed {
  const publisher = new RoutePublisher();
  const proxies = new Map<string, Task>();
  const unsent = new Set<Touched>();
  return {
    setTask(id, task) {
      if (task !== undefined && isProxyTask(task) && isLive(task)) proxies.set(id, task);
      else proxies.delete(id);
    },
    note(change) {
      const found = touched.get(change);
      // Without a proxy the node needs no routes. It gets all of them with its first one.
      if (found === undefined || proxies.size === 0) return false;
      unsent.add(found);
      return true;
    },
    changes(view) {
      const changes = publisher.changes(view, proxies.values(), unsent);
      unsent.clear();
      return changes.map(assignmentOf);
    },
  };
}

function assignmentOf({ kind, id, data }: RouteChange): AssignmentChange {
  const { UPDATE, REMOVE } = AssignmentChange_AssignmentAction;
  const { SERVICE, CERTIFICATE } = WeftRoute_Kind;
  const route = { kind: kind === "service" ? SERVICE : CERTIFICATE, id, ...(data !== undefined && { data }) };
  const action = data === undefined ? REMOVE : UPDATE;
  return create(AssignmentChangeSchema, { action, assignment: { item: { case: "weftRoute", value: route } } });
}
