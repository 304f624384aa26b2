import { toBinary } from "@bufbuild/protobuf";
import * as z from "zod";
import {
  type BuildClient,
  type BuildContext,
  type BuildEvent,
  type BuildRequest,
  checkUlimits,
  parseRegistryAuth,
  type RegistryAuth,
  withDefaultUlimits,
} from "../../../core/engine/mod.ts";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { withFieldNames } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { parseJson } from "../../../lib/base/json.ts";
import { StatusResponseSchema } from "../../../lib/wire/gen/buildkit_control_pb.ts";
import { cacheId, cacheType, pruneCache } from "../build-cache.ts";
import { inClassicText } from "../build-text.ts";
import { contextOf, outputsOf, TaskProgress } from "../buildkit/mod.ts";
import { Filters } from "../filters.ts";
import type { ApiModules, Route } from "../modules.ts";
import { parsePlatformQuery } from "../parse/platform.ts";
import { ulimitList } from "../parse/resources.ts";
import { pruneBoundary } from "../parse/until.ts";
import { withProgress } from "./images-create.ts";

/** The endpoints for `docker build` with the classic builder, which compose uses as well. */
export const buildRoutes: readonly Route[] = [
  { method: "POST", path: "/build", handle: build },
  { method: "POST", path: "/build/prune", handle: prune },
  // Nothing is done here: the client also disconnects, which ends its build.
  { method: "POST", path: "/build/cancel", handle: () => empty(200) },
];

const textMap = z.record(z.string(), z.string().nullable()).nullable();
const outputList = z
  .array(z.object({ Type: z.string(), Attrs: z.record(z.string(), z.string()).nullish() }))
  .nullable();
const textList = z.array(z.string()).nullable();

/** As in Docker, a build ends when the client disconnects. */
async function build(call: Call, modules: ApiModules): Promise<Reply> {
  const { query } = call;
  refuseOthers(call);
  if (query.text("version") === "2") return await buildAsBuildKit(call, modules);
  const request = requestOf(call, modules);
  const context = sentContext(call);
  const isQuiet = query.flag("q");
  return await withProgress(async (progress) => {
    const reported = (step: Parameters<typeof progress>[0]) => (isQuiet ? undefined : progress(step));
    const id = await modules.builds.build(request, context, inClassicText(reported), call.gone);
    if (isQuiet) progress({ stream: `${id}\n` });
  });
}

/**
 * A build by BuildKit without the plugin buildx. The progress is sent in BuildKit's own form. docker 20.10 serves the
 * files from its session. Libraries send them as the body, and may have no session.
 */
async function buildAsBuildKit(call: Call, modules: ApiModules): Promise<Reply> {
  const { query, gone } = call;
  const remote = query.text("remote");
  if (remote === "upload-request") {
    throw invalid("this build cannot read an archive from standard input: use DOCKER_BUILDKIT=0");
  }
  const hasSession = query.text("session") !== "";
  const session = hasSession ? await modules.buildClients.find(query.text("session"), gone) : undefined;
  if (session === undefined && remote === "client-session") throw invalid("a context from the client needs a session");
  const outputs = (parameter(call, "outputs", outputList) ?? []).map(({ Type, Attrs }) => ({
    type: Type,
    attributes: Attrs ?? {},
  }));
  const plain = requestOf(call, modules);
  const request: BuildRequest = {
    ...plain,
    credentials: async (registry, signal) =>
      (await plain.credentials(registry, signal)) ?? (await session?.credentials(registry, signal)),
    client: session ?? withoutSession,
    outputs: outputsOf(outputs, session),
  };
  return await withProgress(async (reported) => {
    const progress = new TaskProgress(modules.clock, query.text("session"));
    const drawn = (async () => {
      for await (const update of progress.updates) {
        const trace = Buffer.from(toBinary(StatusResponseSchema, update)).toString("base64");
        await reported({ id: "moby.buildkit.trace", aux: trace });
      }
    })();
    try {
      const report = (event: BuildEvent) => progress.report(event);
      const files =
        remote === "client-session" && session !== undefined
          ? contextOf({ filename: request.dockerfile }, { session, report }, gone)
          : sentContext(call);
      const id = await modules.builds.build(request, files, report, gone);
      if (id !== undefined) reported({ id: "moby.image.id", aux: { ID: id } });
    } finally {
      progress.finish();
      await drawn;
    }
  });
}

function sentContext({ query, body }: Call): BuildContext {
  const remote = query.text("remote");
  return remote === "" ? { archive: body } : { address: remote };
}

/** A client of BuildKit that has no secrets and no SSH agents to give. */
const withoutSession: BuildClient = {
  secret: async () => undefined,
  hasAgent: async () => false,
  connectAgent: async () => {},
};

