import { closeFd } from "./libc.ts";
import { loadLibrary } from "./library.ts";
import { watchReadable } from "./poll.ts";

/** The number is the same on x86-64 and arm64. */
const SYS_pidfd_open = 434;
const syscall = loadLibrary("libc.so.6").func("long syscall(long number, long pid, long flags)");

/**
 * Calls `onExit` once when a process has ended, which need not be a child. Undefined if the process is gone, or the
 * kernel refuses pidfd_open(2).
 */
export function watchExit(pid: number, onExit: () => void): Disposable | undefined {
  const fd = Number(syscall(SYS_pidfd_open, pid, 0));
  if (fd < 0) return undefined;
  const stack = new DisposableStack();
  stack.defer(() => closeFd(fd));
  stack.use(
    watchReadable(fd, () => {
      stack.dispose();
      onExit();
    }),
  );
  return stack;
}
