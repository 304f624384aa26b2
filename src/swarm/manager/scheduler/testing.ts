import { setImmediate } from "node:timers/promises";
import { create, type DescMessage, type MessageInitShape } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { parseCidr } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { aesSeal, MemoryStore, type Store } from "../../../lib/store/mod.ts";
import {
  NetworkSchema,
  type Node,
  NodeSchema,
  type Service,
  ServiceSchema,
  type Task,
  TaskSchema,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { NetworkSpecSchema, ServiceSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State, TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { type Draft, ObjectStore } from "../../shared/state/objects.ts";
import { AddressPointers } from "../allocator/addresses.ts";
import { Allocator } from "../allocator/allocator.ts";
import { allocateNodes, nodesTouched } from "../allocator/attachments.ts";
import { allocateNetwork } from "../allocator/networks.ts";
import { PortPointers } from "../allocator/ports.ts";
import { Scheduler } from "./scheduler.ts";

/** Fields for `create`. Finished messages cannot be spread into others. */
type Init<D extends DescMessage> = Exclude<MessageInitShape<D>, { readonly $typeName: string }>;

const pools = [{ base: parseCidr("10.0.0.0/8"), size: 24 }];
/** A loop with more to do lets others run for a turn or two before its next write. */
const maxTurnsBetweenWrites = 5;

/** A manager's allocator and scheduler on a store. Nothing creates or runs tasks. */
export class Swarm implements Disposable {
  readonly objects: ObjectStore;
  /** The number of objects that writes have read. */
  looked = 0;
  readonly #loops = new DisposableStack();
  #lastWrite: Promise<unknown> = Promise.resolve();

  private constructor(objects: ObjectStore) {
    this.objects = objects;
    const write = objects.write.bind(objects);
    objects.write = (act) => {
      const writing = write((draft) => act(this.#counting(draft)));
      this.#lastWrite = Promise.allSettled([this.#lastWrite, writing]);
      return writing;
    };
    const pointers = { addresses: new AddressPointers(), ports: new PortPointers() };
    const options = { objects, clock: systemClock, log: silentLog };
    const reallocate = (draft: Draft) => {
      allocateNodes(draft, nodesTouched(draft, draft.edited()), pointers.addresses);
    };
    this.#loops.use(new Allocator({ ...options, pointers })).start();
    this.#loops.use(new Scheduler({ ...options, reallocate })).start();
  }

  static async open(store: Store = new MemoryStore()): Promise<Swarm> {
    return new Swarm(await ObjectStore.load({ store, seal: aesSeal(new Uint8Array(32)), clock: systemClock }));
  }

  async network(id: string, spec: Init<typeof NetworkSpecSchema> = {}): Promise<void> {
    await this.objects.write((draft) => {
      const network = create(NetworkSchema, { id, spec: { ...spec, annotations: { name: id } } });
      draft.put("network", allocateNetwork(network, { others: draft.list("network"), pools }));
    });
  }

  async node(id: string, extra: Init<typeof NodeSchema> = {}): Promise<Node> {
    const node = create(NodeSchema, { id, spec: {}, status: { state: NodeStatus_State.READY }, ...extra });
    await this.objects.write((draft) => draft.put("node", node));
    return node;
  }

  async service(id: string, spec: Init<typeof ServiceSpecSchema>): Promise<Service> {
    const service = create(ServiceSchema, { id, spec: { annotations: { name: id }, ...spec }, specVersion: {} });
    await this.objects.write((draft) => draft.put("service", service));
    return service;
  }

  /** New tasks of a service, named `<service>.<slot>`. */
  async tasks(serviceId: string, slots: Iterable<number>, extra: Init<typeof TaskSchema> = {}): Promise<void> {
    await this.objects.write((draft) => {
      const service = draft.get("service", serviceId);
      for (const slot of slots) {
        const task = create(TaskSchema, {
          id: `${serviceId}.${slot}`,
          serviceId,
          slot: BigInt(slot),
          desiredState: TaskState.RUNNING,
          status: { state: TaskState.NEW },
          ...(service?.spec?.task === undefined ? {} : { spec: service.spec.task }),
          ...extra,
        });
        draft.put("task", task);
      }
    });
  }

  task(id: string): Task {
    const task = this.objects.get("task", id);
    if (task === undefined) throw new RangeError(`no task ${id}`);
    return task;
  }

  async setState(id: string, state: TaskState): Promise<void> {
    await this.objects.write((draft) => {
      const task = draft.get("task", id);
      if (task?.status !== undefined) draft.put("task", { ...task, status: { ...task.status, state } });
    });
  }

  /** Waits until the loops are idle. This counts turns of the event loop, because one may take long on a busy machine. */
  async settle(): Promise<void> {
    for (let idleTurns = 0; idleTurns < maxTurnsBetweenWrites;) {
      const awaited = this.#lastWrite;
      await awaited;
      await setImmediate();
      idleTurns = awaited === this.#lastWrite ? idleTurns + 1 : 0;
    }
  }

  #counting(draft: Draft): Draft {
    const counted = <T>(many: readonly T[]) => {
      this.looked += many.length;
      return many;
    };
    return {
      nowMs: draft.nowMs,
      index: draft.index,
      get isFull() {
        return draft.isFull;
      },
      get: (kind, id) => {
        this.looked += 1;
        return draft.get(kind, id);
      },
      list: (kind) => counted(draft.list(kind)),
      find: (index, key, limit) => counted(draft.find(index, key, limit)),
      follow: (following) => draft.follow(following),
      tasksOf: (owner, id) => counted(draft.tasksOf(owner, id)),
      holdersOf: (claim) => counted(draft.holdersOf(claim)),
      isClaimed: (claim) => {
        this.looked += 1;
        return draft.isClaimed(claim);
      },
      isQuarantined: (address) => draft.isQuarantined(address),
      put: (kind, object) => draft.put(kind, object),
      delete: (kind, id) => draft.delete(kind, id),
      edited: () => draft.edited(),
    };
  }

  [Symbol.dispose](): void {
    this.#loops.dispose();
  }
}
