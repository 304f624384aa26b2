import { packageVersion, sourceCommit } from "../../lib/base/installation.ts";

/** The exit status of a program that was ended by a broken pipe. */
const brokenPipe = 141;
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  // The reader has stopped early, as in `weft doctor | head -1`.
  if (error.code === "EPIPE") process.exit(brokenPipe);
  throw error;
});

const args = process.argv.slice(2);
if (args[0] === "version" || args[0] === "--version") {
  const commit = sourceCommit();
  const ofCommit = commit === "" ? "" : ` (commit ${commit})`;
  process.stdout.write(`weft ${packageVersion()}${ofCommit}\n`);
} else {
  const stop = new AbortController();
  process.once("SIGINT", () => stop.abort(new Error("interrupted")));
  const { runCommandLine } = await import("./command-line.ts");
  process.exitCode = await runCommandLine(args, stop.signal);
}
