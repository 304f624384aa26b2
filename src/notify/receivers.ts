// A receiver is a secret of the swarm. Its data is the URL, and its labels have the format and what was sent. Managers of
// earlier releases store and copy such secrets like any other.

import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { Secret } from "../base/secret.ts";
import { managersOnlyLabel, parseJson, type ServiceControl } from "../swarm/mod.ts";
import type { Secret as SecretObject } from "../wire/gen/swarm_objects_pb.ts";
import { SecretSpecSchema } from "../wire/gen/swarm_specs_pb.ts";
import { messageOf } from "../wire/json/fields.ts";
import { type DeliveryRecord, type Format, isFormat, isReceiverName, type ProblemTitle, type Target } from "./model.ts";

export type SecretStore = Pick<
  ServiceControl,
  "secrets" | "findSecret" | "secretData" | "createSecret" | "updateSecret" | "removeSecret"
>;

export interface Receiver {
  /** The id of its secret. */
  readonly id: string;
  readonly name: string;
  readonly format: Format;
}

const namePrefix = "weft-notify-";
const formatLabel = "weft.notify.format";
const recordLabel = "weft.notify.record";

// The next leader may run another release.
const recordMessage = messageOf<DeliveryRecord>({
  sent: z.array(
    messageOf<ProblemTitle>({
      key: z.string(),
      code: z.string(),
      severity: z.enum(["error", "warning"]),
      node: z.string().nullable(),
      what: z.string(),
    }),
  ),
  error: z.string(),
});

/** Sorted by name. Those with a format of a later release are left out. */
export async function listReceivers(store: SecretStore): Promise<readonly Receiver[]> {
  const receivers = (await store.secrets()).flatMap(({ id, spec }) => {
    const { name: secretName = "", labels } = spec?.annotations ?? {};
    const [name, format = ""] = [secretName.slice(namePrefix.length), labels?.[formatLabel]];
    return secretName.startsWith(namePrefix) && isReceiverName(name) && isFormat(format) ? { id, name, format } : [];
  });
  return receivers.sort((a, b) => (a.name < b.name ? -1 : 1));
}

export async function createReceiver(store: SecretStore, { name, format, url }: Target & { readonly name: string }) {
  const annotations = { name: `${namePrefix}${name}`, labels: { [formatLabel]: format, [managersOnlyLabel]: "true" } };
  await store.createSecret(create(SecretSpecSchema, { annotations, data: new TextEncoder().encode(url.reveal()) }));
}

export async function readUrl(store: SecretStore, { id }: Receiver): Promise<Secret<string>> {
  return new Secret(new TextDecoder().decode((await store.secretData(id)).reveal()));
}

/** A record that cannot be read counts as empty, so that the receiver still gets messages. */
export async function readRecord(store: SecretStore, { id }: Receiver): Promise<DeliveryRecord> {
  const text = (await store.findSecret(id)).spec?.annotations?.labels[recordLabel] ?? "";
  return recordMessage.safeParse(parseJson(text)).data ?? { sent: [], error: "" };
}

export async function writeRecord(store: SecretStore, { id }: Receiver, record: DeliveryRecord): Promise<void> {
  const { spec, meta } = await store.findSecret(id);
  const { name = "", labels = {} } = spec?.annotations ?? {};
  const annotations = { name, labels: { ...labels, [recordLabel]: JSON.stringify(record) } };
  await store.updateSecret(id, meta?.version?.index ?? 0n, create(SecretSpecSchema, { annotations }));
}

/** The name of the receiver whose URL a secret has; undefined for other secrets. */
export function receiverNameOf({ spec }: SecretObject): string | undefined {
  const { name = "", labels = {} } = spec?.annotations ?? {};
  return name.startsWith(namePrefix) && Object.hasOwn(labels, formatLabel) ? name.slice(namePrefix.length) : undefined;
}
