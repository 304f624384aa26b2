// Decides which files of unit tests share a process. With one process for each file, more than half of the time goes
// into starting Node and loading the same sources again.

/** A test that measures its process, or changes it, would be wrong beside others or disturb them. */
const usesProcess = /\bprocess\.(memoryUsage|chdir|on)\(|\bprocess\.env\[[^\]]+\] =|\/testing-connections\.ts"/;

/**
 * Groups the files by module, such as src/network. The groups are in the order of their first files. Inside a group
 * the order is always the same, so that a failure can be repeated.
 */
export function groupByProcess(files: readonly string[], read: (file: string) => string): readonly string[][] {
  const groupOf = (file: string) => (usesProcess.test(read(file)) ? file : file.split("/", 2).join("/"));
  return [...Map.groupBy(files, groupOf).values()].map((group) => group.toSorted());
}
