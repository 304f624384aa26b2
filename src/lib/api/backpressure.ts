import type { Writable } from "node:stream";

/** Writes at the sink's speed. Resolves to false if the sink is gone: the caller must then drop what it has left. */
export async function deliver(sink: Writable, chunk: string | Uint8Array): Promise<boolean> {
  if (!sink.destroyed && !sink.write(chunk)) await drained(sink);
  return !sink.destroyed;
}

export function drained(sink: Writable): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      sink.off("drain", done);
      sink.off("close", done);
      resolve();
    };
    sink.on("drain", done);
    sink.on("close", done);
    if (sink.destroyed) done();
  });
}
