// The questions of `weft init`. An option answers its question, and without a prompt the proposed answer counts.
import { visible } from "../base/foreign-text.ts";
import { tryParseHostName } from "../base/host-name.ts";
import type { Labels } from "../base/labels/model.ts";
import { readLabel } from "../base/labels/read.ts";
import type { PublicPort, SurveyedService } from "../deploy/mod.ts";
import type { ParsedArguments } from "./command.ts";
import type { Prompt } from "./confirm.ts";
import { type OptionValue, oneOf, portNumber } from "./option-values.ts";
import { printLine, warn } from "./output.ts";

export interface Interview {
  readonly services: readonly SurveyedService[];
  readonly likelyFront: SurveyedService | undefined;
  readonly given: ParsedArguments;
  readonly prompt: Prompt | undefined;
}

export interface ServiceChoice {
  readonly service: SurveyedService;
  /** The labels that are new, or get another value. */
  readonly labels: Labels;
  readonly unpublished: readonly PublicPort[];
}

interface Route {
  readonly service: SurveyedService;
  readonly hosts: string;
  readonly port: string;
}

interface Question {
  readonly text: string;
  readonly option: string;
  readonly takes: OptionValue;
  readonly proposed: string | undefined;
}

export const hostNames: OptionValue = {
  expected: "a host name such as shop.example.com, without https:// or a path",
  fits: (text) => text.split(",").every((name) => tryParseHostName(name) !== undefined),
};

export async function askChoices(interview: Interview): Promise<readonly ServiceChoice[]> {
  const { services } = interview;
  checkNames(interview);
  const route = await askRoute(interview);
  const routed = services.filter((service) => service.isRouted || service === route?.service);
  const sharing = await askSharing(interview, routed);
  return await Array.fromAsync(services, async (service) => {
    const wanted: Labels = {
      ...(service === route?.service && { "com.docker.lb.hosts": route.hosts, "com.docker.lb.port": route.port }),
      ...(needsReadyPort(service, routed) && { "weft.ready-port": String(service.readyPort) }),
      ...(sharing.includes(service) && { "weft.volumes.shared": [...service.volumes.values()].join() }),
    };
    const present = new Map(Object.entries(service.labels));
    const labels = Object.fromEntries(Object.entries(wanted).filter(([name, value]) => present.get(name) !== value));
    const unpublished = await askUnpublishing(interview, { service, labels, hasHttps: routed.length > 0 });
    return { service, labels, unpublished };
  });
}

export function formatPorts(ports: readonly PublicPort[]): string {
  const texts = ports.map(({ published, target }) => (published === "" ? target : `${published}:${target}`));
  return [...texts.slice(0, 5), ...(texts.length > 5 ? ["…"] : [])].join(", ");
}

/** `weft deploy` waits for a route's port by itself, but not for that of an application behind the project's own nginx. */
function needsReadyPort(service: SurveyedService, routed: readonly SurveyedService[]): boolean {
  const { isBuilt, readyPort, labels, dependents } = service;
  const isBehindRoute = !routed.includes(service) && routed.some(({ name }) => dependents.includes(name));
  return isBehindRoute && isBuilt && readyPort !== undefined && labels["weft.ready-port"] === undefined;
}

function checkNames({ services, given }: Interview): void {
  const names = services.map(({ name }) => name);
  const volumes = [...new Set(services.flatMap((service) => [...service.volumes.keys()]))];
  for (const [option, kind, known] of [
    ["service", "service", names],
    ["unpublish", "service", names],
    ["share", "writable volume", volumes],
  ] as const) {
    const unknown = given.values(option).find((name) => !known.includes(name));
    if (unknown === undefined) continue;
    throw new Error(`--${option}: the project has no ${kind} "${unknown}"; it has ${known.join(", ") || "none"}`);
  }
}

async function askRoute(interview: Interview): Promise<Route | undefined> {
  const { services, likelyFront, given } = interview;
  const isRequested = ["host", "service", "port"].some(given.has);
  if (!isRequested && services.some(({ isRouted }) => isRouted)) return undefined;
  const hosts = await ask(interview, {
    text: `Which host name do visitors use${isRequested ? "" : " (empty for none)"}?`,
    option: "host",
    takes: hostNames,
    proposed: isRequested ? undefined : "",
  });
  if (hosts === "") return undefined;
  const names = services.map(({ name }) => name);
  const name = await ask(names.length > 1 ? interview : { given, prompt: undefined }, {
    text: `Which service gets their requests (${names.join(", ")})?`,
    option: "service",
    takes: oneOf(...names),
    proposed: likelyFront?.name,
  });
  const service = services.find((one) => one.name === name);
  if (service === undefined) throw new TypeError(`no service ${name}`);
  // The proxies end TLS themselves.
  const ports = service.ports.filter((port) => port !== 443);
  const found = service.labels["com.docker.lb.port"] ?? (ports.length === 1 ? String(ports[0]) : undefined);
  const port = await ask(found === undefined ? interview : { given, prompt: undefined }, {
    text: `On which port does ${name} serve HTTP in its container${ports.length > 1 ? ` (${ports.join(", ")})` : ""}?`,
    option: "port",
    takes: portNumber,
    proposed: found,
  });
  return { service, hosts: hosts.split(",").map(tryParseHostName).join(), port };
}

