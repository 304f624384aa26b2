// Plays steps on a cluster, and checks the manual's promises after each. It knows only rows, and nothing of bindings or
// identities.
import assert from "node:assert/strict";
import { type BackupStep, describeStep, hosts, isBackupStep, type Step, volumeName } from "./steps.ts";

export interface Copy {
  readonly host: number;
  readonly name: string;
  readonly rows: readonly number[];
}

/** The swarm's backups. Each method returns undefined or false if nothing was done. */
export interface Snapshots {
  /** @returns the copy that was saved. */
  save(): Promise<Copy | undefined>;
  /** @returns the new volume. */
  download(step: Extract<BackupStep, { kind: "download" }>): Promise<Copy | undefined>;
  /** Gives the services the last download. */
  switchOver(): Promise<boolean>;
}

/** Real or simulated hosts. */
export interface Cluster {
  readonly snapshots?: Snapshots;
  readonly cutOff: ReadonlySet<number>;
  readonly outside: ReadonlySet<number>;
  /** @returns false if the command was refused. */
  apply(step: Exclude<Step, BackupStep>): Promise<boolean>;
  /** Writes a row from a one-off container. @returns whether that was acknowledged. */
  runOneOff(row: number, options: { readonly isAbandoned: boolean }): Promise<boolean>;
  /** Lets the swarm work until nothing changes any more, or for the given time. */
  settle(limitMs?: number): Promise<void>;
  /** The volumes of all hosts, under any name. */
  copies(): Promise<readonly Copy[]>;
  /** The host of each running task. */
  writers(): Promise<readonly number[]>;
  /** @returns whether the task has acknowledged the row. */
  write(host: number, row: number): Promise<boolean>;
  /** Whether a database has started on a volume that another task had. */
  hadTwoWriters(): Promise<boolean>;
  /** The service, as its manager shows it. */
  service(): Promise<{ readonly replicas: number; readonly reason: string } | undefined>;
}

/** Rows with which a task may run, and the host that had them last. */
interface Choice extends Omit<Copy, "name"> {
  /** The rows are a snapshot's, so the task may have no others. */
  readonly isExact?: true;
}
const empty: Choice = { host: 0, rows: [] };

const hasAll = (copy: Choice, { rows, isExact }: Choice) =>
  rows.every((row) => copy.rows.includes(row)) && (!isExact || copy.rows.length === rows.length);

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
  /** The rows of each snapshot, the oldest first. */
  readonly #saved: (readonly number[])[] = [];
  #downloaded: Copy | undefined;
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
    if (reason?.includes("weft volume restore") && this.#saved.length > 0) {
      await this.play([{ kind: "download", skipped: 0, to: 0 }, { kind: "switch" }]);
      this.#assert((await cluster.writers()).length === 1, `no restore helps: ${(await cluster.service())?.reason}`);
      return;
    }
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
    if (isBackupStep(step)) return await this.#applyToSnapshots(step);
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
    } else if (step.kind === "prune") {
      this.#assert(this.#hasDownload(copies) || !this.#hasDownload(before), "prune has removed the restored copy");
    }
  }

  async #applyToSnapshots(step: BackupStep): Promise<void> {
    const snapshots = this.#cluster.snapshots ?? assert.fail("this cluster has no backups");
    const note = (result: unknown) => this.#log.push(`${describeStep(step)}${result ? "" : " (refused)"}`);
    if (step.kind === "snapshot") {
      const copy = await snapshots.save();
      note(copy);
      if (copy === undefined) return;
      const isCurrent = this.#choices.some((choice) => hasAll(copy, choice));
      this.#assert(isCurrent, `the snapshot from host ${copy.host} lacks acknowledged rows`);
      this.#saved.push(copy.rows);
    } else if (step.kind === "download") {
      const copy = await snapshots.download(step);
      this.#downloaded = copy ?? this.#downloaded;
      note(copy);
      if (copy === undefined) return;
      this.#assert(`${copy.rows}` === `${this.#saved.at(-1 - step.skipped)}`, "another snapshot was restored");
      this.#assert(step.to === 0 || step.to === copy.host, "it was restored on another node");
      // A volume that no service has used gets its own name at once.
      if (copy.name === volumeName) this.#choices = [...this.#choices, copy];
    } else {
      const isDone = await snapshots.switchOver();
      note(isDone);
      if (isDone) this.#choices = [{ ...(this.#downloaded ?? assert.fail()), isExact: true }];
    }
  }

  #hasDownload(copies: readonly Copy[]): boolean {
    return copies.some(({ host, name }) => host === this.#downloaded?.host && name === this.#downloaded.name);
  }

  #checkReason(reason: string, copies: readonly Copy[]): void {
    const { cutOff, outside } = this.#cluster;
    const isAway = (host: number) => cutOff.has(host) || outside.has(host);
    this.#assert(reason !== "", "a task is missing, and no reason is shown");
    const [, down] = /node host(\d), which is down/.exec(reason) ?? [];
    this.#assert(down === undefined || isAway(Number(down)), `the node is up: ${reason}`);
    const [, replacing] = /node host(\d) is being replaced/.exec(reason) ?? [];
    const isStuck = replacing !== undefined && !isAway(Number(replacing)) && !this.#mayNeedOperator;
    this.#assert(!isStuck, `the node ${this.#hasDownload(copies) ? "has" : "lacks"} the restored copy: ${reason}`);
  }

  /** A one-off container is held to the same promise as a task. */
  async #runOneOff({ hurryMs }: Step): Promise<boolean> {
    const row = ++this.#lastRow;
    if (!(await this.#cluster.runOneOff(row, { isAbandoned: hurryMs !== undefined }))) return false;
    const copy = (await this.#cluster.copies()).find(({ name, rows }) => name === volumeName && rows.includes(row));
    const before = copy && { ...copy, rows: copy.rows.filter((other) => other !== row) };
    const isValid = before !== undefined && this.#choices.some((choice) => hasAll(before, choice));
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
    this.#assert(new Set(connected).size < 2 && !(await cluster.hadTwoWriters()), "two tasks write");
    const deleted = this.#stored.filter((row) => !copies.some(({ rows }) => rows.includes(row)));
    this.#assert(deleted.length === 0, `no disk has the rows ${deleted}`);
    if (this.#isSettled && service !== undefined && connected.length < service.replicas) {
      this.#checkReason(service.reason, copies);
    }
    for (const host of new Set(writers)) {
      const copy = copies.find((one) => one.host === host && one.name === volumeName) ?? empty;
      const isValid = this.#choices.some((choice) => hasAll(copy, choice));
      const isRestoring = this.#choices.some(({ isExact }) => isExact);
      // The task from before a restore takes a moment to stop.
      if (isRestoring && !this.#isSettled) continue;
      this.#assert(isValid || !connected.includes(host), `the task on host ${host} lacks acknowledged rows`);
      const row = ++this.#lastRow;
      if (!(await cluster.write(host, row))) continue;
      this.#stored = [...this.#stored, row];
      if (isRestoring && !isValid) continue;
      const next = { host, rows: [...copy.rows, row] };
      this.#choices = connected.includes(host) ? [next] : this.#choices.map((one) => (one.host === host ? next : one));
    }
  }

  #assert(isTrue: boolean, problem: string): void {
    if (!isTrue) assert.fail(`${problem}, after:\n${this.#log.join("\n")}`);
  }
}
