// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import * as z from "zod";
import { flag, integer, optionalFlag, text, textMap, texts } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import {
  type ContainerSpec,
  ContainerSpec_Isolation,
  ContainerSpecSchema,
} from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  Privileges_AppArmorOpts_AppArmorMode,
  Privileges_SeccompOpts_SeccompMode,
  type PrivilegesSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { bytes, duration, listOf, optional, pick, wholeNumber } from "./swarm-fields.ts";
import { parseTaskMount, taskMountBody } from "./task-mounts.ts";

const fileBody = optional(z.object({ Name: text, UID: text, GID: text, Mode: integer }));

const privilegesBody = z.object({
  CredentialSpec: optional(z.object({ Config: text, File: text, Registry: text })),
  SELinuxContext: optional(z.object({ Disable: flag, User: text, Role: text, Type: text, Level: text })),
  Seccomp: optional(z.object({ Mode: text, Profile: bytes })),
  AppArmor: optional(z.object({ Mode: text })),
  NoNewPrivileges: flag,
});

const healthBody = z.object({
  Test: texts,
  Interval: wholeNumber,
  Timeout: wholeNumber,
  StartPeriod: wholeNumber,
  StartInterval: wholeNumber,
  Retries: integer,
});

/** `TaskTemplate.ContainerSpec`. */
export const containerBody = z.object({
  Image: text,
  Labels: textMap,
  Command: texts,
  Args: texts,
  Hostname: text,
  Env: texts,
  Dir: text,
  User: text,
  Groups: texts,
  Privileges: optional(privilegesBody),
  Init: optionalFlag,
  StopSignal: text,
  TTY: flag,
  OpenStdin: flag,
  ReadOnly: flag,
  Mounts: listOf(taskMountBody),
  StopGracePeriod: optional(wholeNumber),
  Healthcheck: optional(healthBody),
  Hosts: texts,
  DNSConfig: optional(z.object({ Nameservers: texts, Search: texts, Options: texts })),
  Secrets: listOf(z.object({ File: fileBody, SecretID: text, SecretName: text })),
  Configs: listOf(z.object({ File: fileBody, Runtime: optional(z.looseObject({})), ConfigID: text, ConfigName: text })),
  Isolation: text,
  Sysctls: textMap,
  CapabilityAdd: texts,
  CapabilityDrop: texts,
  Ulimits: listOf(z.object({ Name: text, Soft: wholeNumber, Hard: wholeNumber })),
  OomScoreAdj: wholeNumber,
});

type Body = z.output<typeof containerBody>;

const isolations = { "": ContainerSpec_Isolation.DEFAULT, default: ContainerSpec_Isolation.DEFAULT };

/** @throws {EngineError} `invalid` in Docker's words. */
export function parseTaskContainer(body: Body): ContainerSpec {
  const refuseIsolation = (value: string) => `invalid isolation (${value}): linux only supports 'default'`;
  return create(ContainerSpecSchema, {
    image: body.Image,
    labels: { ...body.Labels },
    command: [...body.Command],
    args: [...body.Args],
    hostname: body.Hostname,
    env: [...body.Env],
    dir: body.Dir,
    user: body.User,
    groups: [...body.Groups],
    ...(body.Privileges === undefined ? {} : { privileges: parsePrivileges(body.Privileges) }),
    ...(body.Init === undefined ? {} : { init: body.Init }),
    stopSignal: body.StopSignal,
    tty: body.TTY,
    openStdin: body.OpenStdin,
    readOnly: body.ReadOnly,
    mounts: body.Mounts.map(parseTaskMount),
    ...(body.StopGracePeriod === undefined ? {} : { stopGracePeriod: duration(body.StopGracePeriod) }),
    ...(body.Healthcheck === undefined ? {} : { healthcheck: parseHealth(body.Healthcheck) }),
    hosts: [...body.Hosts],
    ...(body.DNSConfig === undefined
      ? {}
      : {
          dnsConfig: {
            nameservers: [...body.DNSConfig.Nameservers],
            search: [...body.DNSConfig.Search],
            options: [...body.DNSConfig.Options],
          },
        }),
    secrets: body.Secrets.map((secret) => ({
      secretId: secret.SecretID,
      secretName: secret.SecretName,
      ...(secret.File === undefined ? {} : { target: parseFile(secret.File) }),
    })),
    configs: body.Configs.map(parseConfig),
    isolation: pick(isolations, body.Isolation, refuseIsolation),
    sysctls: { ...body.Sysctls },
    capabilityAdd: [...body.CapabilityAdd],
    capabilityDrop: [...body.CapabilityDrop],
    ulimits: body.Ulimits.map(({ Name, Soft, Hard }) => ({ name: Name, soft: Soft, hard: Hard })),
    oomScoreAdj: body.OomScoreAdj,
  });
}

