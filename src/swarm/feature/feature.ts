import type { Images } from "../../core/engine/mod.ts";
import type { FlowEvent, Participant } from "../../core/network/mod.ts";
import type { RouteFor } from "../../lib/api/call.ts";
import type { Metric } from "../../lib/base/meter.ts";
import type { Node, Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";
import type { TaskEngine } from "../node/mod.ts";
import type { NodeService, RecordKind, SwarmFeature } from "../shared/mod.ts";
import type { FeatureHost, HostModules, NetworkModules, RouteModules, ServedModules } from "./modules.ts";

/** weftd closes the resources in this stack when it stops, before the modules that the feature has got. */
type Stack = Pick<AsyncDisposableStack, "use">;

/**
 * A feature has the members that it needs. The fields that its first three steps return are added to the modules of
 * later steps, also for the features after it in the list.
 *
 * @typeParam Own the fields that `start` returns.
 * @typeParam Earlier those that it needs from its earlier steps, and from other features.
 */
export interface Feature<Own = object, Earlier = object> {
  // The steps of weftd's start

  /** Runs before the store is opened. */
  prepare?(host: FeatureHost, stack: Stack): Promise<Partial<Earlier & FeatureHost>>;
  /** Runs before the containers are recovered, for what their networks need. */
  beforeContainers?(modules: NetworkModules, stack: Stack): Promise<Partial<Earlier>>;
  /** Runs when all modules are open. It does not wait, so that it misses no event of a task. */
  start?(modules: HostModules & Earlier, stack: Stack): Own;
  /** Runs just before the API listens. */
  serve?(modules: ServedModules & Own & Earlier, stack: Stack): Promise<void>;

  // This node. These are called before `beforeContainers`.

  swarmHooks?(prepared: Earlier): SwarmFeature;
  /** The feature's side of managers' calls. */
  calls?(prepared: FeatureHost & Earlier, started: Promise<HostModules & Own & Earlier>): NodeService;
  /** Called for each description of this node. */
  engineLabels?(): Readonly<Record<string, string>>;
  proxyVersion?(): string;
  /** Adds images that tasks can have without a registry. */
  taskImages?(images: Images): TaskEngine["images"];
  onFlows?(events: readonly FlowEvent[], prepared: Earlier): void;

  // The running daemon

  /** The sandboxes that the feature has open. The swarm keeps their attachments. */
  sandboxIds?(modules: Own & Earlier): readonly string[];
  /** Runs before the tasks of a host that shuts down move away. */
  beforeShutdown?(modules: Own & Earlier): Promise<void>;
  metrics?(modules: HostModules & Own & Earlier): Promise<readonly Metric[]>;

  // The API

  readonly routes?: readonly RouteFor<RouteModules & Own & Earlier>[];
  /** The secrets and configs that users cannot remove while the feature needs them. */
  readonly recordKinds?: readonly RecordKind<unknown>[];
  /** Refuses a container by throwing. The result is called when the container exists, and returns warnings. */
  admitContainer?(container: NewContainer, modules: RouteModules & Own): Promise<AfterCreation>;
  /** The warnings in the response to a service's creation or update. */
  serviceWarnings?(change: ServiceChange, modules: RouteModules & Own, signal: AbortSignal): Promise<readonly string[]>;
  /** Predicts the course of an update, for the plan of `weft deploy`. */
  forecastUpdate?(spec: ServiceSpec, tasks: readonly Task[]): readonly { readonly text: string }[];
  /** The same rule as the hook of the swarm, for the clients that wait for an update. */
  isOutdated?(service: Service, node: Node | undefined, task: Task): boolean;
  /** The ids of the images that no prune may remove. */
  keptImages?(modules: RouteModules): readonly string[];
  /** Further fields of `weft bugreport`. */
  bugReport?(modules: Own, signal: AbortSignal): Promise<object>;
}

/** A feature with any fields. They are checked where it is declared. */
export type AnyFeature = { readonly [Member in keyof Feature]?: unknown };

export interface NewContainer extends Pick<Participant, "labels" | "networks"> {
  /** Undefined if weftd chooses one. */
  readonly name: string | undefined;
}

export type AfterCreation = (id: string) => Promise<readonly string[]>;

export interface ServiceChange {
  /** Undefined for a new service. */
  readonly before: Service | undefined;
  readonly after: Service;
}