/** @returns the services that write only to volumes that may be shared. */
async function askSharing(interview: Interview, routed: readonly SurveyedService[]) {
  const { services, given } = interview;
  const shared = new Set(given.values("share"));
  const volumesOf = ({ volumes }: SurveyedService) => [...volumes.keys()];
  const undecided = services.filter(
    ({ labels }) => (labels["weft.volumes"] ?? labels["weft.volumes.shared"]) === undefined,
  );
  // A database's own volume is not offered, because a wrong answer would corrupt it.
  const offered = undecided.filter((service) => service.isBuilt || routed.includes(service));
  for (const [volume, path] of new Map(given.has("share") ? [] : offered.flatMap(({ volumes }) => [...volumes]))) {
    const text = `Does ${volume} (${path}) hold only files that two releases may use at once, and no database such as SQLite?`;
    if (await askYesOrNo(interview, { text, proposed: false })) shared.add(volume);
  }
  const users = undecided.filter((service) => volumesOf(service).some((volume) => shared.has(volume)));
  return users.filter((service) => {
    const others = volumesOf(service).filter((volume) => !shared.has(volume));
    if (others.length > 0)
      warn(`${service.name} stops before it is replaced, because it also writes to ${others.join(", ")}`);
    return others.length === 0;
  });
}

async function askUnpublishing(
  interview: Interview,
  { service, labels, hasHttps }: Omit<ServiceChoice, "unpublished"> & { readonly hasHttps: boolean },
): Promise<readonly PublicPort[]> {
  const { given } = interview;
  const routePort = readLabel({ ...service.labels, ...labels }, "com.docker.lb.port");
  if (given.values("unpublish").includes(service.name)) return service.publicPorts;
  // A route without this label may take its port from the published one.
  if (!hasHttps || given.has("keep-ports") || (service.isRouted && routePort === undefined)) return [];
  // The proxies need 80 and 443. Other ports may be meant for the public, such as that of a git server.
  const isForWeb = ({ published, target }: PublicPort) => target === routePort || ["80", "443"].includes(published);
  const chosen: PublicPort[] = [];
  for (const [proposed, ports] of Map.groupBy(service.publicPorts, isForWeb)) {
    const text = `${service.name} publishes ${formatPorts(ports)}, which goes around HTTPS. Keep that only for 'docker compose up'?`;
    if (await askYesOrNo(interview, { text, proposed })) chosen.push(...ports);
  }
  return chosen;
}

async function ask(
  { given, prompt }: Pick<Interview, "given" | "prompt">,
  { text, option, takes, proposed }: Question,
): Promise<string> {
  const answer =
    given.value(option) ??
    (prompt
      ? await askUntilValid(prompt, { text: proposed ? `${text} [${proposed}]` : text, takes, proposed })
      : proposed);
  if (answer === undefined) throw new Error(`nothing was changed. ${text} Say it with --${option}`);
  return answer;
}

async function askYesOrNo(
  { prompt }: Interview,
  { text, proposed }: { readonly text: string; readonly proposed: boolean },
) {
  if (prompt === undefined) return proposed;
  const answer = await askUntilValid(prompt, {
    text: `${text} ${proposed ? "[Y/n]" : "[y/N]"}`,
    takes: { expected: "y or n", fits: (typed) => /^(?:y|yes|n|no)$/i.test(typed) },
    proposed: proposed ? "y" : "n",
  });
  return /^y/i.test(answer);
}

async function askUntilValid(prompt: Prompt, { text, takes, proposed }: Omit<Question, "option">): Promise<string> {
  for (;;) {
    const typed = await prompt.ask(visible(text));
    if (typed === undefined) throw new Error("nothing was changed; to run without questions, add --yes");
    if (typed === "" && proposed !== undefined) return proposed;
    if (takes.fits(typed)) return typed;
    printLine(`Expected ${takes.expected}.`);
  }
}
