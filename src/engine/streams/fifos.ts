import { closeSync, constants, openSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { makeNode } from "../../kernel/files/mod.ts";

/** Makes a named pipe at `path`, and replaces an old one. */
export function placeFifo(path: string): void {
  rmSync(path, { force: true });
  makeNode(path, constants.S_IFIFO | 0o600, 0);
}

/** Opens our end of a process's output. The stream ends when the process and its shim have closed their ends. */
export function openReader(path: string): Socket {
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  return wrap(fd, { readable: true, writable: false });
}

/**
 * Opens our end of a process's input. It is opened for reading too, because opening it only for writing fails until
 * there is a reader.
 */
export function openWriter(path: string): Socket {
  const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  return wrap(fd, { readable: false, writable: true });
}

function wrap(fd: number, direction: { readonly readable: boolean; readonly writable: boolean }): Socket {
  try {
    return new Socket({ fd, ...direction });
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}
