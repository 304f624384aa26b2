// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { type ContainerRecord, healthName, type ImageToRun, type MountPoint } from "../../../core/engine/mod.ts";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import { Filters } from "../filters.ts";
import { ShapedList } from "../json-response.ts";
import type { ApiModules, Route } from "../modules.ts";
import { containerSummary, isRestarting, type SummaryPort, statusName, summaryPorts } from "../shapes/container.ts";
import { endpointSettings, type NetworkFacts } from "../shapes/endpoint.ts";
import { namesByLinks } from "./link-names.ts";
import { networkFinder } from "./network-finder.ts";
import { containerSizes } from "./system-df.ts";

export const containerListRoutes: readonly Route[] = [{ method: "GET", path: "/containers/json", handle: list }];

const accepted = [
  "ancestor",
  "before",
  "expose",
  "exited",
  "health",
  "id",
  "isolation",
  "is-task",
  "label",
  "label!",
  "name",
  "network",
  "publish",
  "since",
  "status",
  "volume",
];
const statuses = ["created", "running", "paused", "restarting", "removing", "exited", "dead"];

async function list(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), call.version < 56 ? accepted : [...accepted, "annotation"]);
  checkFilters(filters);
  const limit = call.query.integer("limit") ?? 0;
  const findNetwork = await networkFinder(modules);
  const imageIds = await descendants(filters, modules);
  // compat: `-n` and filters on the state include stopped containers.
  const wantsAll =
    call.query.flag("all") || limit > 0 || filters.get("status").length > 0 || filters.get("exited").length > 0;
  const newestFirst = [...modules.containers.list()].sort((a, b) => b.createdAt.localeCompare(a.createdAt));
  // These are read with the records, because an entry may be sent much later.
  const sandboxIds = newestFirst.flatMap(({ sandboxId }) => sandboxId ?? []);
  const sandboxes = new Map(sandboxIds.map((id) => [id, modules.networks.sandbox(id)]));
  const sandboxOf = ({ sandboxId }: ContainerRecord) => sandboxes.get(sandboxId ?? "");
  const portsOf = (record: ContainerRecord) => summaryPorts(record, sandboxOf(record));
  const networkFacts = (record: ContainerRecord) => ({
    sandbox: sandboxOf(record),
    findNetwork,
    version: call.version,
  });
  const isOn = (record: ContainerRecord, term: string) =>
    isOnNetwork(record, { term, isIdPrefix: term !== "" && !modules.networks.isName(term) }, networkFacts(record));
  const matches = newestFirst.filter(
    (record) =>
      (wantsAll || record.state.kind === "running" || isRestarting(record.state)) &&
      isWanted(record, filters, modules, imageIds) &&
      filters.any("network", (term) => isOn(record, term)) &&
      hasWantedPort(filters, () => portsOf(record)),
  );
  const nowMs = modules.clock.wall().getTime();
  const linkNames = namesByLinks(newestFirst);
  const shown = limit > 0 ? matches.slice(0, limit) : matches;
  const currentIds = await idsOf(new Set(shown.map((record) => record.spec.image)), modules);
  const measure = async (record: ContainerRecord) => [record, await containerSizes(record, modules)] as const;
  const sizes = new Map(call.query.flag("size") ? await Promise.all(shown.map(measure)) : []);
  return json(
    new ShapedList(shown, (record) => ({
      ...containerSummary(record, {
        ...networkFacts(record),
        dataRoot: modules.settings().dataRoot,
        nowMs,
        linkNames: linkNames.get(record.name) ?? [],
      }),
      // compat: the image is shown by its name only if the name still belongs to it.
      ...(currentIds.get(record.spec.image) === record.imageId ? {} : { Image: record.imageId }),
      ...sizes.get(record),
    })),
  );
}

function isWanted(
  record: ContainerRecord,
  filters: Filters,
  modules: ApiModules,
  imageIds: ReadonlySet<string> | undefined,
): boolean {
  const { state, spec } = record;
  const created = Date.parse(record.createdAt);
  const boundary = (name: string, test: (other: number) => boolean) =>
    filters.any(name, (term) => test(Date.parse(modules.containers.find(term).createdAt)));
  return (
    filters.match("id", record.id) &&
    (filters.match("name", record.name) || filters.match("name", `/${record.name}`)) &&
    filters.labels(spec.labels) &&
    filters.labels(spec.host.annotations, "annotation") &&
    filters.exact("status", statusName(state)) &&
    filters.any("exited", (code) => state.kind === "exited" && String(state.exitCode) === code) &&
    filters.any("ancestor", () => imageIds?.has(record.imageId) ?? false) &&
    filters.any("volume", (term) => record.mounts.some((mount) => isMountOf(mount, term))) &&
    filters.exact("health", healthName(record)) &&
    isTask(record, filters.truth("is-task")) &&
    boundary("before", (other) => created < other) &&
    boundary("since", (other) => created > other)
  );
}

