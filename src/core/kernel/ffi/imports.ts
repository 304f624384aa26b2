import koffi from "koffi";
import { systemError } from "./libc.ts";
import { loadLibrary } from "./library.ts";

/** dlfcn.h */
const RTLD = { NOW: 2, NOLOAD: 4, DI_LINKMAP: 2 } as const;
/** elf.h: the tags of a dynamic section. */
const DT = { PLTRELSZ: 2n, STRTAB: 5n, SYMTAB: 6n, RELA: 7n, RELASZ: 8n, JMPREL: 23n } as const;
/** The sizes of Elf64_Dyn, Elf64_Rela and Elf64_Sym. */
const bytes = { dynamic: 16n, relocation: 24n, symbol: 24n } as const;
const PROT_READ_WRITE = 3;

/**
 * Makes a loaded library call `replacement` instead of a function that it imports, as LD_PRELOAD would, but for this
 * library alone. It overwrites the function's entry in the library's global offset table (elf(5)).
 * @throws {Error} if the library is not loaded or does not import the function.
 */
export function replaceImport(library: string, name: string, replacement: bigint): void {
  const entries = findEntries(library, name);
  if (entries.length === 0) throw new Error(`${library} does not import ${name}`);
  const libc = loadLibrary("libc.so.6");
  const pageBytes = BigInt(libc.func("int getpagesize()")());
  const protect = libc.func("int mprotect(uintptr_t address, size_t length, int protection)");
  for (const entry of entries) {
    // The page stays writable: in a library with lazy binding it also holds variables.
    if (protect(entry - (entry % pageBytes), pageBytes, PROT_READ_WRITE) !== 0)
      throw systemError(`replace ${name} in ${library}`, koffi.errno());
    koffi.encode(entry, "uint64_t", replacement);
  }
}

/** The addresses at which the dynamic linker stores the address of an imported function. */
function findEntries(library: string, name: string): readonly bigint[] {
  // struct link_map begins with the load address, the name and the dynamic section.
  const map = linkMap(library);
  const base = readU64(map);
  const tags = new Map<bigint, bigint>();
  for (let at = readU64(map + 16n); readU64(at) !== 0n; at += bytes.dynamic) tags.set(readU64(at), readU64(at + 8n));
  // On x86-64 and arm64, glibc has added the load address to the addresses among these values.
  const value = (tag: bigint) => tags.get(tag) ?? 0n;

  const entries: bigint[] = [];
  for (const [table, size] of [
    [DT.JMPREL, DT.PLTRELSZ],
    [DT.RELA, DT.RELASZ],
  ] as const) {
    for (let at = value(table); at < value(table) + value(size); at += bytes.relocation) {
      const symbol = readU32(at + 12n);
      if (symbol === 0n) continue;
      const text = value(DT.STRTAB) + readU32(value(DT.SYMTAB) + symbol * bytes.symbol);
      if (koffi.decode.string(text) === name) entries.push(base + readU64(at));
    }
  }
  return entries;
}

function linkMap(library: string): bigint {
  const libdl = loadLibrary("libdl.so.2");
  const handle: unknown = libdl.func("void *dlopen(const char *name, int flags)")(library, RTLD.NOW | RTLD.NOLOAD);
  const info = libdl.func("int dlinfo(void *handle, int request, _Out_ void *result)");
  const result = Buffer.alloc(8);
  if (handle === null || info(handle, RTLD.DI_LINKMAP, result) !== 0) throw new Error(`${library} is not loaded`);
  return result.readBigUInt64LE();
}

function readU32(address: bigint): bigint {
  return BigInt(koffi.decode.uint32(address));
}

function readU64(address: bigint): bigint {
  return BigInt(koffi.decode.uint64(address));
}
