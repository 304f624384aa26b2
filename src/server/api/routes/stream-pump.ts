import { type Readable, Transform, type Writable } from "node:stream";
import type { Attached } from "../../../core/engine/mod.ts";
import { drained } from "../../../lib/api/backpressure.ts";
import { countSpentBytes } from "../../../lib/base/spent-buffers.ts";
import { encodeFrameHeader, type Hijacked } from "../../../lib/wire/http/mod.ts";
import { KeyWatch } from "../parse/detach-keys.ts";

/**
 * Connects a hijacked connection with a process's streams until the output ends or the client is gone.
 *
 * When the client closes its side, this ends stdin. With a TTY, or if stdin outlives a client (`closesStdin` is false),
 * it means that the client has detached, as in Docker. Without stdin it has no meaning. On a TTY the `detachKeys` also
 * detach. `isRaw` sends output without frames, which is the default for a TTY.
 */
export async function joinStreams(
  connection: Hijacked,
  attached: Attached,
  options: { readonly closesStdin: boolean; readonly detachKeys: readonly number[]; readonly isRaw?: boolean },
): Promise<"ended" | "detached"> {
  const { stream } = connection;
  const { stdin } = attached;
  if (stdin === undefined) {
    stream.resume();
  } else {
    const source = attached.tty ? stream.pipe(watchKeys(options.detachKeys, () => connection.end())) : stream;
    source.pipe(stdin, { end: false });
    stdin.on("error", () => source.unpipe(stdin));
    const onEnd = () => {
      if (options.closesStdin && !attached.tty) stdin.end();
      else connection.end();
    };
    // The stream may have ended before, because the client can close its side before the process exists.
    if (stream.readableEnded) onEnd();
    else stream.once("end", onEnd);
  }
  const isRaw = options.isRaw ?? attached.tty;
  const outputs = [
    { source: attached.stdout, number: 1 as const },
    { source: attached.stderr, number: 2 as const },
  ].flatMap(({ source, number }) => {
    if (source === undefined) return [];
    return [pump(source, stream, isRaw ? undefined : number)];
  });
  try {
    // If no output was requested, this ends only when the client does it.
    const left = connection.closed.then(() => "detached" as const);
    const all = Promise.all(outputs).then(() => (stream.destroyed ? ("detached" as const) : ("ended" as const)));
    const end = await Promise.race(outputs.length === 0 ? [left] : [left, all]);
    connection.end();
    return end;
  } finally {
    if (stdin !== undefined) stream.unpipe();
    attached.close();
  }
}

function watchKeys(keys: readonly number[], onDetach: () => void): Transform {
  const watch = new KeyWatch(keys);
  let isOver = false;
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      if (isOver) return done();
      const { input, isDetached } = watch.take(chunk);
      isOver = isDetached;
      if (isDetached) onDetach();
      done(null, input);
    },
  });
}

/** Copies until the source ends or the sink closes, at the sink's speed. With a `frame` number the chunks get headers. */
async function pump(source: Readable, sink: Writable, frame: 1 | 2 | undefined): Promise<void> {
  for await (const chunk of source as AsyncIterable<Buffer>) {
    if (sink.destroyed || sink.writableEnded) return;
    countSpentBytes(chunk.length);
    sink.cork();
    if (frame !== undefined) sink.write(encodeFrameHeader(frame, chunk.length));
    sink.write(chunk);
    sink.uncork();
    if (sink.writableNeedDrain) await drained(sink);
  }
}
