import { EngineError } from "../../lib/base/errors.ts";
import { type Daemon, openDashboard, readPage } from "../ui/mod.ts";
import type { Command } from "./command.ts";
import { callDaemon, jsonLines, sendToDaemon } from "./daemon.ts";
import { loadDeploy } from "./deploy-project.ts";
import { dockerApi } from "./docker-api.ts";
import { printLine } from "./output.ts";
import { readSecret } from "./secret-file.ts";

/** The port for the dashboard: "weft" on a telephone's keys. */
const usualPort = 9338;
const loopback = /^(127\.\d+\.\d+\.\d+|::1|localhost)$/;

export const dashboardCommand: Command = {
  name: "dashboard",
  summary: "Open a live web page with nodes, services, networks and problems",
  details: `Prints a link and serves the page until Ctrl-C. The page is read-only, and only that link opens it.
It connects to DOCKER_HOST, or to the local weftd. On a manager it shows the whole swarm.`,
  options: {
    listen: { value: "ADDRESS:PORT", about: `the address to listen on (default 127.0.0.1:${usualPort})` },
    logs: { about: "also show the last output of failed tasks, which may contain secrets" },
    tlscert: {
      value: "FILE",
      about: "the TLS certificate; required except on a loopback address",
      requires: ["tlskey"],
    },
    tlskey: { value: "FILE", about: "the TLS private key", requires: ["tlscert"] },
  },
  example: "weft dashboard",
  run: async ({ has, value }, signal) => {
    const where = parseListen(value("listen"));
    const tls = await readTls(value("tlscert"), value("tlskey"));
    if (tls === undefined && !loopback.test(where.host)) {
      throw new EngineError(
        "invalid",
        `weft dashboard: ${where.host} is open to other machines, so others could read the key in the link: add --tlscert and --tlskey, or leave out --listen and use ssh -L`,
      );
    }
    // If the daemon does not answer, the user should see it here and not only on the page.
    await callDaemon("/info", process.env, signal);
    const files = await readPage();
    await using dashboard = await openDashboard({
      ...where,
      tls,
      files,
      daemon: dashboardDaemon,
      readReleases,
      readOutput: has("logs") ? readOutput : undefined,
    });
    printLine(`The dashboard is open at\n\n  ${dashboard.url}\n`);
    if (loopback.test(where.host)) {
      printLine(
        `From another machine: ssh -L ${dashboard.port}:${where.host}:${dashboard.port} THIS-HOST, then open the same link there.`,
      );
    }
    printLine("Ctrl-C ends it.");
    await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    return 0;
  },
};

export const dashboardDaemon: Daemon = {
  get: (path, signal) => callDaemon(path, process.env, signal),
  lines: async (path, signal) => jsonLines(await sendToDaemon({ path }, process.env, signal)),
};

async function readReleases(stack: string, signal: AbortSignal) {
  const { listReleases, summarizeReleases } = await loadDeploy();
  return summarizeReleases(await listReleases(dockerApi(signal), stack));
}

async function readOutput(taskId: string, signal: AbortSignal) {
  const { lastLogLines } = await loadDeploy();
  const api = dockerApi(signal);
  return await lastLogLines(api, await api.call("GET", `/tasks/${taskId}`));
}

/**
 * Parses the address to listen on.
 * @throws {EngineError} `invalid`
 */
export function parseListen(text: string | undefined): { host: string; port: number; isPortFree: boolean } {
  if (text === undefined) return { host: "127.0.0.1", port: usualPort, isPortFree: true };
  const [, host = "", port = ""] =
    /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text)?.filter((part) => part !== undefined) ?? [];
  if (host === "" || Number(port) > 65_535) {
    throw new EngineError(
      "invalid",
      `weft dashboard: --listen is "${text}": expected ADDRESS:PORT, such as 127.0.0.1:${usualPort}`,
    );
  }
  return { host, port: Number(port), isPortFree: false };
}

async function readTls(certFile: string | undefined, keyFile: string | undefined) {
  if (certFile === undefined || keyFile === undefined) return undefined;
  return {
    cert: Buffer.from(await readSecret(certFile, "certificate")),
    key: Buffer.from(await readSecret(keyFile, "key")),
  };
}
