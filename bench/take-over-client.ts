// Asks some addresses over and over, and prints the name and the machine's uptime for each response, until its input
// ends. take-over-client.ts NAME=URL...; a URL that begins with a slash is the socket of a Docker API.
import { get } from "node:http";
import { uptime } from "node:os";

const everyMs = 50;

for (const word of process.argv.slice(2)) {
  const [name = "", url = ""] = word.split("=");
  // No request waits for the one before it, because a lost packet would lengthen the gap.
  setInterval(() => {
    const options = { agent: false, signal: AbortSignal.timeout(1000) };
    const asked = url.startsWith("/") ? get({ ...options, socketPath: url, path: "/_ping" }) : get(url, options);
    asked.on("error", () => {});
    asked.on("response", (response) => {
      if (response.statusCode === 200) console.log(`${name} ${uptime()}`);
      response.on("error", () => {}).resume();
    });
  }, everyMs);
}
process.stdin.on("end", () => process.exit()).resume();
