import { mkdirSync, readFileSync, type WriteFileOptions, writeFileSync } from "node:fs";
import files, { type FileHandle } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";

/**
 * Makes this process read and write files at once and not through the thread pool. The order of answers is then the
 * order of requests; otherwise one seed would not always give the same world.
 */
export function orderFiles(): void {
  const answering =
    <A extends unknown[], T>(act: (...given: A) => T) =>
    async (...given: A) =>
      act(...given);
  Object.assign(files, {
    readFile: answering(readFileSync),
    writeFile: answering((file: string | FileHandle, data: string | Uint8Array, options?: WriteFileOptions) =>
      writeFileSync(typeof file === "string" ? file : file.fd, data, options),
    ),
    mkdir: answering(mkdirSync),
  });
  syncBuiltinESMExports();
}
