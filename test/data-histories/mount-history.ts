// The edits of a database's mount, `PGDATA` and image, and their rules. They know only where the database runs.
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isWithin } from "../../src/clients/deploy/stack/model.ts";
import { type ComposeFile, dataPath, nameOnNode, parentPath, SimulatedProject } from "./simulated-project.ts";

export const rightFile: ComposeFile = { image: "postgres:17", source: "pgdata", target: dataPath, pgdata: "" };

/** A script deploys the edit. If that is refused, the operator either confirms it or takes it out of the file. */
export interface MountStep {
  readonly edit: Partial<ComposeFile>;
  readonly isConfirmed: boolean;
  readonly rollsBack: boolean;
}

const paths = [dataPath, "/var/lib/postgres/data", parentPath, `${dataPath}/pgdata`, `${parentPath}/18/docker`];

export function mountHistories(maxLength: number): fc.Arbitrary<readonly MountStep[]> {
  const lines = {
    image: fc.constantFrom<ComposeFile["image"]>("postgres:17", "postgres:18", "other"),
    source: fc.constantFrom("pgdata", "pgdta", "/srv/pg", "/srv/gp", ""),
    target: fc.constantFrom(...paths),
    pgdata: fc.constantFrom("", ...paths),
  };
  const { image, source, target, pgdata } = lines;
  const edit = fc.oneof(
    fc.record({ source }),
    fc.record({ target }),
    fc.record({ pgdata }),
    fc.record({ image, target }),
    fc.record(lines, { requiredKeys: [] }),
  );
  const step = fc.record({ edit, isConfirmed: fc.boolean(), rollsBack: fc.boolean() });
  return fc.array(step, { maxLength, size: "max" });
}

export async function playMountHistory(steps: readonly MountStep[]): Promise<void> {
  const project = new SimulatedProject();
  let file = rightFile;
  await project.deploy(file);

  for (const { edit, isConfirmed, rollsBack } of steps) {
    const edited = { ...file, ...edit };
    // That is another program, which has its own data.
    const isOtherProgram = (edited.image === "other") !== (file.image === "other");
    const before = project.directory;
    const existing = [...project.databases];

    const { isRefused, questions } = await project.deploy(edited);
    if (isRefused) assert.ok(questions.length > 0, "a terminal would not ask");
    if (isRefused && !isConfirmed) continue;
    if (isRefused) await project.deploy(edited, { isConfirmed });
    else if (before !== undefined && !isOtherProgram) checkHasFiles(project.directory, { before, existing });

    if (rollsBack && project.directory !== before && isOneTypo({ file, edit, before })) {
      const back = await project.rollBack();
      assert.deepEqual(back, { isRefused: false, questions: [] }, "the rollback needs a confirmation");
      assert.equal(project.directory, before);
    } else file = edited;
  }
}

/** A rollback returns to the mounts that the file has named. It takes no further volume away unasked. */
function isOneTypo({
  file,
  edit,
  before,
}: {
  file: ComposeFile;
  edit: Partial<ComposeFile>;
  before: string | undefined;
}): boolean {
  const wasNamed = before !== undefined && file.source !== "" && isWithin(before, nameOnNode(file.source));
  const coversVolume = edit.target === (file.image === "postgres:18" ? parentPath : dataPath);
  return wasNamed && !coversVolume && Object.keys(edit).length === 1 && edit.image === undefined;
}

function checkHasFiles(
  directory: string | undefined,
  { before, existing }: { readonly before: string; readonly existing: readonly string[] },
): void {
  assert.ok(directory !== undefined, `the database has left ${before} for no mount`);
  if (existing.some((one) => isWithin(one, directory))) return;

  // Only a whole volume is measured, so another one that has files passes.
  const [volume = ""] = directory.split("/");
  const isOtherVolume = volume !== "" && !isWithin(before, volume) && existing.some((one) => isWithin(one, volume));
  assert.ok(isOtherVolume, `the database has left ${before} for the empty ${directory}`);
}
