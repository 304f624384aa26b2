#!/usr/bin/env node
// Starts the client. An older Node cannot parse the program, so its version is checked here.
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`weft: Node ${process.versions.node} is too old: install Node 26 or newer\n`);
  process.exit(1);
}
// Without this, Windows looks for ssh in the current directory first.
process.env.NoDefaultCurrentDirectoryInExePath = "1";
void import("./lib/weft.mjs"); // A rejection ends the process with its error.
