import type { ContainerRecord } from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { startContainer } from "./container-actions.ts";
import { ensureTaskImage } from "./prepare-task.ts";
import { fitToHost, untilBindsAnswer, untilPrerequisitesExist } from "./prerequisites.ts";
import type { RunnerContext, RunnerEngine } from "./runner-context.ts";
import { taskContainer } from "./task-container.ts";
import { fetchContents, updateContents } from "./task-contents.ts";
import { taskFiles } from "./task-payloads.ts";
import { claimVolume, untilVolumesReleased } from "./task-volumes.ts";

interface Assignment {
  /** The task's latest version. */
  readonly task: () => Task;
  /** Resolves once a manager has sent the task since weftd started. */
  readonly untilCurrent: (signal: AbortSignal) => Promise<void>;
}

/** Creates and starts a task's container, after all that it needs: networks, image, files and volumes. */
export class TaskLauncher {
  /** `docker service ps` shows these once the task runs. */
  readonly remarks: string[] = [];
  /** The volumes of the container that is being prepared. */
  volumeNames: readonly string[] = [];
  readonly #context: RunnerContext;
  readonly #assignment: Assignment;

  constructor(context: RunnerContext, assignment: Assignment) {
    this.#context = context;
    this.#assignment = assignment;
  }

  /** Returns the task's container, which it creates unless there is one. */
  async prepare(
    engine: RunnerEngine,
    existing: ContainerRecord | undefined,
    signal: AbortSignal,
  ): Promise<ContainerRecord> {
    const { checkAble, ensureNetworks, starts } = this.#context;
    const task = this.#assignment.task();
    // This happens before the image is pulled, so that impossible tasks fail at once.
    checkAble(task);
    const { host } = this.#containerOf(task, engine).spec;
    this.volumeNames = host.mounts.flatMap(({ type, source }) => (type === "volume" ? source : []));
    // An earlier task's anonymous volume would be deleted with that task, even while this one waits for its image.
    for (const name of this.volumeNames) await engine.volumes.adopt(name);

    const ready = Promise.all([ensureNetworks(task, signal), ensureTaskImage(this.#context, task, signal)]);
    const [, imageRemark] = await withSignal(ready, signal);
    if (imageRemark !== undefined) this.remarks.push(imageRemark);
    await fetchContents(this.#context, task, signal);
    const files = await this.#ensureFiles(engine, signal);
    if (existing !== undefined) return existing;

    const { name, spec: wanted } = this.#containerOf(task, engine, files);
    await untilBindsAnswer(wanted, signal);
    const { spec, remarks } = await fitToHost(wanted, signal);
    this.remarks.push(...remarks);
    await this.#claimVolumes(engine, signal);
    const { id } = await starts.run("create", () => engine.containers.create(spec, name, signal), signal);
    crashPoint("task.created");
    return engine.containers.find(id);
  }

  async start(engine: RunnerEngine, containerId: string, signal: AbortSignal): Promise<void> {
    const { task } = this.#assignment;
    await this.#context.ensureNetworks(task(), signal);
    await this.#ensureFiles(engine, signal);
    await this.#claimVolumes(engine, signal);
    this.remarks.push(...(await updateContents(this.#context, task(), signal)));
    await this.#context.starts.run("start", () => startContainer(engine.containers, containerId, signal), signal);
    crashPoint("task.started");
  }

  /** For a rejected task. @returns whether this host has lacked something for it, and has that now. */
  async untilStartable(signal: AbortSignal): Promise<boolean> {
    const engine = await this.#context.engine();
    const { spec } = this.#containerOf(this.#assignment.task(), engine);
    return await untilPrerequisitesExist({ images: engine.images, clock: this.#context.clock }, spec, signal);
  }

  #containerOf(task: Task, engine: RunnerEngine, files: Parameters<typeof taskContainer>[1]["files"] = []) {
    const { features, node } = this.#context;
    return taskContainer(task, { features, node: node(), defaults: engine.defaults(), files });
  }

  /** Called before the container's creation, which would make a missing volume, and again before its start. */
  async #claimVolumes({ containers, volumes }: RunnerEngine, signal: AbortSignal): Promise<void> {
    const { task, untilCurrent } = this.#assignment;
    if (task().weftVolumes.length === 0) return;
    // Another copy may have superseded this node's while it was away.
    await untilCurrent(signal);
    await untilVolumesReleased(task(), { ...this.#context, containers }, signal);
    signal.throwIfAborted();
    for (const claim of task().weftVolumes) await claimVolume(volumes, claim);
  }

  async #ensureFiles(engine: RunnerEngine, signal: AbortSignal) {
    const { dependencies, node } = this.#context;
    const task = this.#assignment.task();
    const files = await taskFiles(task, node(), (kind, id) => dependencies.get(kind, id, signal));
    return engine.files.ensure(task.id, files);
  }
}
