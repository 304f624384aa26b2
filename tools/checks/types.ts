// The type check. The other checks that need syntax trees or types use the same compiler, so it reads the project once.
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { API, type Diagnostic, type Project } from "typescript/sync";

export function openCompiler(home: string): Disposable & { readonly project: Project } {
  // The compiler is a Go program. Fewer garbage collections make it faster.
  process.env["GOGC"] ??= "300";
  const api = new API({ cwd: home });
  const [project] = api.createSnapshot({ openProjects: [`${home}tsconfig.json`] }).getProjects();
  if (project !== undefined) return { project, [Symbol.dispose]: () => api.close() };
  api.close();
  throw new Error(`cannot open ${home}tsconfig.json`);
}

/** The errors that `tsc` would report. */
export function findTypeErrors(home: string, { program }: Project): readonly string[] {
  const locate = ({ fileName, pos }: Diagnostic) =>
    fileName
      ? `${relative(home, fileName)}:${readFileSync(fileName, "utf8").slice(0, pos).split("\n").length}`
      : "tsconfig.json";
  const explain = ({ text, messageChain = [] }: Diagnostic): string => [text, ...messageChain.map(explain)].join(" ");
  return [
    ...program.getConfigFileParsingDiagnostics(),
    ...program.getProgramDiagnostics(),
    ...program.getSyntacticDiagnostics(),
    ...program.getSemanticDiagnostics(),
    ...program.getGlobalDiagnostics(),
  ].map((error) => `${locate(error)} TS${error.code}: ${explain(error)}`);
}
