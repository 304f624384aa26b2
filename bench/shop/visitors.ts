// Measures how fast visitors get a page, and how soon they get a change.
import { writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../test/shop/client.ts";
import { must } from "../engines.ts";
import { timed } from "../measure.ts";
import { cpuMsOf } from "../process-usage.ts";
import type { Hosts } from "./hosts.ts";
import { processesOf } from "./processes.ts";
import { type Site, siteName, staticPath } from "./sites.ts";

const pollMs = 100;
const changeTimeoutMs = 300_000;

/** A proxy works on each header, so requests have as many as a browser's. */
const headers = [
  "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
  "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
  "Accept-Language: en-US,en;q=0.5",
  "Accept-Encoding: gzip, deflate, br, zstd",
  "Connection: keep-alive",
  "Cookie: session=0123456789abcdef0123456789abcdef",
  "Upgrade-Insecure-Requests: 1",
  "Sec-Fetch-Dest: document",
  "Sec-Fetch-Mode: navigate",
  "Sec-Fetch-Site: none",
  "Priority: u=0, i",
];

/** Requests the static page on 32 open connections. */
export async function measureRequests({ directory, outside }: Hosts, site: Site, seconds: number) {
  // wrk takes the name for TLS from the URL.
  await writeFile(`${directory}/hosts`, `${site.address} ${siteName}\n`);
  const withName = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0/hosts" /etc/hosts; exec "$@"', directory];
  const wrk = [
    "wrk",
    "-t1",
    "-c32",
    `-d${seconds}s`,
    "--timeout=10s",
    "--latency",
    ...headers.flatMap((one) => ["-H", one]),
  ];
  const servers = (await processesOf(site.namespace)).filter(({ name }) => /^(haproxy|traefik|nginx)$/.test(name));
  const cpuMs = () => servers.reduce((sum, { pid }) => sum + cpuMsOf(pid), 0);
  const beforeMs = cpuMs();
  const output = await must(["nsenter", `--net=${outside}`, ...withName, ...wrk, `https://${siteName}${staticPath}`]);
  if (/Non-2xx|Socket errors/.test(output)) throw new Error(`requests to ${site.name} have failed: ${output}`);
  const [, latency, unit] = / 99%\s+([\d.]+)(us|ms|s)/.exec(output) ?? [];
  return {
    perSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(output)?.[1]),
    p99Ms: Number(latency) * (unit === "us" ? 0.001 : unit === "s" ? 1000 : 1),
    cpuMicroseconds: ((cpuMs() - beforeMs) * 1000) / Number(/(\d+) requests in/.exec(output)?.[1]),
  };
}

/** Waits for the first response of the checkout's version. A request that hangs does not delay the next one. */
export async function untilServed(client: Client, { address, checkout }: Site): Promise<void> {
  const signal = AbortSignal.timeout(changeTimeoutMs);
  const served = Promise.withResolvers<true>();
  do {
    // It never rejects.
    void client.send({ url: `https://${address}/`, host: siteName }).then(({ version }) => {
      if (version === checkout.version) served.resolve(true);
    });
  } while (!(await Promise.race([served.promise, sleep(pollMs, false, { signal })])));
}

export async function measureChange(client: Client, site: Site) {
  await site.checkout.changeCode();
  await must(["sync", "--file-system", site.checkout.directory]);
  const [seenMs, endedMs] = await Promise.all([timed(() => untilServed(client, site)), timed(site.deploy)]);
  return { seenSeconds: seenMs / 1000, endedSeconds: endedMs / 1000 };
}
