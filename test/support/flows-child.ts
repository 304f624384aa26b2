// Long-lived clients inside a network namespace: `flows-child.ts KIND://ADDRESS:PORT...`. Prints `TARGET answer TEXT`
// for each response, and `TARGET closed REASON` when a connection ends.
//
//   udp    one socket that sends ten times a second
//   tcp    one connection that sends as often, and has no timeout; opened again when it ends
//   idle   the same, but it sends only once and then waits
import { createSocket } from "node:dgram";
import { connect } from "node:net";
import { createInterface } from "node:readline";

const intervalMs = 100;
const connectTimeoutMs = 3000;

function sendDatagrams(target: string, { hostname, port }: URL): void {
  const socket = createSocket("udp4");
  socket.on("message", (answer) => process.stdout.write(`${target} answer ${answer.toString().trim()}\n`));
  // The host may have no route at the moment.
  setInterval(() => socket.send("ping\n", Number(port), hostname, () => {}), intervalMs);
}

function keepConnection(target: string, url: URL): void {
  const socket = connect({ host: url.hostname, port: Number(url.port), timeout: connectTimeoutMs });
  let timer: NodeJS.Timeout | undefined;
  let reason = "end";
  socket.on("timeout", () => socket.destroy());
  socket.on("connect", () => {
    socket.setTimeout(0);
    socket.write("ping\n");
    if (url.protocol === "tcp:") timer = setInterval(() => socket.write("ping\n"), intervalMs);
    socket.on("close", () => process.stdout.write(`${target} closed ${reason}\n`));
  });
  createInterface({ input: socket })
    .on("line", (line) => process.stdout.write(`${target} answer ${line}\n`))
    .on("error", (error: NodeJS.ErrnoException) => {
      reason = error.code ?? error.message;
    });
  socket.on("close", () => {
    clearInterval(timer);
    setTimeout(() => keepConnection(target, url), intervalMs);
  });
}

for (const target of process.argv.slice(2)) {
  const url = new URL(target);
  (url.protocol === "udp:" ? sendDatagrams : keepConnection)(target, url);
}
