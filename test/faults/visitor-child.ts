// A visitor inside a network namespace: `visitor-child.ts once|PAUSE_MS URL=ANSWER...`. It asks every URL, once or
// repeatedly, and prints a line for each answer: `answered`, `failed URL` with the reason, or `wrong URL` with
// what came instead.
// A URL's user name is sent as the host's name.
// The answer `forbidden` marks a URL that network policy must refuse: a connection to it is wrong, and nothing else is printed.
import { request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { addressesOf } from "../support/dns-client.ts";

const [mode, ...targets] = process.argv.slice(2);
const isLasting = mode !== "once";
const pauseMs = Number(mode);
const timeoutMs = 3000;

async function get(url: URL, onConnect: () => void): Promise<string> {
  const isAddress = /^[\d.]+$/.test(url.hostname);
  const host = isAddress ? url.hostname : (await addressesOf(url.hostname))[0];
  if (host === undefined) throw new Error("no address");
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const options = {
    host,
    port: url.port || 80,
    headers: { host: url.username || host },
    agent: false,
    timeout: timeoutMs,
  };
  const asked = request(options, (response) => {
    // A proxy without a task to ask says so.
    if (response.statusCode !== 200) asked.destroy(new Error("no page"));
    let body = "";
    response.setEncoding("utf8").on("data", (piece: string) => (body += piece));
    response.on("error", reject).on("end", () => response.statusCode === 200 && resolve(body.trim()));
  });
  asked.on("timeout", () => asked.destroy(new Error("no answer")));
  asked.on("error", reject);
  asked.on("socket", (socket) => socket.on("connect", onConnect));
  asked.end();
  return promise;
}

async function visit(target: string): Promise<void> {
  const at = target.indexOf("=");
  const url = new URL(target.slice(0, at));
  const expected = target.slice(at + 1);
  const isForbidden = expected === "forbidden";
  const onConnect = () => isForbidden && process.stdout.write(`wrong ${url} is forbidden, and took a connection\n`);
  do {
    const line = await get(url, onConnect).then(
      (answer) => (answer === expected ? "answered" : `wrong ${url} gave ${answer}`),
      (error: Error) => `failed ${url}: ${error.message}`,
    );
    if (!isForbidden) process.stdout.write(`${line}\n`);
    if (isLasting) await sleep(pauseMs);
  } while (isLasting);
}

await Promise.all(targets.map(visit));
