import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { Secret } from "../../base/secret.ts";
import type { Secret as SecretObject, Service } from "../../wire/gen/swarm_objects_pb.ts";
import { type SecretSpec, SecretSpecSchema, type ServiceSpec } from "../../wire/gen/swarm_specs_pb.ts";
import { countField, messageOf } from "../../wire/json/fields.ts";
import { certificateLabel } from "../node-messages.ts";
import type { AcmeAccount } from "./authority.ts";
import type { Failure } from "./schedule.ts";

/**
 * The name of the secret with the account's key. Its labels hold the other settings, and the failures, which the next
 * leader needs too.
 */
export const accountSecretName = "weft-http-account";
const accountLabel = "weft.http.account";
/** It is outside `weft.http.`, which holds the options of routes on services. */
const serviceChoiceLabel = "weft.http-authority";
const failurePrefix = "weft.http.failed.";
const orderedLabel = "weft.http.ordered";
const trialLabel = "weft.http.staging";

export const authorities = {
  production: "https://acme-v02.api.letsencrypt.org/directory",
  staging: "https://acme-staging-v02.api.letsencrypt.org/directory",
} as const;

/** The administrator's choice of a certificate authority. */
export interface AuthorityChoice {
  readonly directoryUrl: string;
  readonly email: string;
  readonly rootPem?: string | undefined;
  /** The path of a program that writes DNS records. Every manager has it. */
  readonly dnsProgram?: string | undefined;
  /** Takes the place of `dnsProgram`. */
  readonly dnsProvider?: DnsProviderChoice | undefined;
  readonly challenge?: "http" | "dns" | undefined;
}

export interface DnsProviderChoice {
  readonly name: string;
  /** The name of the secret with the provider's variables. */
  readonly secret: string;
  readonly resolvers: readonly string[];
}

// Each leader reads what the one before it has written into the labels, which may have run another release.
const choiceMessage = messageOf<AuthorityChoice>({
  directoryUrl: z.string(),
  email: z.string().default(""),
  rootPem: z.string().optional(),
  dnsProgram: z.string().optional(),
  dnsProvider: z.object({ name: z.string(), secret: z.string(), resolvers: z.array(z.string()).readonly() }).optional(),
  challenge: z.enum(["http", "dns"]).optional(),
});
const failureMessage = messageOf<Failure>({
  count: countField.default(1),
  atMs: z.number().default(0),
  reason: z.string().default(""),
  retryAfterMs: z.number().exactOptional(),
  addresses: z.array(z.string()).exactOptional(),
});

/** @param keyPem the account's key. A binding may follow it, see `withBinding`. */
export function accountSecret(choice: AuthorityChoice, keyPem: string): SecretSpec {
  return create(SecretSpecSchema, {
    annotations: {
      name: accountSecretName,
      labels: { [accountLabel]: JSON.stringify(z.encode(choiceMessage, choice)) },
    },
    data: new TextEncoder().encode(keyPem),
  });
}

export function choiceOf({ spec }: SecretObject): AuthorityChoice | undefined {
  const text = spec?.annotations?.labels[accountLabel];
  return text === undefined ? undefined : choiceMessage.parse(JSON.parse(text));
}

/** The proxies' service with the choice in a label, so that both change in one write. */
export function withChoice(spec: ServiceSpec, choice: AuthorityChoice | undefined): ServiceSpec {
  if (choice === undefined || spec.annotations === undefined) return spec;
  const labels = { ...spec.annotations.labels, [serviceChoiceLabel]: JSON.stringify(z.encode(choiceMessage, choice)) };
  return { ...spec, annotations: { ...spec.annotations, labels } };
}

/** Reads the label of `withChoice`. Earlier releases do not write it, and users may have damaged it. */
export function choiceOfService({ spec }: Service): AuthorityChoice | undefined {
  try {
    return choiceMessage.parse(JSON.parse(spec?.annotations?.labels[serviceChoiceLabel] ?? ""));
  } catch {
    return undefined;
  }
}

const bindingLine = /^binding: (\S+) (\S+)$/m;

/**
 * The account's key, followed by the binding that the authority gave for it. In a label everybody could read the
 * binding; those who read the key skip it.
 */
export function withBinding(keyPem: string, { keyId, macKey }: { readonly keyId: string; readonly macKey: string }) {
  return `${keyPem}binding: ${keyId} ${macKey}\n`;
}

export function accountOf(choice: AuthorityChoice, key: Uint8Array) {
  const { directoryUrl, email, rootPem, dnsProgram, challenge } = choice;
  const text = new TextDecoder().decode(key);
  const [, keyId, macKey] = bindingLine.exec(text) ?? [];
  const binding = keyId === undefined || macKey === undefined ? undefined : { keyId, macKey: new Secret(macKey) };
  const account: AcmeAccount = {
    directoryUrl,
    email,
    rootPem,
    dnsProgram,
    challenge,
    keyPem: new Secret(text),
    binding,
  };
  const isPublic = Object.values<string>(authorities).includes(directoryUrl);
  return { ...account, isPublic, isTrial: directoryUrl === authorities.staging };
}

export function failuresOf({ spec }: SecretObject): ReadonlyMap<string, Failure> {
  const labels = Object.entries(spec?.annotations?.labels ?? {});
  return new Map(
    labels.flatMap(([label, text]) =>
      label.startsWith(failurePrefix)
        ? [[label.slice(failurePrefix.length), failureMessage.parse(JSON.parse(text))] as const]
        : [],
    ),
  );
}

/** The account's secret with another failure of a name. Undefined removes the name's failure. */
export function withFailure({ spec }: SecretObject, name: string, failure: Failure | undefined): SecretSpec {
  const { [`${failurePrefix}${name}`]: _before, ...labels } = spec?.annotations?.labels ?? {};
  const noted = failure && { [`${failurePrefix}${name}`]: JSON.stringify(z.encode(failureMessage, failure)) };
  return create(SecretSpecSchema, { annotations: { name: accountSecretName, labels: { ...labels, ...noted } } });
}

/** @param options.nowMs makes the secret's name unique, since the earlier certificate still exists. */
export function orderedCertificate(options: {
  readonly name: string;
  readonly pem: string;
  readonly nowMs: number;
  readonly isTrial: boolean;
}): SecretSpec {
  const { name, pem, nowMs, isTrial } = options;
  return create(SecretSpecSchema, {
    annotations: {
      name: `weft-http-${name.slice(0, 40).replace(/[^a-z0-9.-]/g, "-")}-${nowMs.toString(36)}`,
      labels: { [certificateLabel]: name, [orderedLabel]: "true", ...(isTrial && { [trialLabel]: "true" }) },
    },
    data: new TextEncoder().encode(pem),
  });
}

export function isOrdered({ spec }: SecretObject): boolean {
  return spec?.annotations?.labels[orderedLabel] === "true";
}

export function isTrial({ spec }: SecretObject): boolean {
  return spec?.annotations?.labels[trialLabel] === "true";
}
