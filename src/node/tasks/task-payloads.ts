import { EngineError } from "../../base/errors.ts";
import { expandTemplate } from "../../base/go-template.ts";
import { type TaskNode, taskScope } from "../../swarm/templates/task-scope.ts";
import type { Task } from "../../wire/gen/swarm_objects_pb.ts";
import type { FileTarget } from "../../wire/gen/swarm_types_pb.ts";
import type { DependencyKind, Payload } from "./dependencies.ts";
import { containerOf, environmentOf } from "./task-container.ts";
import type { TaskFile } from "./task-files.ts";
import { permissionsOf } from "./task-mounts.ts";

const secretsDirectory = "/run/secrets";

interface Reference {
  readonly kind: DependencyKind;
  readonly id: string;
  readonly name: string;
  readonly file: FileTarget;
}

/** The files of a task's secrets and configs. `get` waits for those that have not arrived. */
export async function taskFiles(
  task: Task,
  node: TaskNode,
  get: (kind: DependencyKind, id: string) => Promise<Payload>,
): Promise<readonly TaskFile[]> {
  const references = referencesOf(task);
  const payloads = await Promise.all(references.map(({ kind, id }) => get(kind, id)));
  const named = (kind: DependencyKind, name: string) =>
    payloads[references.findIndex((other) => other.kind === kind && other.file.name === name)];
  return references.map(({ kind, file, name }, at): TaskFile => {
    const payload = payloads[at] as Payload;
    return {
      target: targetOf(kind, file),
      uid: ownerOf(file.uid, name),
      gid: ownerOf(file.gid, name),
      mode: permissionsOf(file.mode),
      data: payload.templating === "" ? payload.data : expandPayload(payload, { task, node, kind, name, named }),
    };
  });
}

/** The task's secrets and configs. Windows credential specs are not files, so they are skipped. */
function referencesOf(task: Task): readonly Reference[] {
  const container = containerOf(task);
  return [
    ...container.secrets.flatMap(({ secretId: id, secretName: name, target }): readonly Reference[] =>
      target.case === "file" ? [{ kind: "secret", id, name, file: target.value }] : [],
    ),
    ...container.configs.flatMap(({ configId: id, configName: name, target }): readonly Reference[] =>
      target.case === "file" ? [{ kind: "config", id, name, file: target.value }] : [],
    ),
  ];
}

function targetOf(kind: DependencyKind, { name }: FileTarget): string {
  if (name.startsWith("/")) return name;
  return kind === "secret" ? `${secretsDirectory}/${name}` : `/${name}`;
}

function ownerOf(text: string, name: string): number {
  if (text === "") return 0;
  if (!/^\d{1,10}$/.test(text)) {
    throw new EngineError("invalid", `cannot give ${name} to owner ${JSON.stringify(text)}: expected a number`);
  }
  return Number(text);
}

/** Expands a template, which can use the container's other files. */
function expandPayload(
  payload: Payload,
  context: {
    readonly task: Task;
    readonly node: TaskNode;
    readonly kind: DependencyKind;
    readonly name: string;
    readonly named: (kind: DependencyKind, name: string) => Payload | undefined;
  },
): Uint8Array {
  const { task, node, kind, name, named } = context;
  if (payload.templating !== "golang") {
    throw new EngineError("unsupported", `cannot expand ${name}: unknown template driver ${payload.templating}`);
  }
  const scope = taskScope(task, node);
  const other = (of: DependencyKind, wanted: string): string => {
    const found = named(of, wanted);
    if (found === undefined) throw new EngineError("invalid", `cannot expand ${name}: ${of} ${wanted} not found`);
    return new TextDecoder().decode(found.data);
  };
  const variables = environmentOf(task, (text) => expandTemplate(text, scope));
  const expand = () =>
    expandTemplate(new TextDecoder().decode(payload.data), {
      ...scope,
      functions: {
        config: ([wanted = ""]) => other("config", wanted),
        env: ([wanted = ""]) =>
          variables.find((entry) => entry.startsWith(`${wanted}=`))?.slice(wanted.length + 1) ?? "",
        // This also counts for configs: inspect shows the template, and only the container has the result.
        secret: ([wanted = ""]) => other("secret", wanted),
      },
    });
  return new TextEncoder().encode(kind === "secret" ? withoutItsText(name, expand) : expand());
}

/**
 * Runs `expand` without revealing the text. Errors quote the template and are sent to the log and the manager, so they
 * must not contain parts of a secret.
 */
function withoutItsText(name: string, expand: () => string): string {
  try {
    return expand();
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    const reason = "it is invalid, or names something that the container does not have";
    throw new EngineError("invalid", `cannot expand the template of secret ${name}: ${reason}`);
  }
}