/**
 * compat: a mount is found by its place in the container, and a volume also by its name, any other mount by its source.
 */
function isMountOf(mount: MountPoint, term: string): boolean {
  return mount.destination === term || (mount.name === "" ? mount.source : mount.name) === term;
}

function isTask(record: ContainerRecord, wanted: boolean | undefined): boolean {
  return wanted === undefined || wanted === (record.spec.task !== undefined);
}

interface NetworkTerm {
  readonly term: string;
  /** False for the name of a network. */
  readonly isIdPrefix: boolean;
}

/** compat: checks the networks that `ps` shows, by name or the beginning of the id. */
function isOnNetwork(record: ContainerRecord, { term, isIdPrefix }: NetworkTerm, facts: NetworkFacts): boolean {
  return Object.keys(endpointSettings(record, facts)).some((name) => {
    // The name of a removed network can find another one, whose id begins with it.
    const found = facts.findNetwork(name);
    return name === term || (isIdPrefix && found?.spec.name === name && found.id.startsWith(term));
  });
}

/**
 * compat: checks the ports that `ps` shows, which only running containers have. `publish` is about the host's port. If
 * both filters are given, one match is enough.
 */
function hasWantedPort(filters: Filters, ports: () => readonly SummaryPort[]): boolean {
  const [published, exposed] = [filters.get("publish"), filters.get("expose")];
  if (published.length === 0 && exposed.length === 0) return true;
  return ports().some(
    (port) =>
      published.some((wanted) => portMatches(wanted, port.PublicPort ?? 0, port.Type)) ||
      exposed.some((wanted) => portMatches(wanted, port.PrivatePort, port.Type)),
  );
}

/** @throws {EngineError} `invalid` in Docker's words for a value that no container can have. */
function checkFilters(filters: Filters): void {
  const among = (name: string, what: string, known: readonly string[]) => {
    for (const value of filters.get(name)) {
      if (known.includes(value)) continue;
      throw invalid(
        `invalid filter '${name}=${value}': invalid value for ${what} (${value}): must be one of ${known.join(", ")}`,
      );
    }
  };
  among("status", "state", statuses);
  among("health", "health", ["none", "starting", "healthy", "unhealthy"]);
  for (const code of filters.get("exited")) {
    if (/^[+-]?\d+$/.test(code)) continue;
    throw invalid(`invalid filter 'exited=${code}': strconv.Atoi: parsing ${JSON.stringify(code)}: invalid syntax`);
  }
  filters.truth("is-task");
  for (const name of ["publish", "expose"]) {
    for (const value of filters.get(name)) {
      const [range = "", protocol = "tcp"] = value.split("/");
      const wrong = range.split("-").find((port) => !/^\d{1,5}$/.test(port) || Number(port) > 65535);
      if (wrong !== undefined) {
        throw invalid(
          `error while looking up for ${name} ${value}: strconv.ParseUint: parsing ${JSON.stringify(wrong)}: invalid syntax`,
        );
      }
      if (!["tcp", "udp", "sctp"].includes(protocol.toLowerCase())) {
        throw invalid(`error while looking up for ${name} ${value}: invalid proto: ${protocol}`);
      }
    }
  }
}

function portMatches(wanted: string, port: number, protocol: string): boolean {
  const [range = "", wantedProtocol = "tcp"] = wanted.split("/");
  const [first, last] = range.split("-").map(Number);
  return protocol === wantedProtocol && first !== undefined && port >= first && port <= (last ?? first);
}

/** The ids of the images that these names have now. Unknown names are left out. */
async function idsOf(names: ReadonlySet<string>, modules: ApiModules): Promise<ReadonlyMap<string, string>> {
  const found = await Promise.all([...names].map(async (name) => [name, await findImage(name, modules)] as const));
  return new Map(found.flatMap(([name, image]) => (image === undefined ? [] : [[name, image.id] as const])));
}

/** Finds one image without listing all. */
async function findImage(term: string, modules: ApiModules): Promise<ImageToRun | undefined> {
  try {
    return await modules.images.toRun(term);
  } catch (error) {
    if (error instanceof EngineError) return undefined;
    throw error;
  }
}

/** The containers' images that the `ancestor` filter names, or that were made from those. Unknown names match nothing. */
async function descendants(filters: Filters, modules: ApiModules): Promise<ReadonlySet<string> | undefined> {
  const terms = filters.get("ancestor");
  if (terms.length === 0) return undefined;
  const found = await Promise.all(terms.map((term) => findImage(term, modules)));
  const named = new Set(found.map((image) => image?.id));
  const used = [...new Set(modules.containers.list().map(({ imageId }) => imageId))];
  const lines = await Promise.all(used.map(async (id) => [id, ...(await modules.images.ancestorsOf(id))]));
  return new Set(used.filter((_, at) => lines[at]?.some((id) => named.has(id))));
}
