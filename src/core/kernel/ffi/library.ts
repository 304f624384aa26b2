import koffi, { type LibraryHandle } from "koffi";

/**
 * The stack of a call on a thread of the pool. libnftables reads replies into 64 KiB and one page of it, so koffi's
 * 128 KiB overflow where a page has 64 KiB, as on some arm64 kernels.
 */
const asideStackBytes = 512 * 1024;

/** Use this instead of `koffi.load`, because koffi takes no settings after its first library. */
export function loadLibrary(name: string): LibraryHandle {
  if (koffi.config().async_stack_size !== asideStackBytes) koffi.config({ async_stack_size: asideStackBytes });
  return koffi.load(name);
}
