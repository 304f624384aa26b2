import type { EngineEvent } from "../../../core/engine/mod.ts";
import { deliver } from "../../../lib/api/backpressure.ts";
import type { Call, Reply } from "../../../lib/api/call.ts";
import type { ApiVersion } from "../../../lib/api/version.ts";
import { AsyncQueue } from "../../../lib/base/async.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import { Filters } from "../filters.ts";
import type { ApiModules, Route } from "../modules.ts";

export const eventRoutes: readonly Route[] = [{ method: "GET", path: "/events", handle: events }];

const byObject = ["config", "container", "daemon", "network", "node", "plugin", "secret", "service", "volume"];
const accepted = [...byObject, "event", "image", "label", "label!", "scope", "type"];
/** If more events than this wait for a client, its stream ends, so that it knows that it misses some. */
const maximumWaiting = 10_000;
/** Few, because hundreds of clients may catch up in the same turn. */
const eventsPerTurn = 32;

function events(call: Call, modules: ApiModules): Reply {
  const filters = Filters.parse(call.query.text("filters"), accepted);
  const [since, until] = [call.query.timeMs("since"), call.query.timeMs("until")];
  const nowMs = modules.clock.wall().getTime();
  const queue = new AsyncQueue<EngineEvent>();
  // There is no `await` between subscribing and reading the past events, so that none is lost or repeated.
  const listener = modules.events.listen((event) => {
    if (queue.length < maximumWaiting) queue.push(event);
    else queue.close();
  });
  // compat: with an end and no start, all past events are sent.
  const past = since === undefined && until === undefined ? [] : modules.events.since(since ?? 0);
  const live = until === undefined || until > nowMs;
  const ends = AbortSignal.any([
    call.gone,
    ...(until === undefined || !live ? [] : [modules.clock.timeout(until - nowMs)]),
  ]);
  const close = () => queue.close();
  const pacer = new Pacer(eventsPerTurn);
  const contentType =
    acceptedType(call.headers.accept) ?? (call.version < 52 ? "application/json" : "application/jsonl");
  // RFC 7464 puts a record separator before each value.
  const separator = contentType === "application/json-seq" ? "\x1e" : "";
  return {
    kind: "stream",
    contentType,
    run: async (out) => {
      // Resolves to whether the client is still there.
      const write = async (event: EngineEvent) => {
        await pacer.spent();
        if (!isWanted(event, filters)) return !out.destroyed;
        return await deliver(out, `${separator}${eventJson(event, call.version)}\n`);
      };
      try {
        if (ends.aborted) return;
        ends.addEventListener("abort", close, { once: true });
        for (const event of past) {
          const isInTime = until === undefined || event.timeMs <= until;
          if (isInTime && !(await write(event))) return;
        }
        if (!live) return;
        for await (const event of queue) if (!(await write(event))) return;
      } finally {
        listener[Symbol.dispose]();
        ends.removeEventListener("abort", close);
      }
    },
  };
}

const streamTypes = ["application/jsonl", "application/x-ndjson", "application/json-seq"];

/** The type of JSON stream that an `Accept` header prefers. Wildcards do not count. */
function acceptedType(accept = ""): string | undefined {
  const offers = accept.split(",").map((item) => ({
    type: item.replace(/;.*/, "").trim().toLowerCase(),
    quality: Number(/;\s*q=([\d.]+)/.exec(item)?.[1] ?? 1),
  }));
  const known = offers.filter(({ type, quality }) => streamTypes.includes(type) && quality > 0);
  return known.sort((one, other) => other.quality - one.quality)[0]?.type;
}

export function isWanted(event: EngineEvent, filters: Filters): boolean {
  const name = event.attributes["name"] ?? "";
  const isNamed = (wanted: string) => event.id.startsWith(wanted) || name.startsWith(wanted);
  // compat: the filter matches events of the image and of its containers. The tag is optional.
  const image = event.type === "image" ? name : (event.attributes["image"] ?? "");
  const isOfImage = (wanted: string) => [event.id, image, withoutTag(event.id), withoutTag(image)].includes(wanted);
  // compat: Docker has no events of tasks, so they are only sent on request.
  if (event.type === "task" && !filters.get("type").includes("task")) return false;
  return (
    filters.exact("type", event.type) &&
    filters.exact("scope", event.scope) &&
    // compat: `exec_start` also matches actions that include the command, such as `exec_start: sh`.
    filters.any("event", (wanted) => event.action === wanted || event.action.startsWith(`${wanted}:`)) &&
    filters.labels(event.attributes) &&
    filters.any("image", isOfImage) &&
    byObject.every((kind) => filters.get(kind).length === 0 || (kind === event.type && filters.any(kind, isNamed)))
  );
}

function withoutTag(name: string): string {
  return name.replace(/:[^:/]*$/, "");
}

/**
 * The event as JSON. Before 1.52 it also has the fields `status`, `id` and `from`, which old CLIs read for containers
 * and images.
 */
function eventJson(event: EngineEvent, version: ApiVersion): string {
  const isOld = version < 52 && (event.type === "container" || event.type === "image");
  const text = JSON.stringify({
    ...(isOld ? { status: event.action, id: event.id } : {}),
    ...(isOld && event.type === "container" ? { from: event.attributes["image"] ?? "" } : {}),
    Type: event.type,
    Action: event.action,
    Actor: { ID: event.id, Attributes: attributesOf(event, version) },
    scope: event.scope,
    time: Math.floor(event.timeMs / 1000),
  });
  // A JavaScript number cannot hold nanoseconds since 1970 exactly.
  const nanoseconds = BigInt(Math.round(event.timeMs * 1000)) * 1000n;
  return `${text.slice(0, -1)},"timeNano":${nanoseconds}}`;
}

function attributesOf({ action, attributes }: EngineEvent, version: ApiVersion): EngineEvent["attributes"] {
  const { restarting, ...before57 } = attributes;
  return version < 57 && action === "die" && restarting === "true" ? before57 : attributes;
}
