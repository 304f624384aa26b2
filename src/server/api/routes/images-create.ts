import { BuildError, hostPlatform, type Progress, parsePlatform, parseRegistryAuth } from "../../../core/engine/mod.ts";
import { drained } from "../../../lib/api/backpressure.ts";
import type { Call, Reply } from "../../../lib/api/call.ts";
import { errorResponse } from "../../../lib/api/errors.ts";
import { hasDockersRules } from "../../../lib/api/version.ts";
import { AsyncQueue } from "../../../lib/base/async.ts";
import { invalid, messageOf } from "../../../lib/base/errors.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import type { ApiModules, Route } from "../modules.ts";
import { parsePlatformQuery } from "../parse/platform.ts";

export const imageCreateRoutes: readonly Route[] = [
  { method: "POST", path: "/images/create", handle: create },
  { method: "POST", path: "/images/load", handle: load },
];

/** Handles `docker pull` and `docker import`. As in Docker, a pull ends when the client disconnects. */
function create(call: Call, modules: ApiModules): Promise<Reply> {
  const { query } = call;
  const name = query.text("fromImage");
  if (name !== "") {
    const tag = query.text("tag");
    const reference = tag === "" ? name : tag.includes(":") ? `${name}@${tag}` : `${name}:${tag}`;
    const auth = parseRegistryAuth(call.headers["x-registry-auth"]);
    const platform = query.text("platform");
    return withTransferProgress(call, (progress) =>
      modules.images.pull(
        reference,
        // compat: without a tag, all tags are pulled. The CLI itself adds `latest`.
        { progress, allTags: true, ...(auth === undefined ? {} : { auth }), ...(platform === "" ? {} : { platform }) },
        call.gone,
      ),
    );
  }
  const source = query.text("fromSrc");
  if (source === "") throw invalid("either fromImage or fromSrc must be given");
  const [repository, tag] = [query.text("repo"), query.text("tag")];
  const platform = parsePlatformQuery(query.text("platform"));
  if (hasDockersRules(call.version) && parsePlatform(platform ?? "linux", hostPlatform(process.arch)).os !== "linux") {
    // compat: dockerd's words
    throw invalid("operating system is not supported");
  }
  return withTransferProgress(call, async (progress) => {
    // compat: an address without a scheme means http.
    const url = /^[a-z]+:\/\//i.test(source) ? source : `http://${source}`;
    const archive = source === "-" ? call.body : (await modules.images.openAddress(url, call.gone)).body;
    if (source !== "-") progress({ status: `Downloading from ${shownUrl(source)}` });
    const id = await modules.images.import(
      archive,
      {
        ...(repository === "" ? {} : { reference: tag === "" ? repository : `${repository}:${tag}` }),
        // compat: by default the message names the source of the file.
        message: query.text("message") || (source === "-" ? "" : `Imported from ${shownUrl(source)}`),
        changes: query.all("changes"),
        ...(platform === undefined ? {} : { platform }),
      },
      call.gone,
    );
    progress({ status: id });
  });
}

function load(call: Call, modules: ApiModules): Promise<Reply> {
  const isQuiet = call.query.flag("quiet");
  const platforms = call.query.all("platform");
  if (platforms.length > 1) throw invalid("images have one platform with Weft: load one platform at a time");
  const platform = parsePlatformQuery(platforms[0] ?? "");
  return withTransferProgress(call, (progress) =>
    modules.images.load(
      call.body,
      (step) => (isQuiet && step.stream === undefined ? undefined : progress(step)),
      call.gone,
      { platform },
    ),
  );
}

type Work = (progress: (step: Progress) => unknown) => Promise<void>;

/** The progress of a pull, push, load or import. Since API 1.57 its failure has the HTTP status as its code. */
export function withTransferProgress({ version }: Call, work: Work): Promise<Reply> {
  return withProgress(work, (error) => (version >= 57 ? errorResponse(error).status : undefined));
}

/** The CLI ends a failed build with this code, so it is never an HTTP status. */
function exitCodeOf(error: Error): number | undefined {
  return error instanceof BuildError ? error.exitCode : undefined;
}

/**
 * Sends one line of JSON per step. A failure before the first line is an ordinary error response. A later one is sent
 * as the last line, which the CLI turns into its exit status.
 *
 * `progress` returns a promise when the client reads too slowly. Work with much output should wait for it.
 */
export async function withProgress(work: Work, codeOf = exitCodeOf): Promise<Reply> {
  const steps = new AsyncQueue<{ step: Progress | Error }>();
  /** For each layer, only the latest amount waits for the client. */
  const amounts = new Map<string | undefined, { step: Progress | Error }>();
  const { promise: first, resolve: begun } = Promise.withResolvers<void>();
  const done = work((step) => {
    const waiting = amounts.get(step.id);
    if (waiting !== undefined && step.currentBytes !== undefined) {
      waiting.step = step;
      return undefined;
    }
    const next = { step };
    if (step.currentBytes === undefined) amounts.delete(step.id);
    else amounts.set(step.id, next);
    steps.push(next);
    begun();
    return steps.relief;
  });
  await Promise.race([first, done]);
  const finished = done
    .catch((error: unknown) => steps.push({ step: error instanceof Error ? error : new Error(messageOf(error)) }))
    .finally(() => steps.close());
  return {
    kind: "stream",
    contentType: "application/json",
    run: async (out) => {
      for await (const next of steps) {
        const { step } = next;
        if (!(step instanceof Error) && amounts.get(step.id) === next) amounts.delete(step.id);
        const text = JSON.stringify(step instanceof Error ? failureLine(step, codeOf(step)) : line(step));
        if (!out.write(`${text}\r\n`)) await drained(out);
      }
      await finished;
    },
  };
}

function line(step: Progress): Readonly<Record<string, unknown>> {
  if (step.stream !== undefined) return { stream: step.stream };
  const detail =
    step.currentBytes === undefined && step.totalBytes === undefined
      ? {}
      : { current: step.currentBytes ?? 0, total: step.totalBytes ?? 0 };
  return {
    ...(step.status === undefined ? {} : { status: step.status }),
    ...(step.id === undefined ? {} : { progressDetail: detail, id: step.id }),
    ...(step.aux === undefined ? {} : { aux: step.aux }),
  };
}

function failureLine({ message }: Error, code: number | undefined): Readonly<Record<string, unknown>> {
  return { errorDetail: { ...(code === undefined ? {} : { code }), message }, error: message };
}
