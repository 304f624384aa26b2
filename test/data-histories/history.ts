// Plays steps on a cluster, and checks the manual's promises after each. It knows only rows, and nothing of bindings or
// identities.
import assert from "node:assert/strict";
import { describeStep, hosts, type Step, volumeName } from "./steps.ts";

export interface Copy {
  readonly host: number;
  readonly name: string;
  readonly rows: readonly number[];
}

/** Real or simulated hosts. */
export interface Cluster {
  readonly cutOff: ReadonlySet<number>;
  readonly outside: ReadonlySet<number>;
  /** @returns false if the command was refused. */
  apply(step: Step): Promise<boolean>;
  /** Writes a row from a one-off container. @returns whether that was acknowledged. */
  runOneOff(row: number, options: { readonly isAbandoned: boolean }): Promise<boolean>;
  /** Lets the swarm work until nothing changes any more, or for the given time. */
  settle(limitMs?: number): Promise<void>;
  /** The volumes of all hosts, under any name. */
  copies(): Promise<readonly Copy[]>;
  /** The hosts of the running tasks. */
  writers(): Promise<readonly number[]>;
  /** @returns whether the task has acknowledged the row. */
  write(host: number, row: number): Promise<boolean>;
  /** Whether two tasks have had one volume at once. */
  hadTwoWriters(): Promise<boolean>;
  /** The service, as its manager shows it. */
  service(): Promise<{ readonly replicas: number; readonly reason: string } | undefined>;
}

/** Rows with which a task may run, and the host that had them last. */
type Choice = Omit<Copy, "name">;
const empty: Choice = { host: 0, rows: [] };

const hasAll = (copy: Choice, { rows }: Pick<Choice, "rows">) => rows.every((row) => copy.rows.includes(row));

export class History {
  readonly #cluster: Cluster;
  readonly #log: string[] = [];
  /** The acknowledged rows, and whatever else the operator has asked for since the last write. */
  #choices: readonly Choice[] = [empty];
  /** The rows that must be on some disk, also those of copies that were given up. */
  #stored: readonly number[] = [];
  readonly #backedUp = new Set<number>();
  /** The hosts for which the service existed when they were last connected. */
  readonly #knowsService = new Set<number>();
  #lastRow = 0;
  #mayNeedOperator = false;
  #isSettled = true;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async play(steps: readonly Step[]): Promise<void> {
    for (const step of steps) {
      if (!this.#isPossible(step)) continue;
      await this.#apply(step);
      await this.#cluster.settle(step.hurryMs);
      this.#isSettled = step.hurryMs === undefined;
      await this.#check();
    }
  }

