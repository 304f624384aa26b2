// The client of failover.ts: `failover-client.ts ADDRESS...`. It starts 50 requests a second to each address, each on a
// connection of its own, until its input ends. Then it prints the longest time between two answers, and the failures.
import { once } from "node:events";
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const pauseMs = 20;
/** Less than the second after which the kernel repeats a SYN, so that a lost one counts as a failure. */
const timeoutMs = 900;

function request(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    get({ host, port: 8080, agent: false, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      response.resume().on("close", () => resolve(response.complete));
    }).on("error", () => resolve(false));
  });
}

let isOver = false;

async function load(host: string): Promise<{ readonly gapMs: number; readonly failed: number }> {
  const outage = { gapMs: 0, failed: 0 };
  let answeredAt = performance.now();
  const note = (isAnswered: boolean) => {
    outage.gapMs = Math.max(outage.gapMs, isAnswered ? performance.now() - answeredAt : 0);
    if (isAnswered) answeredAt = performance.now();
    else outage.failed += 1;
  };
  const requests: Promise<void>[] = [];
  for (; !isOver; await sleep(pauseMs)) requests.push(request(host).then(note));
  await Promise.all(requests);
  return outage;
}

const hosts = process.argv.slice(2);
for (const host of hosts) while (!(await request(host))) await sleep(pauseMs);
const loads = Promise.all(hosts.map(load));
console.error("running");
await once(process.stdin.resume(), "end");
isOver = true;
console.log(JSON.stringify(await loads));