function parseFile(file: NonNullable<z.output<typeof fileBody>>) {
  if (file.Mode < 0 || file.Mode > 0xffff_ffff) throw invalid(`invalid file mode ${file.Mode}`);
  return {
    case: "file" as const,
    value: { name: file.Name, uid: file.UID, gid: file.GID, mode: file.Mode },
  };
}

function parseConfig(config: Body["Configs"][number]) {
  const named = { configId: config.ConfigID, configName: config.ConfigName };
  if (config.File !== undefined && config.Runtime !== undefined) {
    throw invalid("invalid Config: cannot specify both File and Runtime");
  }
  if (config.File !== undefined) return { ...named, target: parseFile(config.File) };
  if (config.Runtime === undefined) throw invalid("invalid Config: either File or Runtime should be set");
  return { ...named, target: { case: "runtime" as const, value: {} } };
}

function parseHealth(body: z.output<typeof healthBody>) {
  return {
    test: [...body.Test],
    interval: duration(body.Interval),
    timeout: duration(body.Timeout),
    startPeriod: duration(body.StartPeriod),
    startInterval: duration(body.StartInterval),
    retries: body.Retries,
  };
}

const seccompModes = {
  "": Privileges_SeccompOpts_SeccompMode.DEFAULT,
  default: Privileges_SeccompOpts_SeccompMode.DEFAULT,
  unconfined: Privileges_SeccompOpts_SeccompMode.UNCONFINED,
  custom: Privileges_SeccompOpts_SeccompMode.CUSTOM,
} as const;
const appArmorModes = {
  "": Privileges_AppArmorOpts_AppArmorMode.DEFAULT,
  default: Privileges_AppArmorOpts_AppArmorMode.DEFAULT,
  disabled: Privileges_AppArmorOpts_AppArmorMode.DISABLED,
} as const;

function parsePrivileges(body: z.output<typeof privilegesBody>): MessageInitShape<typeof PrivilegesSchema> {
  const { CredentialSpec: credential, SELinuxContext: selinux, Seccomp: seccomp, AppArmor: appArmor } = body;
  return {
    ...(credential === undefined ? {} : { credentialSpec: { source: parseCredential(credential) } }),
    ...(selinux === undefined
      ? {}
      : {
          selinuxContext: {
            disable: selinux.Disable,
            user: selinux.User,
            role: selinux.Role,
            type: selinux.Type,
            level: selinux.Level,
          },
        }),
    ...(seccomp === undefined
      ? {}
      : {
          seccomp: {
            mode: pick(seccompModes, seccomp.Mode, (value) => `invalid seccomp mode: ${JSON.stringify(value)}`),
            profile: seccomp.Profile,
          },
        }),
    ...(appArmor === undefined
      ? {}
      : {
          apparmor: {
            mode: pick(appArmorModes, appArmor.Mode, (value) => `invalid AppArmor mode: ${JSON.stringify(value)}`),
          },
        }),
    noNewPrivileges: body.NoNewPrivileges,
  };
}

/** compat: Docker's words. The node checks whether it can use the credential. */
function parseCredential(body: NonNullable<z.output<typeof privilegesBody>["CredentialSpec"]>) {
  const given = (["config", "file", "registry"] as const).filter((name) => body[titles[name]] !== "");
  const quoted = given.map((name) => JSON.stringify(name));
  if (quoted.length === 3) {
    throw invalid('invalid CredentialSpec: cannot specify both "config", "file", and "registry" credential specs');
  }
  if (quoted.length === 2) {
    throw invalid(`invalid CredentialSpec: cannot specify both ${quoted.join(" and ")} credential specs`);
  }
  const [name] = given;
  if (name === undefined) {
    throw invalid('invalid CredentialSpec: must either provide "file", "registry", or "config" for credential spec');
  }
  return { case: name, value: body[titles[name]] };
}

const titles = { config: "Config", file: "File", registry: "Registry" } as const;
