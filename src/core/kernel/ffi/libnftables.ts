import koffi, { type LibraryHandle } from "koffi";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { replaceImport } from "./imports.ts";
import { loadLibrary } from "./library.ts";

const libraryName = "libnftables.so.1";

/** An opaque `struct nft_ctx *`. */
export type NftHandle = { readonly __nftContext: true };

/** nftables/libnftables.h: NFT_CTX_OUTPUT_JSON. */
const outputFlags = { plain: 0, json: 1 << 4 } as const;
export type NftOutput = keyof typeof outputFlags;

export interface Libnftables {
  open(): NftHandle;
  free(handle: NftHandle): void;
  /** Runs a script. 0 means that the whole transaction was applied. */
  run(handle: NftHandle, script: string): number;
  /** Like `run`, on a thread of the pool. The main thread must be free to run the filter. */
  runAside(handle: NftHandle, script: string): Promise<number>;
  output(handle: NftHandle): string;
  errors(handle: NftHandle): string;
  setOutput(handle: NftHandle, output: NftOutput): void;
  /** Sets whether scripts are only checked, without applying them. */
  setDryRun(handle: NftHandle, isDry: boolean): void;
}

type Native<Args extends unknown[], Result> = ((...args: Args) => Result) & {
  async(...args: [...Args, (error: unknown, result: Result) => void]): void;
};

/**
 * Loads the distribution's libnftables (GPL-2, never shipped with us). Call it once.
 * @param filter may change each datagram from the kernel in place, before the library reads it.
 * @throws {EngineError} `unavailable` if the library is missing.
 */
export function loadLibnftables(filter: (datagram: Uint8Array) => void): Libnftables {
  const lib = open();
  installFilter(lib, filter);
  koffi.opaque("nft_ctx");
  const native = <Args extends unknown[], Result>(prototype: string) =>
    lib.func(prototype) as unknown as Native<Args, Result>;
  const create = native<[number], NftHandle>("nft_ctx *nft_ctx_new(uint32_t flags)");
  const free = native<[NftHandle], void>("void nft_ctx_free(nft_ctx *ctx)");
  const bufferOutput = native<[NftHandle], number>("int nft_ctx_buffer_output(nft_ctx *ctx)");
  const bufferErrors = native<[NftHandle], number>("int nft_ctx_buffer_error(nft_ctx *ctx)");
  const run = native<[NftHandle, string], number>("int nft_run_cmd_from_buffer(nft_ctx *ctx, const char *script)");
  const output = native<[NftHandle], string | null>("const char *nft_ctx_get_output_buffer(nft_ctx *ctx)");
  const errors = native<[NftHandle], string | null>("const char *nft_ctx_get_error_buffer(nft_ctx *ctx)");
  const setFlags = native<[NftHandle, number], void>("void nft_ctx_output_set_flags(nft_ctx *ctx, uint32_t flags)");
  const setDryRun = native<[NftHandle, boolean], void>("void nft_ctx_set_dry_run(nft_ctx *ctx, bool dry)");
  return {
    open() {
      const handle = create(0);
      bufferOutput(handle);
      bufferErrors(handle);
      return handle;
    },
    free,
    run,
    runAside: (handle, script) =>
      new Promise((resolve, reject) => {
        run.async(handle, script, (error, result) => (error ? reject(error) : resolve(result)));
      }),
    output: (handle) => output(handle) ?? "",
    errors: (handle) => errors(handle) ?? "",
    setOutput: (handle, output) => setFlags(handle, outputFlags[output]),
    setDryRun: (handle, isDry) => setDryRun(handle, isDry),
  };
}

/** The library reads everything from the kernel through this one function of libmnl. */
function installFilter(lib: LibraryHandle, filter: (datagram: Uint8Array) => void): void {
  const prototype = "intptr_t mnl_socket_recvfrom(void *socket, void *buffer, size_t size)";
  const receive = lib.func(prototype);
  const receiveFiltered = (socket: bigint, buffer: bigint, size: number) => {
    const length = Number(receive(socket, buffer, size));
    if (length > 0) filter(new Uint8Array(koffi.view(buffer, length)));
    return length;
  };
  const callback = koffi.register(receiveFiltered, koffi.pointer(koffi.proto(prototype)));
  replaceImport(libraryName, "mnl_socket_recvfrom", callback);
}

function open(): LibraryHandle {
  try {
    return loadLibrary(libraryName);
  } catch (error) {
    throw new EngineError("unavailable", `cannot load ${libraryName} (package libnftables1): ${messageOf(error)}`, {
      cause: error,
    });
  }
}
