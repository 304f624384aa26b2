// Node's HTTP modules, for code that the `weft` command loads. An `import` reads all exports of such a module, and so
// loads Node's whole fetch library, or TLS with its ciphers. That would take as long as the rest of a command's start.

export const http = process.getBuiltinModule("node:http");

export function loadHttps(): typeof import("node:https") {
  return process.getBuiltinModule("node:https");
}

export function loadHttp2(): typeof import("node:http2") {
  return process.getBuiltinModule("node:http2");
}
