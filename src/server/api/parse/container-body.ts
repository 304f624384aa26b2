import * as z from "zod";
import {
  anything,
  flag,
  integer,
  optionalFlag,
  optionalInteger,
  text,
  textMap,
  textOrTexts,
  textSet,
  texts,
} from "../../../lib/api/go-json.ts";
import { endpointBody } from "./endpoints.ts";
import { healthcheckBody } from "./healthcheck.ts";
import { mountBody } from "./mounts.ts";
import { confinementFields, resourceFields } from "./resources.ts";
import { listOf } from "./swarm-fields.ts";

const portBindings = z
  .record(
    z.string(),
    z
      .array(z.object({ HostIp: text, HostPort: text }))
      .nullish()
      .transform((value) => value ?? []),
  )
  .nullish()
  .transform((value) => value ?? {});

export const hostConfigBody = z.object({
  AutoRemove: flag,
  Binds: texts,
  VolumesFrom: texts,
  VolumeDriver: text,
  Mounts: z
    .array(mountBody)
    .nullish()
    .transform((value) => value ?? []),
  PortBindings: portBindings,
  PublishAllPorts: flag,
  NetworkMode: text,
  Dns: texts,
  DnsSearch: texts,
  DnsOptions: texts,
  ExtraHosts: texts,
  Links: texts,
  Privileged: flag,
  ReadonlyRootfs: flag,
  CapAdd: textOrTexts,
  CapDrop: textOrTexts,
  SecurityOpt: texts,
  Sysctls: textMap,
  RestartPolicy: z
    .object({ Name: text, MaximumRetryCount: integer })
    .nullish()
    .transform((value) => value ?? { Name: "", MaximumRetryCount: 0 }),
  ...resourceFields,
  ...confinementFields,
  ShmSize: integer,
  Init: optionalFlag,
  GroupAdd: texts,
  // Its type is checked later, because API versions without this field ignore any value.
  Umask: anything,
  Tmpfs: textMap,
  PidMode: text,
  IpcMode: text,
  UTSMode: text,
  LogConfig: z
    .object({ Type: text, Config: textMap })
    .nullish()
    .transform((value) => value ?? { Type: "", Config: {} }),
  Runtime: text,
  ConsoleSize: listOf(z.int().nonnegative()),
  // These fields are either checked in the form in which they were sent, or only displayed.
  ContainerIDFile: text,
  Cgroup: text,
  UsernsMode: text,
  Isolation: text,
  StorageOpt: textMap,
  CpuCount: integer,
  CpuPercent: integer,
  IOMaximumIOps: integer,
  IOMaximumBandwidth: integer,
});

/** The body of `POST /containers/create`. */
export const containerBody = z.object({
  Hostname: text,
  Domainname: text,
  User: text,
  AttachStdin: flag,
  AttachStdout: flag,
  AttachStderr: flag,
  ExposedPorts: textSet,
  Tty: flag,
  OpenStdin: flag,
  StdinOnce: flag,
  Env: texts,
  Cmd: textOrTexts,
  Image: text,
  Volumes: textSet,
  WorkingDir: text,
  Entrypoint: textOrTexts,
  MacAddress: text,
  NetworkDisabled: flag,
  Labels: textMap,
  StopSignal: text,
  StopTimeout: optionalInteger,
  Healthcheck: healthcheckBody,
  Shell: texts,
  OnBuild: texts,
  HostConfig: hostConfigBody.nullish(),
  NetworkingConfig: z.object({ EndpointsConfig: z.record(z.string(), endpointBody).nullish() }).nullish(),
});

export type Body = z.output<typeof containerBody>;
export type HostBody = z.output<typeof hostConfigBody>;
