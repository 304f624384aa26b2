// Decides which files of unit tests and simulations share a process. With one process for each file, up to half of the
// time goes into starting Node, and into loading and compiling the same sources again.

/** A test that measures its process, or changes it, would be wrong beside others or disturb them. */
const usesProcess = /\bprocess\.(memoryUsage|chdir|on)\(|\bprocess\.env\[[^\]]+\] =|\/testing-connections\.ts"/;

/** Each of these has enough tests for a process. The others share one in src, and one in tools and test. */
const largeModules = /^src\/\w+\/(api|engine|http-routing|manager|network|node)\//;

/** The simulations whose names begin alike run the same world. */
const simulatedWorlds = /^test\/simulation\/(cluster|gossip|release|update)/;

function subjectOf(file: string): string {
  if (file.startsWith("test/simulation/")) return simulatedWorlds.exec(file)?.[0] ?? file;
  return largeModules.exec(file)?.[0] ?? (file.startsWith("src/") ? "src" : "tools");
}

/** The groups are in the order of their first files. Inside one the order is fixed, so that a failure can be repeated. */
export function groupByProcess(files: readonly string[], read: (file: string) => string): readonly string[][] {
  const groupOf = (file: string) => (usesProcess.test(read(file)) ? file : subjectOf(file));
  return [...Map.groupBy(files, groupOf).values()].map((group) => group.toSorted());
}
