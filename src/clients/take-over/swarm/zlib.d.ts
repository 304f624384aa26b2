// Node 26 has this function, and @types/node does not know it yet.
declare module "node:zlib" {
  function crc32c(data: Uint8Array, before?: number): number;
}
