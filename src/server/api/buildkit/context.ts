import { posix } from "node:path";
import {
  type BuildContext,
  type BuildListener,
  during,
  ignorePatternsIn,
  internalTask,
  type NamedContext,
  type OpenContext,
  type ReceiverOfBuild as Receiver,
} from "../../../core/engine/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { withShownUrls } from "../../../lib/base/shown-url.ts";
import type { ClientSession } from "./client-session.ts";
import type { FrontendOptions } from "./options.ts";

/** The prefix of options that give a name in the Dockerfile another meaning. */
const namedContext = "context:";

/** The beginning of the address that stands for the client's standard input. */
const uploads = "http://buildkit-session/";

/** Determines where the files of a build are: with the client, or at an address that it names. */
export function contextOf(
  options: FrontendOptions,
  { session, report }: { readonly session: ClientSession; readonly report: BuildListener },
  signal: AbortSignal,
): BuildContext {
  const { context = "", contextsubdir = "" } = options;
  if (context.startsWith(uploads)) return { archive: session.upload(context.slice(uploads.length - 1), signal) };
  if (context !== "") return { address: contextsubdir === "" ? context : `${context}:${contextsubdir}` };
  const dockerfile = posix.join(".", options["filename"] ?? "Dockerfile");
  const isRecipeOnly = options["requestid"] !== undefined;
  return { write: (receiver, until) => fetchFiles(session, { dockerfile, receiver, report, isRecipeOnly }, until) };
}

/**
 * The build contexts of `--build-context`, by the names in the Dockerfile that they replace.
 *
 * @param results the images of other builds, by the names that clients give them.
 * @throws {EngineError} `unsupported` for a kind that only BuildKit knows.
 */
export function namedContextsOf(
  options: FrontendOptions,
  session: ClientSession,
  results: ReadonlyMap<string, string> = new Map(),
): ReadonlyMap<string, NamedContext> {
  const given = Object.entries(options).filter(([name]) => name.startsWith(namedContext));
  return new Map(
    given.map(([option, value]): readonly [string, NamedContext] => {
      // There can be a context for one platform only: `name::linux/arm64`.
      const [name = "", platform] = option.slice(namedContext.length).split("::");
      const [, kind = "", rest = ""] = /^([\w-]+):(.*)$/s.exec(value) ?? [];
      if (platform === undefined) {
        const result = kind === "input" ? results.get(rest) : undefined;
        if (result !== undefined) return [name, { image: result }];
        if (kind === "docker-image") return [name, { image: rest.replace(/^\/\//, "") }];
        if (kind === "local")
          return [name, { write: (receiver, until) => fetchNamed(session, { name: rest, receiver }, until) }];
        if (/^(?:https?|git|ssh)$/.test(kind) || value.startsWith("git@")) return [name, { address: value }];
      }
      throw new EngineError(
        "unsupported",
        `not supported by this version of weftd: --build-context ${name}=${withShownUrls(value)}`,
      );
    }),
  );
}

/**
 * Fetches the Dockerfile, and then the context without ignored files. The patterns may also be in a file beside the
 * Dockerfile.
 */
async function fetchFiles(
  session: ClientSession,
  wanted: {
    readonly dockerfile: string;
    readonly receiver: Receiver;
    readonly report: BuildListener;
    readonly isRecipeOnly: boolean;
  },
  signal: AbortSignal,
): Promise<OpenContext> {
  const { dockerfile, receiver, report, isRecipeOnly } = wanted;
  const names = [dockerfile, `${dockerfile}.dockerignore`, ...(dockerfile === "Dockerfile" ? ["dockerfile"] : [])];
  const get = async (name: string, followed: readonly string[]) => {
    const stream = await session.files({ name, followed });
    return (await receiver.receive({ form: "packets", key: undefined, stream }, signal)).files;
  };
  const task = internalTask(`[internal] load build definition from ${posix.basename(dockerfile)}`);
  // Both are requested at once, because each answer takes the client a while.
  const [recipe, ignored] = await during(task, report, () =>
    Promise.all([get("dockerfile", names), get("context", [".dockerignore"])]),
  );
  // Requests about the Dockerfile need no other files.
  if (isRecipeOnly) return { files: recipe, recipe };
  const excluded = ignorePatternsIn(recipe, `${dockerfile}.dockerignore`) ?? ignorePatternsIn(ignored, ".dockerignore");
  const files = await during(internalTask("[internal] load build context"), report, () =>
    fetchNamed(session, { name: "context", receiver, excluded: excluded ?? [] }, signal),
  );
  return { ...files, recipe };
}

/** @param excluded patterns of files to leave out; undefined: those of the directory's own `.dockerignore`. */
async function fetchNamed(
  session: ClientSession,
  wanted: { readonly name: string; readonly receiver: Receiver; readonly excluded?: readonly string[] },
  signal: AbortSignal,
): Promise<OpenContext> {
  const { name, receiver } = wanted;
  const patterns = async () => {
    const stream = await session.files({ name, followed: [".dockerignore"] });
    const { files } = await receiver.receive({ form: "packets", key: undefined, stream }, signal);
    return ignorePatternsIn(files, ".dockerignore");
  };
  const excluded = wanted.excluded ?? (await patterns()) ?? [];
  const key = session.sharedKey ? ["packets", session.sharedKey, name] : undefined;
  const stream = await session.files({ name, excluded });
  return { ...(await receiver.receive({ form: "packets", key, stream }, signal)), isFiltered: true };
}
