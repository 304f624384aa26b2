// A visitor inside a network namespace: `visitor-child.ts once|always URL=ANSWER...`. It asks every URL, once or several
// times a second, and prints a line for each answer: `answered`, `failed URL`, or `wrong URL` with what came instead.
// A URL's user name is sent as the host's name.
import { request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { addressesOf } from "../support/dns-client.ts";

const [mode, ...targets] = process.argv.slice(2);
const isLasting = mode === "always";
const pauseMs = 200;
const timeoutMs = 3000;

async function get(url: URL): Promise<string> {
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
  asked.end();
  return promise;
}

async function visit(target: string): Promise<void> {
  const at = target.indexOf("=");
  const url = new URL(target.slice(0, at));
  do {
    const answer = await get(url).catch(() => undefined);
    if (answer === undefined) process.stdout.write(`failed ${url}\n`);
    else process.stdout.write(answer === target.slice(at + 1) ? "answered\n" : `wrong ${url} gave ${answer}\n`);
    if (isLasting) await sleep(pauseMs);
  } while (isLasting);
}

await Promise.all(targets.map(visit));
