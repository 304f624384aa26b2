import koffi from "koffi";

const handles = new Set<{ close(): void }>();
// Node runs its event loop once more when JavaScript has ended. An event would then make koffi abort the process.
process.once("exit", () => {
  for (const handle of handles) handle.close();
});

/**
 * Calls `onReadable` on a later tick when `fd` is readable; the listener must read everything. Does not keep the
 * process alive. Dispose it before closing the descriptor.
 */
export function watchReadable(fd: number, onReadable: () => void): Disposable {
  let scheduled = false;
  // setImmediate, because promises resolved inside a native callback may stall until something else wakes the loop.
  // It runs before the next poll, which is level-triggered.
  const handle = koffi.node.poll(fd, { readable: true }, () => {
    if (scheduled) return;
    scheduled = true;
    setImmediate(() => {
      scheduled = false;
      if (handles.has(handle)) onReadable();
    });
  });
  handle.unref();
  handles.add(handle);
  return {
    [Symbol.dispose]() {
      if (handles.delete(handle)) handle.close();
    },
  };
}
