// A dimension for each list and map in the bodies of Docker's API. A new field of a schema is measured without a change here.

import type * as z from "zod";
import { limitOf } from "../../src/lib/api/list-sizes.ts";
import { containerBody } from "../../src/server/api/parse/container-body.ts";
import { networkBody } from "../../src/server/api/parse/network.ts";
import { secretBody } from "../../src/server/api/parse/secret.ts";
import { serviceBody } from "../../src/server/api/parse/service.ts";
import { nodeBody, specBody } from "../../src/server/api/parse/swarm.ts";
import { createBody as execBody } from "../../src/server/api/routes/exec.ts";
import { createBody as volumeBody } from "../../src/server/api/routes/volumes.ts";
import { apiFillers, idsByName, nameOf } from "./api-fillers.ts";
import type { Dimension, Trial } from "./model.ts";
import { create, establish, type Kind, kinds, live, remove, untilNoContainers, update } from "./objects.ts";
import { collectionsOf, fillerOf, grown, type Path, textOf } from "./schema-paths.ts";

/** Returns the body with the dimension's entries. */
type Grow = (base: object) => object;
type Use = (trial: Trial, grow: Grow) => Promise<void>;

/** For the objects that always exist. Their spec is restored afterwards. */
function ofExisting(pathOf: (trial: Trial) => Promise<string>): Use {
  return async (trial, grow) => {
    const { host, step } = trial;
    const path = await pathOf(trial);
    const { Spec } = await host.call<{ Spec: object }>("GET", path);
    await step("update", () => update(host, path, grow));
    await step("inspect", () => host.call("GET", path));
    await trial.observe();
    await step("remove", () => update(host, path, () => Spec));
  };
}

async function pathOfNode({ host }: Trial): Promise<string> {
  const [node] = await host.call<{ ID: string }[]>("GET", "/nodes");
  return `/nodes/${node?.ID}`;
}

async function useExec({ host, step }: Trial, grow: Grow): Promise<void> {
  const container = await create(host, kinds.container, "subject");
  try {
    await host.call("POST", `/containers/${container}/start`);
    const body = grow({ Cmd: ["true"] });
    const { Id } = await step("create", () => host.call<{ Id: string }>("POST", `/containers/${container}/exec`, body));
    await step("start", () => host.call("POST", `/exec/${Id}/start`, { Detach: true }));
    await step("inspect", () => host.call("GET", `/exec/${Id}/json`));
  } finally {
    await remove(host, kinds.container, container);
  }
}

/** Makes the objects that the entries on a path name. `stack` removes them. */
async function prepare({ host, size }: Trial, path: Path, stack: AsyncDisposableStack): Promise<void> {
  for (let depth = 1; depth <= path.length; depth++) {
    const { needs } = fillerOf(apiFillers, path.slice(0, depth));
    if (needs === undefined) continue;
    const count = depth === path.length && needs !== "container" ? size : 1;
    for (let index = 0; index < count; index++) {
      const id = await create(host, kinds[needs], nameOf(index));
      stack.defer(() => remove(host, kinds[needs], id));
      idsByName.set(nameOf(index), id);
      if (needs === "container") await host.call("POST", `/containers/${id}/start`);
    }
  }
}

/** The limit, unless the filler has another size. */
function sizeOf(path: Path): number {
  const fields = path.filter((part) => part !== "[]" && part !== "{}");
  return fillerOf(apiFillers, path).size ?? limitOf(fields);
}

function growAt(path: Path, size: number): Grow {
  return (base) => Object(grown(base, { path, size, fillers: apiFillers }));
}

function dimensionAt(subject: string, path: Path, use: Use): Dimension {
  const run = async (trial: Trial) => {
    await using stack = new AsyncDisposableStack();
    await prepare(trial, path, stack);
    await use(trial, growAt(path, trial.size));
  };
  return { name: `${subject} ${textOf(path)}`, size: sizeOf(path), run };
}

function dimensionsOf(subject: string, schema: z.core.$ZodType, use: Use): readonly Dimension[] {
  return collectionsOf(schema).map((path) => dimensionAt(subject, path, use));
}

/** Whether an object with these entries can exist beside any other. */
function isIndependent(path: Path): boolean {
  const fillers = path.map((_, index) => fillerOf(apiFillers, path.slice(0, index + 1)));
  return fillers.every(({ needs, isExclusive }) => needs === undefined && !isExclusive);
}

/** An object for each of the paths, all at once. The size is a percentage of each path's own. */
function together(subject: string, kind: Kind, paths: readonly Path[]): Dimension {
  const run = async (trial: Trial) => {
    await using stack = new AsyncDisposableStack();
    if (kind === kinds.service) stack.defer(() => untilNoContainers(trial.host));
    for (const [index, path] of paths.entries()) {
      const body = growAt(path, Math.ceil((sizeOf(path) * trial.size) / 100))(kind.base(nameOf(index)));
      const id = await establish(trial, kind, nameOf(index), body).catch(trial.tolerate);
      if (id === undefined) continue;
      stack.defer(() => remove(trial.host, kind, id));
      if (kind === kinds.container) await trial.host.call("POST", `/containers/${id}/start`).catch(trial.tolerate);
    }
    await trial.step("list", () => trial.host.call("GET", kind.list));
    await trial.observe();
  };
  return { name: `${subject}, one for each list`, size: 100, run };
}

/** To observe takes seconds, so the independent dimensions of a kind do it together. */
function dimensionsOfKind(subject: string, schema: z.core.$ZodType, kind: Kind): readonly Dimension[] {
  const paths = collectionsOf(schema);
  const each = paths.map((path) =>
    dimensionAt(subject, path, (trial, grow) =>
      live(trial, kind, grow(kind.base("subject")), isIndependent(path) ? trial.weigh : trial.observe),
    ),
  );
  return [...each, together(subject, kind, paths.filter(isIndependent))];
}

export const apiDimensions: readonly Dimension[] = [
  ...dimensionsOfKind("container", containerBody, kinds.container),
  ...dimensionsOf("exec", execBody, useExec),
  ...dimensionsOfKind("service", serviceBody, kinds.service),
  ...dimensionsOfKind("bridge", networkBody, kinds.network),
  ...dimensionsOfKind("overlay", networkBody, kinds.overlay),
  ...dimensionsOfKind("volume", volumeBody, kinds.volume),
  ...dimensionsOfKind("secret", secretBody, kinds.secret),
  ...dimensionsOfKind("config", secretBody, kinds.config),
  ...dimensionsOf("node", nodeBody, ofExisting(pathOfNode)),
  ...dimensionsOf(
    "swarm",
    specBody,
    ofExisting(async () => "/swarm"),
  ),
];
