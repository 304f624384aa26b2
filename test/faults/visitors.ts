// Visitors of the swarm's two sites: on each host one in a container, who asks by name, and one outside, who asks the
// published ports and the HTTP proxies.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { callDocker } from "../support/call-docker.ts";
import { labels, weft } from "../support/http-routing.ts";
import { command, type TestLab } from "../support/lab.ts";

const script = fileURLToPath(new URL("visitor-child.ts", import.meta.url));
const sites = { alpha: 8081, beta: 8082 } as const;
export const siteNames = Object.keys(sites);
const startAgainMs = 1000;
/** The container on each host from which names are asked. */
export const visitor = "visitor";
/** The overlay network of the sites. */
export const street = "street";
/** The published ports of the service `vault`. Its rules let visitors in at its port 81 and nobody at port 80. */
const vault = { allowed: 8084, forbidden: 8083 } as const;

/** Overloaded hosts must not fail it, because no task may be replaced then. */
const healthCheck = [
  "--health-cmd=wget -qO- localhost",
  "--health-interval=5s",
  "--health-retries=20",
  "--health-start-period=1m",
  "--health-start-interval=500ms",
];
const maxFailuresKept = 5;

export interface ClientResults {
  answered: number;
  failed: number;
  readonly wrong: string[];
  /** The first requests that failed. */
  readonly failures: string[];
}

/** Starts the two sites and the containers of visitors. */
export async function openSites(lab: TestLab): Promise<void> {
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "-o", "weft.direct=true", street);
  const common = ["service", "create", "-d", "--no-resolve-image", "--network", street, "--replicas", "2"];
  for (const [site, port] of Object.entries(sites)) {
    const serve = `mkdir /w; echo ${site} >/w/index.html; exec httpd -f -p 80 -h /w`;
    const route = labels(`hosts=${site}.test`, "port=80");
    await lab.ok(
      1,
      ...common,
      ...route,
      ...healthCheck,
      "--name",
      site,
      "-p",
      `${port}:80`,
      "toolbox",
      "sh",
      "-c",
      serve,
    );
  }
  const visitors = lab.hosts.map(({ number }) => `${visitor}${number}:81`);
  const rules = labels(`weft.allow.from=${visitors.join()}`, "weft.allow.clients=any:81", "weft.allow.to=none");
  const published = ["-p", `${vault.forbidden}:80`, "-p", `${vault.allowed}:81`];
  const serve = "mkdir /w; echo vault >/w/index.html; httpd -p 80 -h /w; exec httpd -f -p 81 -h /w";
  await lab.ok(1, ...common, ...rules, ...published, "--name", "vault", "toolbox", "sh", "-c", serve);
  await weft(lab, 1, "http", "enable");
  for (const { number } of lab.hosts) {
    const run = ["run", "-d", "--restart", "always", "--name", `${visitor}${number}`, "--network", street];
    await lab.ok(number, ...run, "toolbox", "sleep", "1000000");
  }
}

/** The requests of one host's visitors: the namespace they are in, and each URL with its response. */
async function trips(lab: TestLab, host: number): Promise<readonly (readonly string[])[]> {
  const { namespace, address } = lab.host(host);
  const { body } = await callDocker(lab.host(host), "GET", `/containers/${visitor}${host}/json`);
  const pid = (body as { readonly State?: { readonly Pid: number } } | undefined)?.State?.Pid ?? 0;
  const names = Object.keys(sites).map((site) => `http://${site}/=${site}`);
  const ports = Object.entries(sites).map(([site, port]) => `http://${address}:${port}/=${site}`);
  const routes = Object.keys(sites).map((site) => `http://${site}.test@${address}/=${site}`);
  // A host's own programs are not judged, so the vault's clients are in the switch.
  const clients = [`http://${address}:${vault.allowed}/=vault`, `http://${address}:${vault.forbidden}/=forbidden`];
  const members = [
    "http://vault:81/=vault",
    "http://vault/=forbidden",
    `http://${address}:${vault.forbidden}/=forbidden`,
  ];
  return [
    [`/run/netns/${namespace}`, ...ports, ...routes],
    [`/run/netns/${lab.lab.switchNamespace}`, ...clients],
    ...(pid > 0 ? [[`/proc/${pid}/ns/net`, ...names, ...members]] : []),
  ];
}

/** Asks both sites from everywhere until `signal` aborts. A visitor whose host loses its power comes back later. */
export async function requestSites(lab: TestLab, pauseMs: number, signal: AbortSignal): Promise<ClientResults> {
  const visits: ClientResults = { answered: 0, failed: 0, wrong: [], failures: [] };
  const note = (line: string) => {
    if (line === "answered") visits.answered += 1;
    else if (!line.startsWith("failed")) visits.wrong.push(line);
    else if (++visits.failed <= maxFailuresKept) visits.failures.push(`${new Date().toISOString()} ${line}`);
  };
  const go = async ([namespace, ...targets]: readonly string[]) => {
    const words = [`--net=${namespace}`, process.execPath, script, String(pauseMs), ...targets];
    const child = spawn("nsenter", words, { stdio: ["ignore", "pipe", "ignore"] });
    using _ = { [Symbol.dispose]: () => void child.kill("SIGKILL") };
    createInterface({ input: child.stdout }).on("line", note);
    const over = new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    if (!signal.aborted) await Promise.race([once(child, "close"), over]);
  };
  const live = async (host: number) => {
    while (!signal.aborted) {
      await Promise.all((await trips(lab, host)).map(go));
      if (!signal.aborted) await sleep(startAgainMs);
    }
  };
  await Promise.all(lab.hosts.map(({ number }) => live(number)));
  return visits;
}

/** Asks both sites once from everywhere. @returns a line for each request without the right answer. */
export async function unanswered(lab: TestLab): Promise<readonly string[]> {
  const asked = lab.hosts.map(async ({ number, hostname }) => {
    const places = await trips(lab, number);
    const heard = await Promise.all(
      places.map(([namespace, ...targets]) =>
        command(["nsenter", `--net=${namespace}`, process.execPath, script, "once", ...targets]),
      ),
    );
    const lines = heard.flatMap(({ stdout }) => stdout.split("\n")).filter((line) => line !== "");
    const answered = lines.filter((line) => line === "answered").length;
    const isComplete = answered === lines.length && answered === 3 * Object.keys(sites).length + 2;
    return isComplete ? [] : [`${hostname}: ${lines.filter((line) => line !== "answered").join(", ") || "no visitor"}`];
  });
  return (await Promise.all(asked)).flat();
}
