// Checks the order of the rooms (ARCHITECTURE.md): imports point down, and enter another room through its mod.ts.
import { globSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";

const modules = [
  "daemon",
  "cli",
  "ui",
  "take-over",
  "lab",
  "host",
  "api",
  "metrics",
  "doctor",
  "edge",
  "backup",
  "node",
  "manager",
  "swarm",
  "cluster-store",
  "http-routing",
  "engine",
  "underlay",
  "network",
  "gossip",
  "kernel",
  "store",
  "wire",
  "base",
];
/**
 * Rooms whose files may all be imported, because they are libraries: base, and the codecs and generated modules of
 * wire.
 */
const open = new Set(["base", "wire"]);
/** Rooms whose files may all be imported, but only by these other rooms. */
const openTo: Readonly<Record<string, readonly string[]>> = { swarm: ["node", "manager", "take-over"] };
/** Rooms that may only import these others. */
const narrow: Readonly<Record<string, readonly string[]>> = {
  lab: ["host", "kernel", "base"],
  host: ["network", "kernel", "base"],
  ui: ["api", "base"],
  // This needs the API for the types of the daemon's answers.
  cli: ["ui", "take-over", "lab", "host", "api", "base"],
};

/**
 * The folders of each room. Imports point down these lists too. A file that is beside the folders may be imported by
 * all of them.
 */
const folders: Readonly<Record<string, readonly string[]>> = {
  api: ["routes", "buildkit", "parse", "shapes"],
  doctor: ["path", "host"],
  engine: [
    ...["builds", "containers", "exec", "health", "images", "lifecycle", "cdi", "volumes", "files", "runtime-spec"],
    "dockerfile",
    ...["cgroups", "containerd", "streams", "logs", "seccomp"],
  ],
  gossip: ["networkdb", "serf", "swim"],
  "http-routing": ["labels", "orders", "haproxy"],
  kernel: [
    ...[
      "wireguard",
      "drift",
      "nftables",
      "security",
      "netns",
      "announce",
      "conntrack",
      "files",
      "socket-store",
      "netlink",
      "spool",
    ],
    ...["sysctl", "ffi"],
  ],
  manager: ["quorum", "control", "orchestrator", "allocator", "dispatcher", "scheduler"],
  network: [
    ...[
      "reach",
      "shared",
      "sandbox",
      "egress",
      "ingress",
      "services",
      "local",
      "catalogue",
      "dns",
      "ipam",
      "portmapping",
    ],
    ...["drivers", "firewall", "plugins"],
  ],
  node: ["underlay", "agent", "queries", "tasks", "peers"],
  edge: ["forward", "peers", "floating"],
  "take-over": ["swarm", "formats"],
  swarm: ["resources", "templates", "state", "ca", "tokens"],
};
function moduleOf(path: string): string | undefined {
  const [top, module] = path.split("/");
  return top === "src" ? module : undefined;
}

/** Says what is wrong with an import between two folders of a room; undefined if nothing is. */
function upwards(file: string, target: string): string | undefined {
  const [, module = "", from = "", ...inside] = file.split("/");
  const [, , to = "", ...behind] = target.split("/");
  const order = folders[module];
  if (order === undefined || inside.length === 0 || behind.length === 0 || from === to) return undefined;
  const unplaced = [from, to].find((folder) => !order.includes(folder));
  if (unplaced !== undefined) return `${module}/${unplaced} has no place in the order of tools/checks/imports.ts`;
  return order.indexOf(to) < order.indexOf(from) ? `${module}/${from} imports ${module}/${to}` : undefined;
}

/** Returns a line for each import that breaks the order. */
export function findImportProblems(home: string, files: readonly string[]): readonly string[] {
  const problems: string[] = [];
  for (const file of files.filter(
    (path) => path.startsWith("src/") && /\.tsx?$/.test(path) && !path.startsWith("src/wire/gen/"),
  )) {
    const from = moduleOf(file) as string;
    if (!modules.includes(from))
      problems.push(`${file}: room "${from}" is not in the order of tools/checks/imports.ts`);
    let text: string;
    try {
      text = readFileSync(join(home, file), "utf8");
    } catch {
      continue;
    }
    for (const match of text.matchAll(/(?:from|import)\s*\(?"(\.[^"]+)"/g)) {
      const target = normalize(join(dirname(file), match[1] as string));
      const to = moduleOf(target);
      if (to === from && !/\.test\.ts$|testing/.test(file)) {
        const problem = upwards(file, target);
        if (problem !== undefined) problems.push(`${file}: ${problem}, which stands above it`);
      }
      if (to === undefined || to === from) continue;
      const down = narrow[from]?.includes(to) ?? modules.indexOf(to) > modules.indexOf(from);
      if (!down) problems.push(`${file}: ${from} must not import ${to}`);
      // A folder inside a room may have a mod.ts of its own, such as network/ipam/mod.ts. Tests may import other files
      // of the folder.
      else if (
        !open.has(to) &&
        openTo[to]?.includes(from) !== true &&
        !target.endsWith("/mod.ts") &&
        !file.endsWith(".test.ts")
      ) {
        problems.push(`${file}: import ${target} through its mod.ts`);
      }
    }
  }
  return problems;
}

/** For each file, the files of the project that it imports or starts. */
export type Imports = ReadonlyMap<string, readonly string[]>;

export function readImports(home: string): Imports {
  const files = globSync(["src/**/*.{ts,tsx}", "test/**/*.ts", "tools/**/*.ts"], { cwd: home });
  return new Map(
    files.map((file) => {
      const text = readFileSync(join(home, file), "utf8");
      const named = [...text.matchAll(/"(\.[^"\n]+)"/g)].map((match) =>
        normalize(join(dirname(file), match[1] as string)),
      );
      return [file, named];
    }),
  );
}

/**
 * Finds `changed` and all files that import them, directly or not. Files in a folder `testdata` belong to the tests
 * beside that folder.
 */
export function dependentsOf(imports: Imports, changed: readonly string[]): ReadonlySet<string> {
  const folders = changed.filter((path) => path.includes("/testdata/")).map((path) => path.replace(/testdata\/.*/, ""));
  const beside = [...imports.keys()].filter((file) => folders.some((folder) => file.startsWith(folder)));
  const users = new Map<string, string[]>();
  for (const [file, targets] of imports)
    for (const target of targets) users.set(target, [...(users.get(target) ?? []), file]);
  const found = new Set<string>();
  const left = [...changed, ...beside];
  for (let file = left.pop(); file !== undefined; file = left.pop()) {
    if (found.has(file)) continue;
    found.add(file);
    left.push(...(users.get(file) ?? []));
  }
  return found;
}