/** Refuses options of other builders and other systems. */
function refuseOthers({ query }: Call): void {
  const version = query.text("version");
  // compat: dockerd's words, here and below
  if (!["", "1", "2"].includes(version)) throw invalid(`invalid version ${JSON.stringify(version)}`);
  if (version !== "2" && query.text("remote") === "client-session") {
    throw invalid(
      "experimental session with v1 builder is no longer supported, use builder version v2 (BuildKit) instead",
    );
  }
  if (query.has("securityopt")) {
    throw invalid("The daemon on this platform does not support setting security options on build");
  }
  const isolation = query.text("isolation");
  if (!["", "default"].includes(isolation.toLowerCase())) {
    throw invalid(`unsupported isolation: ${JSON.stringify(isolation)}`);
  }
}

function requestOf(call: Call, modules: ApiModules): BuildRequest {
  const { query } = call;
  const number = (name: string) => query.integer(name) ?? 0;
  const ulimits = withDefaultUlimits(
    parameter(call, "ulimits", ulimitList) ?? [],
    modules.settings().containers.ulimits,
  );
  checkUlimits(ulimits);
  const credentials = credentialsIn(call.headers["x-registry-config"]);
  return {
    dockerfile: query.text("dockerfile") || "Dockerfile",
    tags: query.all("t").filter((tag) => tag !== ""),
    arguments: parameter(call, "buildargs", textMap) ?? {},
    labels: withoutNulls(parameter(call, "labels", textMap) ?? {}),
    target: query.text("target"),
    cacheFrom: parameter(call, "cachefrom", textList) ?? [],
    platform: parsePlatformQuery(query.text("platform")) ?? "",
    // Clients of BuildKit send nothing for the default, and both share one cache.
    networkMode: query.text("networkmode").replace(/^default$/, ""),
    // Some clients send all entries in one value.
    extraHosts: query.all("extrahosts").flatMap((hosts) => hosts.split(/[\s,]+/).filter((host) => host !== "")),
    shmBytes: number("shmsize"),
    limits: {
      memoryBytes: number("memory"),
      memorySwapBytes: number("memswap"),
      cpuShares: number("cpushares"),
      cpuPeriodUs: number("cpuperiod"),
      cpuQuotaUs: number("cpuquota"),
      cpusetCpus: query.text("cpusetcpus"),
      cpusetMems: query.text("cpusetmems"),
    },
    ulimits,
    cgroupParent: query.text("cgroupparent"),
    isCacheUsed: !query.flag("nocache"),
    isPulled: query.flag("pull"),
    isSquashed: query.flag("squash"),
    credentials: async (registry) => credentials.get(registry),
  };
}

async function prune({ query, version }: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(query.text("filters"), [
    ...["until", "unused-for", "id", "parent", "type", "description", "inuse", "shared", "private"],
    // compat: `docker system prune` passes these on. The cache has no labels, and dockerd ignores them too.
    ...["label", "label!"],
  ]);
  if (!filters.exact("id", cacheId) || !filters.exact("type", cacheType)) return json(pruned(0));
  const until = filters.get("until").length === 0 ? undefined : pruneBoundary(filters, modules.clock.wall(), version);
  const kept = ["keep-storage", "reserved-space", "max-used-space"].map((name) => query.integer(name) ?? 0);
  return json(pruned(await pruneCache(modules.builds, { until, keptBytes: Math.max(...kept) })));
}

function pruned(bytes: number) {
  return { CachesDeleted: bytes === 0 ? null : [cacheId], SpaceReclaimed: bytes };
}

/** A parameter that contains JSON; undefined if it is missing. */
function parameter<T>({ query }: Call, name: string, form: z.ZodType<T>): T | undefined {
  const text = query.text(name);
  if (text === "") return undefined;
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw invalid(`invalid ${name}: ${String(cause)}`);
  }
  const parsed = form.safeParse(withFieldNames(form, value));
  if (parsed.success) return parsed.data;
  throw invalid(`invalid ${name}: ${parsed.error.issues[0]?.message}`);
}

function withoutNulls(map: Readonly<Record<string, string | null>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(map).map(([key, value]) => [key, value ?? ""]));
}

/**
 * Parses `X-Registry-Config`: credentials by registry, each as in `X-Registry-Auth`. compat: invalid values are
 * ignored.
 */
function credentialsIn(header: string | readonly string[] | undefined): ReadonlyMap<string, RegistryAuth> {
  const found = new Map<string, RegistryAuth>();
  if (typeof header !== "string") return found;
  const all = parseJson(Buffer.from(header, "base64url").toString("utf8"));
  for (const [server, value] of Object.entries((all ?? {}) as object)) {
    const auth = parseRegistryAuth(Buffer.from(JSON.stringify(value)).toString("base64url"));
    // The address is the name of Docker Hub in clients' files.
    const host =
      server === "https://index.docker.io/v1/" ? "docker.io" : server.replace(/^https?:\/\//, "").split("/")[0];
    if (auth !== undefined && host !== undefined) found.set(host, auth);
  }
  return found;
}
