// Weft's own records that are stored as secrets or configs, so that every release encrypts, copies and saves them.
import { create } from "@bufbuild/protobuf";
import { Secret as SecretValue } from "../../../lib/base/secret.ts";
import type { Config, Secret } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { SecretSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { View } from "../state/draft.ts";
import { type Index, indexOf } from "../state/indexes.ts";
import { managersOnlyLabel } from "../state/managers-only.ts";
import type { ServiceControl } from "../swarm.ts";

type Labels = Readonly<Record<string, string>>;

/** Users can read all of a config, but only the name and the labels of a secret. */
export interface RecordObject {
  readonly type: "secret" | "config";
  readonly id: string;
  readonly name: string;
  readonly labels: Labels;
  readonly stored: Secret | Config;
}

export interface RecordKind<T> {
  readonly type: RecordObject["type"];
  /** No service or proxy may have the data. */
  readonly isForManagersOnly?: true;
  /** Undefined for an object of another kind. */
  parse(object: RecordObject): T | undefined;
  /** Why the target must stay, as one of the records or because they need it. Undefined if it is unused or expired. */
  useOf(
    target: RecordObject,
    records: readonly (RecordObject & T)[],
    control: ServiceControl,
  ): Promise<Use | undefined>;
}

export interface Use {
  readonly by: string;
  /** How to end the use. Without it, a user can remove the object by its name. */
  readonly remedy?: string;
  /** When the use ends by itself, in milliseconds since 1970. */
  readonly untilMs?: number;
}

export function recordObjectOf(type: RecordObject["type"], stored: Secret | Config): RecordObject {
  const { name = "", labels = {} } = stored.spec?.annotations ?? {};
  return { type, id: stored.id, name, labels, stored };
}

export async function listRecords<T>(control: ServiceControl, kind: RecordKind<T>): Promise<(RecordObject & T)[]> {
  return recordsAmong(await (kind.type === "secret" ? control.secrets() : control.configs()), kind);
}

const indexes = new WeakMap<RecordKind<unknown>, Index<RecordObject["type"]>>();

/** Like `listRecords`, without reading the other secrets or configs. Secrets have their data. */
export function recordsIn<T>(view: Pick<View, "find">, kind: RecordKind<T>): (RecordObject & T)[] {
  const index = indexes.getOrInsertComputed(kind, () =>
    indexOf(kind.type, (stored) => recordsAmong([stored], kind).map(() => "")),
  );
  return recordsAmong(view.find(index, ""), kind);
}

function recordsAmong<T>(all: readonly (Secret | Config)[], kind: RecordKind<T>): (RecordObject & T)[] {
  return all.flatMap((stored) => {
    const object = recordObjectOf(kind.type, stored);
    const value = kind.parse(object);
    return value === undefined ? [] : [{ ...object, ...value }];
  });
}

export async function createSecretRecord(
  control: ServiceControl,
  kind: RecordKind<unknown>,
  { name, labels, text }: { readonly name: string; readonly labels?: Labels; readonly text: string },
): Promise<void> {
  const annotations = { name, labels: { ...labels, ...(kind.isForManagersOnly && { [managersOnlyLabel]: "true" }) } };
  await control.createSecret(create(SecretSpecSchema, { annotations, data: Buffer.from(text) }));
}

export async function readSecretText(control: ServiceControl, id: string): Promise<SecretValue<string>> {
  return new SecretValue(Buffer.from((await control.secretData(id)).reveal()).toString());
}

export async function relabelSecret(control: ServiceControl, id: string, edit: (old: Labels) => Labels): Promise<void> {
  const { name, labels, stored } = recordObjectOf("secret", await control.findSecret(id));
  const spec = create(SecretSpecSchema, { annotations: { name, labels: edit(labels) } });
  await control.updateSecret(id, stored.meta?.version?.index ?? 0n, spec);
}