  /** Ends all faults and follows the advice of a waiting task. The service must then run, so that waiting proves nothing. */
  async recover(): Promise<void> {
    const cluster = this.#cluster;
    for (const kind of ["reconnect", "rejoin", "activate"] as const)
      await this.play(hosts.map((host) => ({ kind, host })));
    await this.play([{ kind: "deploy", service: "db" }]);
    if ((await cluster.writers()).length > 0) return;
    const reason = (await cluster.service())?.reason;
    this.#assert(this.#mayNeedOperator, `the service waits although nothing was lost: ${reason}`);
    const copy = (await cluster.copies()).findLast(({ name, rows }) => name === volumeName && rows.length > 0);
    await this.play([
      copy ? { kind: "use", host: copy.host } : { kind: "start empty" },
      { kind: "deploy", service: "db" },
    ]);
    // Every node may have an empty volume, which the manager cannot tell from an old copy.
    for (const host of hosts)
      if (!copy && (await cluster.writers()).length === 0) await this.play([{ kind: "use", host }]);
    this.#assert(
      (await cluster.writers()).length === 1,
      `the advice did not help: ${(await cluster.service())?.reason}`,
    );
  }

  #isPossible(step: Step): boolean {
    if (!("host" in step)) return true;
    const [isCutOff, isOutside] = [this.#cluster.cutOff.has(step.host), this.#cluster.outside.has(step.host)];
    if (step.kind === "reconnect") return isCutOff;
    if (step.kind === "rejoin") return isOutside && !isCutOff;
    if (step.kind === "restore") return this.#backedUp.has(step.host) && !isOutside;
    return step.kind === "prune" || !isOutside;
  }

  async #apply(step: Step): Promise<void> {
    const cluster = this.#cluster;
    const hadService = (await cluster.service()) !== undefined;
    const before = await cluster.copies();
    const isDone = step.kind === "weft run" ? await this.#runOneOff(step) : await cluster.apply(step);
    this.#log.push(`${describeStep(step)}${isDone ? "" : " (refused)"}`);
    if (!isDone) return;
    this.#mayNeedOperator ||= ["restore", "leave", "start empty"].includes(step.kind);
    // In a hurry, the operator can choose a copy that has just gone.
    this.#mayNeedOperator ||= step.kind === "use" && !this.#isSettled;
    if (step.kind === "start empty") this.#choices = [...this.#choices, empty];
    if (!("host" in step)) return;
    const copies = await cluster.copies();
    const there = copies.filter(({ host }) => host === step.host);
    const named = there.filter(({ name }) => name === volumeName);
    if (step.kind === "use") this.#choices = [...this.#choices, ...(named.length > 0 ? named : there)];
    if (step.kind.startsWith("back up")) this.#backedUp.add(step.host);
    // The manual excludes backups from before a node has joined.
    if (step.kind === "rejoin") for (const host of [1, step.host]) this.#backedUp.delete(host);
    const rowsThere = (all: readonly Copy[]) =>
      new Set(all.flatMap(({ host, rows }) => (host === step.host ? rows : [])));
    const loss = { copies, deleted: rowsThere(before).difference(rowsThere(named)) };
    if (step.kind === "restore") this.#acceptLoss(loss, step.host === 1 ? copies : named);
    if (step.kind === "prune" && !(hadService && this.#knowsService.has(step.host))) {
      this.#mayNeedOperator = true;
      this.#acceptLoss(loss, [empty]);
    }
  }

  /** A one-off container is held to the same promise as a task. */
  async #runOneOff({ hurryMs }: Step): Promise<boolean> {
    const row = ++this.#lastRow;
    if (!(await this.#cluster.runOneOff(row, { isAbandoned: hurryMs !== undefined }))) return false;
    const copy = (await this.#cluster.copies()).find(({ name, rows }) => name === volumeName && rows.includes(row));
    const isValid = copy !== undefined && this.#choices.some((choice) => hasAll(copy, choice));
    this.#assert(isValid, `the one-off container on host ${copy?.host} lacks acknowledged rows`);
    this.#stored = [...this.#stored, row];
    this.#choices = copy === undefined ? [] : [copy];
    return true;
  }

  /** After a step that deletes files on purpose. If the current rows are gone, the service may run with `instead`. */
  #acceptLoss(
    { copies, deleted }: { readonly copies: readonly Copy[]; readonly deleted: ReadonlySet<number> },
    instead: readonly Choice[],
  ): void {
    this.#stored = this.#stored.filter((row) => !deleted.has(row));
    const isLeft = (choice: Choice) => copies.some((copy) => copy.name === volumeName && hasAll(copy, choice));
    if (this.#choices.every(isLeft)) return;
    this.#choices = [...this.#choices, ...instead.filter((choice) => choice === empty || choice.rows.length > 0)];
  }

  async #check(): Promise<void> {
    const cluster = this.#cluster;
    const [writers, copies, service] = [await cluster.writers(), await cluster.copies(), await cluster.service()];
    for (const host of hosts.filter((one) => !cluster.cutOff.has(one) && !cluster.outside.has(one))) {
      if (service === undefined) this.#knowsService.delete(host);
      else this.#knowsService.add(host);
    }
    this.#log.push(
      `  tasks on [${writers}]; ${copies.map(({ host, name, rows }) => `${host}:${name}=[${rows}]`).join(" ")}`,
    );
    const connected = writers.filter((host) => !cluster.cutOff.has(host));
    this.#assert(connected.length < 2 && !(await cluster.hadTwoWriters()), "two tasks write");
    const deleted = this.#stored.filter((row) => !copies.some(({ rows }) => rows.includes(row)));
    this.#assert(deleted.length === 0, `no disk has the rows ${deleted}`);
    if (this.#isSettled && service?.replicas === 1 && connected.length === 0) {
      this.#assert(service.reason !== "", "no task runs, and no reason is shown");
    }
    for (const host of writers) {
      const copy = copies.find((one) => one.host === host && one.name === volumeName) ?? empty;
      const isValid = this.#choices.some((choice) => hasAll(copy, choice));
      this.#assert(isValid || !connected.includes(host), `the task on host ${host} lacks acknowledged rows`);
      const row = ++this.#lastRow;
      if (!(await cluster.write(host, row))) continue;
      this.#stored = [...this.#stored, row];
      const next = { host, rows: [...copy.rows, row] };
      this.#choices = connected.includes(host) ? [next] : this.#choices.map((one) => (one.host === host ? next : one));
    }
  }

  #assert(isTrue: boolean, problem: string): void {
    if (!isTrue) assert.fail(`${problem}, after:\n${this.#log.join("\n")}`);
  }
}
