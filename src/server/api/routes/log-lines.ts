// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { detailsText, type LogLine, type LogOptions } from "../../../core/engine/mod.ts";
import { deliver } from "../../../lib/api/backpressure.ts";
import type { Call, Reply } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { encodeFrame } from "../../../lib/wire/http/mod.ts";

/** The parameters that requests for the lines of containers, services and tasks have in common. */
export function logOptionsOf({ query }: Call): Omit<LogOptions, "until"> {
  const [stdout, stderr] = [query.flag("stdout"), query.flag("stderr")];
  if (!stdout && !stderr) throw invalid("Bad parameters: you must choose at least one stream");
  const tail = query.text("tail");
  return {
    stdout,
    stderr,
    follow: query.flag("follow"),
    // As in Docker, anything except a number means all.
    tail: /^\d{1,15}$/.test(tail) ? Number(tail) : undefined,
    since: query.nanoTime("since"),
  };
}

/** Answers with the lines, in frames that name their stream unless they come from a terminal. */
export function logReply(
  { query, headers, version, gone }: Call,
  batches: AsyncIterable<readonly LogLine[]>,
  tty: boolean,
): Reply {
  const [timestamps, details] = [query.flag("timestamps"), query.flag("details")];
  // compat: each line has its own frame, because SDKs pass frames on as lines.
  const encode = (line: LogLine) => {
    // compat: details come before the line. If there are none, only the space remains.
    const before = (timestamps ? `${line.time} ` : "") + (details ? `${detailsText(line.attributes)} ` : "");
    const data = before === "" ? line.data : Buffer.concat([Buffer.from(before), line.data]);
    return tty ? data : encodeFrame(line.stream === "stderr" ? 2 : 1, data);
  };
  // compat: dockerd sends a chunk for each line, and some clients rely on that. Docker's own do not see chunks.
  const joinsLines = /^(Docker-Client|compose)\//.test(headers["user-agent"] ?? "");
  return {
    kind: "stream",
    contentType:
      tty || version < 42 ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream",
    run: async (out) => {
      try {
        for await (const lines of batches) {
          const frames = lines.map(encode);
          for (const chunk of joinsLines ? [Buffer.concat(frames)] : frames) if (!(await deliver(out, chunk))) return;
        }
      } catch (error) {
        if (!gone.aborted) throw error;
      }
    },
  };
}
