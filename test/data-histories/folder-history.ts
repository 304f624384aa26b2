// The steps of a writable folder, and their rule: edits arrive, and what a container wrote is never overwritten
// unasked. Each edit and each write has a content of its own.
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isAtOrBelow } from "../../src/lib/base/content-manifest.ts";
import { SimulatedFolder } from "./simulated-folder.ts";

const paths = ["app.conf", "db/table", "db/index"];
/** `edit` and `delete` are on the user's computer, and `write` is in the container. */
const ofFiles = ["edit", "edit", "delete", "write", "write"] as const;
const ofService = ["service rollback", "service update", "weft rollback"] as const;

/** After an interrupted step the old task goes on running, until a later step starts a task. */
export type FolderStep =
  | { readonly kind: (typeof ofFiles)[number]; readonly path: string }
  | { readonly kind: "deploy"; readonly overwrite: readonly string[]; readonly isInterrupted: boolean }
  | { readonly kind: (typeof ofService)[number]; readonly isInterrupted: boolean }
  | { readonly kind: "start task" };

export function folderHistories(maxLength: number): fc.Arbitrary<readonly FolderStep[]> {
  const overwrite = fc.subarray(["", "db", ...paths], { maxLength: 1 });
  const isInterrupted = fc.boolean();
  const step: fc.Arbitrary<FolderStep> = fc.oneof(
    { weight: 5, arbitrary: fc.record({ kind: fc.constantFrom(...ofFiles), path: fc.constantFrom(...paths) }) },
    { weight: 4, arbitrary: fc.record({ kind: fc.constant("deploy"), overwrite, isInterrupted }) },
    { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom(...ofService), isInterrupted }) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant("start task") }) },
  );
  return fc.array(step, { maxLength, size: "max" });
}

export async function playFolderHistory(steps: readonly FolderStep[]): Promise<void> {
  const history = new FolderHistory(await SimulatedFolder.open());
  await history.apply({ kind: "deploy", overwrite: [], isInterrupted: false });
  for (const step of steps) await history.apply(step);
}

class FolderHistory {
  readonly #folder: SimulatedFolder;
  readonly #local = new Map([["app.conf", "first"]]);
  /** The container's files that must be in the volume. */
  readonly #written = new Map<string, string>();
  /** The user's file that the volume has had last at each path. */
  readonly #arrived = new Map<string, string | undefined>();
  /** The paths that the next task may overwrite. */
  #permitted: readonly string[] = [];
  #count = 0;

  constructor(folder: SimulatedFolder) {
    this.#folder = folder;
  }

  async apply(step: FolderStep): Promise<void> {
    if ("path" in step) return this.#changeFile(step);
    if (step.kind === "deploy") return await this.#deploy(step);
    if (step.kind === "start task") return await this.#startTask();
    if (step.kind === "weft rollback") await this.#folder.rollBackRelease();
    else await this.#folder.update({ isRollback: step.kind === "service rollback" });
    this.#permitted = [];
    if (!step.isInterrupted) await this.#startTask();
  }

  #changeFile({ kind, path }: Extract<FolderStep, { path: string }>): void {
    const value = `${kind} ${++this.#count}`;
    if (kind === "edit") this.#local.set(path, value);
    else if (kind === "delete") this.#local.delete(path);
    else {
      this.#written.set(path, value);
      this.#folder.write(path, value);
    }
  }

  async #deploy({ overwrite, isInterrupted }: Extract<FolderStep, { kind: "deploy" }>): Promise<void> {
    const isEdited = (path: string) => this.#local.has(path) && this.#local.get(path) !== this.#arrived.get(path);
    const hasConflict = paths.some((path) => isEdited(path) && this.#written.has(path) && !isWithin(path, overwrite));
    assert.equal(await this.#folder.deploy(this.#local, overwrite), !hasConflict, "only conflicts reject a deployment");
    if (hasConflict) return;
    this.#permitted = overwrite;
    if (isInterrupted) return;
    const expected = paths.map((path) =>
      isEdited(path) || isWithin(path, overwrite) ? this.#local.get(path) : this.#folder.read(path),
    );
    await this.#startTask();
    const found = paths.map((path) => this.#folder.read(path));
    assert.deepEqual(found, expected, "edits arrive, and nothing else changes");
  }

  async #startTask(): Promise<void> {
    await this.#folder.startTask();
    for (const path of paths) {
      const [found, written] = [this.#folder.read(path), this.#written.get(path)];
      if (written !== undefined && found === written) continue;
      assert.ok(written === undefined || isWithin(path, this.#permitted), `${path} was overwritten unasked`);
      this.#written.delete(path);
      this.#arrived.set(path, found);
    }
    this.#permitted = [];
  }
}

function isWithin(path: string, roots: readonly string[]): boolean {
  return roots.some((root) => isAtOrBelow(path, root));
}
