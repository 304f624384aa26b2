import { create } from "@bufbuild/protobuf";
import { EngineError } from "../../../lib/base/errors.ts";
import { shell } from "../../../lib/base/foreign-text.ts";
import type { Config, Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { ConfigSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { nameOfService, type ServiceChanges, type ServiceRecords } from "../../../swarm/shared/mod.ts";
import { proxyServiceName } from "../proxy-service.ts";
import { decodeRules, encodeRules, type LabelRules, proxySetOf } from "../proxy-sets.ts";
import type { SwarmFacts } from "../service.ts";
import { runsTraefik } from "../traefik-settings/container.ts";
import { defaultTraefik, SettingsError, type TraefikSettings } from "../traefik-settings/model.ts";
import type { SettingsFile } from "../traefik-settings/options.ts";
import { portsOf, type ReadSettings, readTraefikSettings } from "../traefik-settings/read.ts";
import { savedRulesLabel } from "./records.ts";

/** The objects of the swarm in which Traefik's settings are. */
export interface TraefikObjects {
  readonly services: readonly Service[];
  readonly configs: readonly Config[];
  readonly networkOf: SwarmFacts["networkOf"];
}

/** Where the user wants Traefik's settings read from. */
export interface TraefikRequest {
  /** The name of Traefik's service. Empty: none, and the settings read earlier are dropped. */
  readonly traefikService?: string;
  readonly traefikFiles?: readonly SettingsFile[];
}

/** The set of proxies that gets the settings. */
interface Reader {
  readonly cluster: string;
  readonly before: TraefikSettings | undefined;
  /** Whether it serves Traefik's routers already. */
  readonly isServing: boolean;
}

/**
 * Reads Traefik's settings for a set of proxies. If they cannot be read, routes stay as they are, or closed if none are
 * served yet. Pure.
 * @throws {EngineError} if the user has named what cannot be read.
 */
export function chooseTraefik(swarm: TraefikObjects, request: TraefikRequest & Reader): Chosen {
  const { traefikService, traefikFiles: files = [] } = request;

  let service: Service | undefined;
  try {
    if (traefikService === undefined) service = findTraefik(swarm, request);
    else if (traefikService !== "") service = serviceNamed(swarm, traefikService);

    const before = settingsToStartFrom(request, service);
    const traefik = service && { service, configs: swarm.configs, networks: networksOf(service, swarm) };
    const { settings, notes } = readTraefikSettings({ ...(traefik !== undefined && { traefik }), files, before });
    return {
      settings,
      notes: [sourceNote(settings, service, files), ...notes, ...otherTraefiks(swarm, request, service)],
    };
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error;

    const hasFiles = files.length > 0;
    const reason = reasonOf(error, { service, hasFiles });
    const isNamedByUser = traefikService !== undefined || hasFiles;
    if (isNamedByUser) throw new EngineError("invalid", `cannot read Traefik's settings: ${reason}`);
    return withoutNewSettings(request, reason);
  }
}

interface Chosen extends Pick<ReadSettings, "notes"> {
  readonly settings: TraefikSettings | undefined;
}

/** The settings that were read earlier count, unless the user drops them or they are another Traefik's. */
function settingsToStartFrom(
  { traefikService, before = defaultTraefik }: TraefikRequest & Reader,
  service: Service | undefined,
): TraefikSettings {
  const earlierName = before.service?.name;
  const isDropped = traefikService === "";
  const isOtherService = service !== undefined && earlierName !== undefined && earlierName !== nameOfService(service);
  return isDropped || isOtherService ? defaultTraefik : before;
}

function reasonOf(
  { message }: SettingsError,
  { service, hasFiles }: { readonly service: Service | undefined; readonly hasFiles: boolean },
): string {
  if (service === undefined) return message;

  const reason = `service ${nameOfService(service)}: ${message}`;
  if (hasFiles) return reason;
  return `${reason}; name its files with --traefik-file, or use only labels with --traefik-service ''`;
}

/** The result when Traefik's settings cannot be read. */
function withoutNewSettings({ before, isServing }: Reader, reason: string): Chosen {
  const problem = `Cannot read Traefik's settings: ${reason}.`;

  const keepsRoutes = isServing && before?.unknown === undefined;
  if (keepsRoutes) {
    const result = "Its routes stay as they are, so some may be open that Traefik keeps closed.";
    return { settings: before, notes: [`${problem} ${result}`] };
  }

  const closed = before?.provider === undefined ? { ...defaultTraefik, unknown: reason } : before;
  return { settings: closed, notes: [`${problem} None of its routes is served.`] };
}

/** The Traefik that was read earlier; else, for the first set, the only one, or the only one on port 80 or 443. */
function findTraefik(swarm: TraefikObjects, { cluster, before }: Reader): Service | undefined {
  if (before?.service !== undefined) return swarm.services.find((one) => nameOfService(one) === before.service?.name);
  if (cluster !== "" || before?.provider !== undefined) return undefined;
  const all = unreadTraefiks(swarm, cluster);
  const outer = all.filter((one) => portsOf(one).some(({ publishedPort }) => [80, 443].includes(publishedPort)));
  if (outer.length === 1 || all.length <= 1) return outer[0] ?? all[0];
  throw new SettingsError(
    `${all.map(nameOfService).sort().join(" and ")} run Traefik; name one with --traefik-service`,
  );
}

/** The services that run Traefik, without those that other sets of proxies replace. */
function unreadTraefiks({ services }: TraefikObjects, cluster: string): readonly Service[] {
  const others = services
    .flatMap((one) => proxySetOf(one) ?? [])
    .filter(({ settings }) => settings.cluster !== cluster);
  const taken = new Set(others.map(({ rules }) => rules?.traefik?.service?.name));
  return services.filter((one) => runsTraefik(one) && !taken.has(nameOfService(one)));
}

function otherTraefiks(swarm: TraefikObjects, { cluster }: Reader, chosen: Service | undefined): readonly string[] {
  const names = unreadTraefiks(swarm, cluster).flatMap((one) => (one === chosen ? [] : nameOfService(one)));
  return names.map(
    (name) =>
      `The settings of ${name}, which runs Traefik, were not read. To replace it by proxies of its own, run: ${shell`weft http enable --cluster NAME --http PORT --https PORT --traefik-service ${name}`}`,
  );
}

function sourceNote(settings: TraefikSettings, service: Service | undefined, files: readonly SettingsFile[]): string {
  const sources = [
    ...(service === undefined ? [] : [`service ${nameOfService(service)}`]),
    ...files.map(({ name }) => name),
  ];
  const read = sources.length === 0 ? "" : `Read Traefik's settings from ${sources.join(", ")}.`;
  if (settings.provider !== undefined) return read || "Traefik's settings stay as they were read earlier.";
  return `${read} No static settings of Traefik were read, so labels alone decide: routes may be open that its constraints or entry points kept closed. To read them, add --traefik-service or --traefik-file.`.trim();
}

function serviceNamed({ services }: TraefikObjects, name: string): Service {
  const found = services.find((one) => nameOfService(one) === name || one.id === name);
  if (found !== undefined) return found;
  throw new EngineError("not-found", `cannot read Traefik's settings: there is no service ${JSON.stringify(name)}`);
}

function networksOf({ spec }: Service, { networkOf }: TraefikObjects) {
  return [...(spec?.task?.networks ?? []), ...(spec?.networks ?? [])].flatMap(({ target }) => networkOf(target) ?? []);
}

function savedConfigs(configs: readonly Config[], cluster: string): readonly Config[] {
  return configs.filter(({ spec }) => spec?.annotations?.labels[savedRulesLabel] === proxyServiceName(cluster));
}

/** Saves Traefik's settings before a set's service is removed. Traefik may be gone when the set is enabled again. */
export async function saveRules(control: ServiceRecords & ServiceChanges, service: Service): Promise<void> {
  const { settings, rules } = proxySetOf(service) ?? {};
  if (settings === undefined || rules === undefined || !isFromTraefik(rules.traefik)) return;
  await removeSavedRules(control, settings.cluster);
  const name = proxyServiceName(settings.cluster);
  const annotations = { name: `${name}-traefik`, labels: { [savedRulesLabel]: name } };
  await control.createConfig(create(ConfigSpecSchema, { annotations, data: Buffer.from(encodeRules(rules)) }));
}

export function savedRules(configs: readonly Config[], cluster: string): LabelRules | undefined {
  const [{ spec } = { spec: undefined }] = savedConfigs(configs, cluster);
  return spec && decodeRules(new TextDecoder().decode(spec.data));
}

export async function removeSavedRules(control: ServiceRecords & ServiceChanges, cluster: string): Promise<void> {
  for (const { id } of savedConfigs(await control.configs(), cluster)) await control.removeConfig(id);
}

/** Whether the settings say more than the labels do. */
export function isFromTraefik(settings: TraefikSettings | undefined): boolean {
  return settings !== undefined && (settings.provider ?? settings.unknown ?? settings.tlsDemands) !== undefined;
}
