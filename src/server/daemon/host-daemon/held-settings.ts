// Release 0.7.0 ignored dockerd's flags and variables, and did not start with Docker's directories or sockets in daemon.json.
// An upgrade must not move data, open a listener or fail because of them, and neither must a take-over. So the first
// start on existing data holds back those that do more than close something, until the operator confirms them. Pure.
import { parseGoBool } from "../../../lib/base/go-values.ts";
import type { InstallationRecord } from "../../../lib/base/host-records.ts";
import { isUnspecified, tryParseIp } from "../../../lib/base/ip.ts";
import { withShownUrls } from "../../../lib/base/shown-url.ts";
import { type Argument, formatArgument } from "../command-line.ts";
import { options } from "../options.ts";
import type { Given, Value } from "../values.ts";
import { type DockerVariable, dockerDefaultsPath } from "./docker-variables.ts";
import { type FlagSources, isUsualHost } from "./flag-sources.ts";

/** For each flag that can close something: whether this value does. */
const closing = new Map<string, (value: string) => boolean>([
  ["icc", (value) => parseGoBool(value) === false],
  ["ip", isOneAddress],
  ["ip6tables", (value) => parseGoBool(value) === false],
  ["iptables", (value) => parseGoBool(value) === false],
  ["no-new-privileges", (value) => parseGoBool(value) === true],
  ["userland-proxy", (value) => parseGoBool(value) === false],
]);

export function isClosing(argument: Argument): boolean {
  return argument.kind === "flag" && closing.get(argument.option.name)?.(argument.value) === true;
}

function isOneAddress(text: string): boolean {
  const address = tryParseIp(text);
  return address !== undefined && !isUnspecified(address);
}

/** The options that kept release 0.7.0 from starting if they were in daemon.json, and that move or open something. */
const heldInFile = ["data-root", "graph", "exec-root", "host"];

interface Found {
  readonly sources: FlagSources;
  /** The daemon.json that was in effect. */
  readonly file: Given;
  readonly variables: readonly DockerVariable[];
  /** Whether a path leads to the data root that was in use. */
  readonly isDataRoot: (path: string) => boolean;
}

/** Decides at the first start on existing data. */
export function planHeld(found: Found): Pick<InstallationRecord, "held" | "copied"> {
  const { sources, file } = found;
  const takenOver = sources.takenOver.map(formatArgument);
  const inEffect = [...takenOver, ...sources.own.map(formatArgument)];

  const flags = sources.docker
    .filter((argument) => !inEffect.includes(formatArgument(argument)) && !isSafe(argument, found))
    .map(formatArgument);
  const keys = heldInFile.flatMap((name) => {
    const value = file.get(name);
    if (value === undefined || [value].flat().every((one) => isSoAlready(name, String(one), found))) return [];
    return formatKey(name, value);
  });
  const copied = sources.docker.map(formatArgument).filter((text) => takenOver.includes(text));
  return { held: [...flags, ...keys, ...found.variables.map(formatVariable)], copied };
}

function isSafe(argument: Argument, found: Found): boolean {
  if (argument.kind === "invalid") return false;
  const { option, value } = argument;
  if (option.name === "host") return isSoAlready(option.name, value, found);
  // weftd does not start with an option that is both a flag and a key.
  if (found.file.has(option.name)) return false;
  return isClosing(argument) || isSoAlready(option.name, value, found);
}

function isSoAlready(name: string, value: string, { isDataRoot }: Found): boolean {
  if (name === "host") return isUsualHost(value);
  return (name === "data-root" || name === "graph") && isDataRoot(value);
}

function formatKey(name: string, value: Value): string {
  return `"${options.find((option) => option.name === name)?.key}": ${JSON.stringify(value)}`;
}

function formatVariable({ name, value }: DockerVariable): string {
  return `${name}=${value}`;
}

type Written = Pick<Found, "sources" | "file" | "variables">;

/** The flags that decide who may use the API. */
const protections = ["tls", "tlsverify", "tlscacert", "tlscert", "tlskey", "authorization-plugin"];

/** Whether a protection is held. Then a new or changed listener waits too, because it was not meant to be without it. */
function isProtectionHeld({ docker }: FlagSources, { held }: InstallationRecord): boolean {
  return docker.some(
    (argument) =>
      argument.kind === "flag" && protections.includes(argument.option.name) && held.includes(formatArgument(argument)),
  );
}

/** A held flag applies once its value is changed, because then somebody has chosen it anew. */
function heldFlags(sources: FlagSources, record: InstallationRecord): readonly Argument[] {
  const areListenersHeld = isProtectionHeld(sources, record);
  return sources.docker.filter(
    (argument) =>
      record.held.includes(formatArgument(argument)) || (areListenersHeld && isNewListener(argument, record)),
  );
}

function isNewListener(argument: Argument, { copied }: InstallationRecord): boolean {
  const isListener = argument.kind === "flag" && argument.option.name === "host" && !isUsualHost(argument.value);
  return isListener && !copied.includes(formatArgument(argument));
}

function heldKeys({ sources, file }: Written, record: InstallationRecord): Given {
  const hosts = (file.get("host") ?? []) as readonly string[];
  const areHostsHeld = isProtectionHeld(sources, record) && !hosts.every(isUsualHost);
  return new Map(
    [...file].filter(
      ([name, value]) => record.held.includes(formatKey(name, value)) || (name === "host" && areHostsHeld),
    ),
  );
}

export function heldVariables({ variables }: Written, { held }: InstallationRecord): readonly DockerVariable[] {
  return variables.filter((variable) => held.includes(formatVariable(variable)));
}

/** The flags that apply. */
export function withoutHeldFlags(sources: FlagSources, record: InstallationRecord): FlagSources {
  const held = heldFlags(sources, record);
  return {
    ...sources,
    takenOver: sources.takenOver.filter((argument) => !record.copied.includes(formatArgument(argument))),
    docker: sources.docker.filter((argument) => !held.includes(argument)),
  };
}

export function withoutHeldKeys(written: Written, record: InstallationRecord): Given {
  const held = heldKeys(written, record);
  return new Map([...written.file].filter(([name]) => !held.has(name)));
}

export const confirmAdvice = "remove it, or apply all such settings with 'weft restart --confirm-settings'";

/** A sentence for each held setting that is still given. */
export function describeHeld(written: Written, record: InstallationRecord): readonly string[] {
  const flags = heldFlags(written.sources, record).map(formatArgument);
  const keys = Array.from(heldKeys(written, record), ([name, value]) => formatKey(name, value));
  const variables = heldVariables(written, record).map(({ name }) => `${name} in ${dockerDefaultsPath}`);
  return [...new Set([...flags, ...keys, ...variables])].map(
    (text) =>
      `${withoutSecrets(text)} has no effect: it was not in effect before the upgrade or take-over; ${confirmAdvice}`,
  );
}

/** The options of proxies, log drivers and cluster stores may have passwords. */
function withoutSecrets(text: string): string {
  return withShownUrls(text).replace(/^(--(?:https?-proxy|log-opt|cluster-store(?:-opt)?|registry-mirror))=.*/s, "$1");
}
