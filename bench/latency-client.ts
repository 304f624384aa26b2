// Runs inside a sandbox's namespace: asks its resolver and the API over and over, and says how long the answers took.
// latency-client.ts DNS-PORT API-SOCKET NAME; each line on the standard input ends a phase and is answered by its figures.
import { createSocket } from "node:dgram";
import { Agent, get } from "node:http";
import { createInterface } from "node:readline";
import { quantile } from "./figures.ts";

const [port = "0", socketPath = "", name = ""] = process.argv.slice(2);
const everyMs = { dns: 1, api: 5 } as const;
const taken: { dns: number[]; api: number[] } = { dns: [], api: [] };
let failed = 0;

const waiting = new Map<number, number>();
const socket = createSocket("udp4");
socket.on("message", (answer) => {
  const id = answer.readUInt16BE(0);
  const start = waiting.get(id);
  waiting.delete(id);
  // Without an error, and with an address.
  if ((answer.readUInt16BE(2) & 15) !== 0 || answer.readUInt16BE(6) === 0) failed += 1;
  if (start !== undefined) taken.dns.push(performance.now() - start);
});
let next = 0;
setInterval(() => {
  next = (next + 1) & 0xffff;
  waiting.set(next, performance.now());
  socket.send(question(next), Number(port), "127.0.0.11");
}, everyMs.dns);

const agent = new Agent({ keepAlive: true });
setInterval(() => {
  const start = performance.now();
  const asked = get({ socketPath, path: "/containers/json", agent }, (response) => {
    if (response.statusCode !== 200) failed += 1;
    response.resume().on("end", () => taken.api.push(performance.now() - start));
  });
  asked.on("error", () => (failed += 1));
}, everyMs.api);

/** A standard query for the name's IPv4 address. */
function question(id: number): Buffer {
  const labels = name.split(".").map((label) => `${String.fromCharCode(label.length)}${label}`);
  const head = Buffer.from([id >> 8, id & 255, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
  return Buffer.concat([head, Buffer.from(`${labels.join("")}\0`, "latin1"), Buffer.from([0, 1, 0, 1])]);
}

/** Median, 99th percentile, most. */
function spread(samples: number[]): string {
  const all = samples.splice(0);
  const [median, high, most] = [0.5, 0.99, 1].map((share) => quantile(all, share).toFixed(1));
  return `${median} / ${high} / ${most} ms of ${all.length}`;
}

createInterface({ input: process.stdin })
  .on("line", () => {
    const unanswered = [...waiting.values()].filter((start) => performance.now() - start > 1000).length;
    console.log(`DNS ${spread(taken.dns)}, API ${spread(taken.api)}, ${failed + unanswered} failed`);
  })
  .on("close", () => process.exit());
