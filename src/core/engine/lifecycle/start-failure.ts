// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../lib/base/errors.ts";
import { rawMessage } from "../containerd/mod.ts";

/** The reason why a process could not be started, with its exit code. */
export class StartFailure extends EngineError {
  readonly exitCode: number;

  constructor(message: string, exitCode: number, options: { readonly cause: unknown }) {
    // 126 and 127 are user errors: the program does not exist or cannot be run.
    super(exitCode === 128 ? "internal" : "invalid", message, options);
    this.name = "StartFailure";
    this.exitCode = exitCode;
  }
}

/**
 * Translates the runtime's error into Docker's words and exit code. The CLI derives its own exit code from the text.
 */
export function startFailure(error: unknown, of: "container" | "exec"): StartFailure {
  if (error instanceof StartFailure) return error;
  const text = asRuncMessage(error instanceof EngineError ? error.message : rawMessage(error), of);
  const prefix = of === "exec" || error instanceof EngineError ? "" : "failed to create task for container: ";
  const hint = /error mounting .*not a directory/s.test(text)
    ? ": Are you trying to mount a directory onto a file (or vice-versa)? Check if the specified host path exists and is the expected type"
    : "";
  return new StartFailure(`${prefix}${text}${hint}`, exitCodeFor(text), { cause: error });
}

/** crun's messages about a command, and runc's words for them. */
const crunMessages = [
  [/executable file `(.*)` not found in \$PATH: .*?(?=: unknown|$)/, 'exec: "$1": executable file not found in $PATH'],
  [/executable file `(.*)` not found: (.*?)(?=: unknown|$)/, 'exec: "$1": stat $1: $2'],
  [
    /the path `(.*)` (?:exists but it is not executable|is not a regular file): .*?(?=: unknown|$)/,
    'exec: "$1": permission denied',
  ],
  [/chdir to `(.*)`: (.*?)(?=: unknown|$)/, 'chdir to cwd ("$1") set in config.json failed: $2'],
] as const;

/**
 * Translates a message into runc's words, because the docker command and scripts look for them, and for the system's
 * errors as Go writes them.
 */
function asRuncMessage(text: string, of: "container" | "exec"): string {
  const lower = text.replace(/No such file or directory|Permission denied|(?:Is|Not) a directory/g, (words) =>
    words.toLowerCase(),
  );
  const [pattern, words] = crunMessages.find(([known]) => known.test(lower)) ?? [];
  if (pattern === undefined) return lower;
  const failed = of === "exec" ? "exec failed" : "crun create failed";
  return lower.replace(pattern, `${failed}: unable to start container process: ${words}`);
}

function exitCodeFor(text: string): number {
  const lower = text.toLowerCase();
  const has = (...needles: readonly string[]) => needles.some((needle) => lower.includes(needle));
  if (has("executable file not found", "no such file or directory", "system cannot find the file specified"))
    return 127;
  if (has("permission denied", "not a directory", "is a directory")) return 126;
  return 128;
}
