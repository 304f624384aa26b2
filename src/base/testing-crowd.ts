import { spawn } from "node:child_process";

/**
 * A program that opens connections and holds them as long as it runs. It reports how many it has opened, and how many
 * were closed.
 */
const program = `
const net = require("node:net");
const [host, port, count, word] = process.argv.slice(1);
let [opened, closed, trying] = [0, 0, 0];
const more = () => {
  for (; trying < 200 && opened + trying < Number(count); trying++) {
    const socket = net.connect(Number(port), host);
    let isOpen = false;
    socket.on("connect", () => { isOpen = true; trying--; opened++; socket.write(word); });
    // A server may accept a connection and reset it before this process has heard that it is open.
    socket.on("error", ({ code }) => { if (!isOpen && code === "ECONNRESET") { isOpen = true; trying--; opened++; } });
    socket.on("close", () => { if (isOpen) closed++; else trying--; });
    socket.resume();
  }
  if (opened < Number(count)) setTimeout(more, 1);
  else settle(-1, 20);
};
// A server that is busy accepts the last ones later, and closes others for them then.
const settle = (before, tries) => {
  if (closed === before || tries === 0) console.log(JSON.stringify({ opened, closed }));
  else setTimeout(settle, 500, closed, tries - 1);
};
more();`;

/** For tests: opens many connections to a port of this host, each of which sends `word` and then nothing. */
export async function withCrowd(
  port: number,
  word: string,
  during: () => Promise<void>,
  { host = "127.0.0.1", count = 10_000 } = {},
): Promise<{ readonly held: number; readonly grownBytes: number }> {
  const before = process.memoryUsage().rss;
  const child = spawn(process.execPath, ["-e", program, host, String(port), String(count), word], {
    stdio: ["ignore", "pipe", "inherit"],
    timeout: 60_000,
  });
  try {
    const said = new Promise<string>((resolve, reject) => {
      child.stdout.once("data", (chunk) => resolve(String(chunk)));
      child.once("exit", () => reject(new Error("the crowd has gone before it was complete")));
    });
    let isComplete = false;
    const complete = said.finally(() => {
      isComplete = true;
    });
    while (!isComplete) {
      await during();
      await new Promise((done) => setTimeout(done, 50));
    }
    const { opened, closed } = JSON.parse(await complete) as { readonly opened: number; readonly closed: number };
    await during();
    return { held: opened - closed, grownBytes: process.memoryUsage().rss - before };
  } finally {
    child.kill();
  }
}
