// Refuses a change by which a service would start with an empty volume in the place of its data. Only a node that says
// it lacks a volume counts, so a node that is away stops no deployment.
import { EngineError } from "../../../lib/base/errors.ts";
import { shell, visible } from "../../../lib/base/foreign-text.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { deployLockName } from "../../../lib/release-records/mod.ts";
import { BackupCalls } from "../../../lib/wire/gen/node_backups_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { Mount } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { byName, containerOf, localMountsOf, plannedVolumesOf } from "../../../swarm/shared/mod.ts";
import type { ApiModules } from "../modules.ts";

interface SpecChange {
  readonly before: ServiceSpec | undefined;
  readonly after: ServiceSpec;
}

/** A volume that a service did not mount so far, and that should have data. */
interface ExpectedVolume {
  readonly name: string;
  readonly path: string;
  readonly isExternal: boolean;
  /** The writable volume that it replaces. */
  readonly replaced: string | undefined;
}

/** @throws {EngineError} `invalid` if no node has an external volume, or the successor of a volume that exists. */
export async function checkVolumesExist(change: SpecChange, { swarm }: ApiModules, signal: AbortSignal): Promise<void> {
  const expected = expectedVolumesOf(change);
  if (expected.length === 0) return;

  // `weft deploy` has looked at the files before it has changed anything, and its rollback must not be refused.
  const stack = getOwn(change.after.annotations?.labels, stackLabel);
  if (stack && swarm.control().view().find(byName.config, deployLockName(stack)).length > 0) return;

  const names = expected.flatMap(({ name, replaced }) => [name, ...(replaced === undefined ? [] : [replaced])]);
  const replies = await swarm.askNodes(
    { service: BackupCalls, ask: (client, until) => client.findVolumes({ names }, until) },
    signal,
  );
  const answers = replies.flatMap((reply) => (reply.kind === "answered" ? [reply.answer.names] : []));
  if (answers.length < replies.length) return;

  const found = new Set(answers.flat());
  for (const { name, path, isExternal, replaced } of expected.filter(({ name }) => !found.has(name))) {
    const advice = `check the name for a typo; to start with an empty volume, first run: ${shell`docker volume create ${name}`}`;
    if (replaced !== undefined && found.has(replaced)) {
      const problem = `${visible(path)} would start empty: its data is in volume "${replaced}", and no node has "${name}"`;
      throw new EngineError("invalid", `${problem}; ${advice}`);
    }
    // compat: Compose's words.
    if (isExternal) throw new EngineError("invalid", `external volume "${name}" not found; ${advice}`);
  }
}

function expectedVolumesOf({ before, after }: SpecChange): readonly ExpectedVolume[] {
  const former = localMountsOf(before, before?.task);
  const isInStack = getOwn(after.annotations?.labels, stackLabel) !== undefined;
  const mounted = new Set(containerOf(before?.task)?.mounts.map(({ source }) => source));

  return localMountsOf(after, after.task).flatMap((mount) => {
    const name = firstNameOf(after, mount);
    if (name === undefined || mounted.has(mount.source)) return [];

    const predecessor = former.find(({ target, readonly }) => target === mount.target && !readonly);
    const replaced = before && predecessor && firstNameOf(before, predecessor);
    // `docker stack deploy` gives its own volumes the stack's label, and external ones options without any.
    const { volumeOptions: options } = mount;
    const isExternal = isInStack && options !== undefined && !options.driverConfig && isEmpty(options.labels);
    return isExternal || replaced !== undefined ? { name, path: mount.target, isExternal, replaced } : [];
  });
}

/** With a template it is the name for the first slot. */
function firstNameOf(spec: ServiceSpec, mount: Mount): string | undefined {
  return mount.source.includes("{{") ? plannedVolumesOf(spec, [mount])[0] : mount.source;
}

function isEmpty(labels: object): boolean {
  return Object.keys(labels).length === 0;
}
