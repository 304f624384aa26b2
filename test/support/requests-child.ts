// A client's load, run inside a namespace: `requests-child.ts CONCURRENCY PAUSE_MS URL...`. Every request asks 127.0.0.11 for
// the host name, and has a connection of its own. Prints an empty line for each request that has ended. Runs until its
// input ends, then prints a summary on its last line.
import { request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { addressesOf } from "./dns-client.ts";

const [concurrency = "8", pauseMs = "10", ...urls] = process.argv.slice(2);
const timeoutMs = 20_000;

const report = {
  answered: 0,
  failed: 0,
  failedOpening: 0,
  slowestMs: 0,
  firstFailedSentAt: 0,
  lastFailedSentAt: 0,
  firstAnswerAt: 0,
  failures: [] as string[],
  bodies: {} as Record<string, number>,
};
const startedMs = performance.now();
let isEnding = false;

async function addressOf(host: string): Promise<string> {
  if (/^[\d.]+$/.test(host)) return host;
  const [first] = await addressesOf(host);
  if (first === undefined) throw new Error(`no address for ${host}`);
  return first;
}

function get(url: URL, address: string, onAccepted: () => void): Promise<string> {
  return new Promise((resolve, reject) => {
    const asked = request(
      {
        host: address,
        port: url.port,
        path: url.pathname,
        headers: { host: url.host },
        agent: false,
        timeout: timeoutMs,
      },
      (response) => {
        let body = "";
        response.setEncoding("utf8");
        response.on("data", (chunk: string) => (body += chunk));
        response.on("error", reject);
        response.on("close", () => {
          if (response.complete && response.statusCode === 200) resolve(body.trim());
          else reject(new Error(`status ${response.statusCode}, ${response.complete ? "whole" : "cut short"}`));
        });
      },
    );
    asked.on("timeout", () => asked.destroy(new Error(`no answer within ${timeoutMs} ms`)));
    asked.on("error", reject);
    asked.on("socket", (socket) => socket.once("connect", onAccepted));
    asked.end();
  });
}

async function client(first: number): Promise<void> {
  for (let turn = first; !isEnding; turn++) {
    const url = new URL(urls[turn % urls.length] ?? "");
    const beginMs = performance.now();
    let address = "";
    let isAccepted = false;
    try {
      address = await addressOf(url.hostname);
      const body = await get(url, address, () => (isAccepted = true));
      report.answered++;
      report.firstAnswerAt ||= Date.now();
      report.bodies[body] = (report.bodies[body] ?? 0) + 1;
    } catch (error) {
      report.failed++;
      if (!isAccepted) report.failedOpening++;
      const atMs = Math.round(beginMs - startedMs);
      const tookMs = Math.round(performance.now() - beginMs);
      const sentAt = Date.now() - tookMs;
      report.firstFailedSentAt = Math.min(report.firstFailedSentAt || sentAt, sentAt);
      report.lastFailedSentAt = Math.max(report.lastFailedSentAt, sentAt);
      if (report.failures.length < 20)
        report.failures.push(
          `at ${atMs} ms, after ${tookMs} ms, ${isAccepted ? "accepted" : "opening"}: ${url.host} ${address}: ${error}`,
        );
    }
    report.slowestMs = Math.max(report.slowestMs, Math.round(performance.now() - beginMs));
    process.stdout.write("\n");
    await sleep(Number(pauseMs));
  }
}

process.stdin.on("end", () => (isEnding = true)).resume();
process.stdout.write("running\n");
await Promise.all(Array.from({ length: Number(concurrency) }, (_, i) => client(i)));
process.stdout.write(`${JSON.stringify(report)}\n`);
