// Runs the test files on the command line in this process. Each is a suite, so its hooks apply only to its own tests.
import { describe } from "node:test";

// A test may wait for a timer that keeps no process alive, such as that of AbortSignal.timeout.
using _ = setInterval(() => {}, 60_000);
for (const file of process.argv.slice(2)) {
  await describe(file, async () => {
    await import(file);
  });
}
