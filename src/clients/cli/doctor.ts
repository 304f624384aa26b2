import { hasCode } from "../../lib/base/errors.ts";
import { allVisible } from "../../lib/base/foreign-text.ts";
import type { DoctorReport, Finding } from "../../server/api/mod.ts";
import type { Command, ParsedArguments } from "./command.ts";
import { printEarly } from "./doctor-early.ts";
import { formatEncryption } from "./doctor-encryption.ts";
import { formatLinks } from "./doctor-links.ts";
import { formatNetworkReport, formatPath, formatReport, formatService } from "./doctor-report.ts";
import { examineStart } from "./doctor-start.ts";
import { portNumber } from "./option-values.ts";
import { print } from "./output.ts";
import { withProjectNames } from "./project-names.ts";
import { isWatched } from "./status-line.ts";
import { callWeft } from "./weft-api.ts";

const requested = "Connects to DOCKER_HOST, or to the local weftd. The exit status is 1 if it finds a problem.";

/** The tasks of a large service that fails are tested a few at a time. */
const timeoutMs = 600_000;

/** The commands that report what is wrong, with evidence and a remedy. The exit status is 1 if anything is wrong. */
export const doctorCommands: readonly Command[] = [
  {
    name: "doctor",
    summary: "Diagnose problems of the swarm or this host, of a service or network, or why container A cannot reach B",
    details: `${requested}
Without arguments, a manager reports the problems of all nodes and of the links between them, and any other host its own.
With one, a manager tests each task of that service, and its published ports and routes at every host.
For a network, it compares the hosts' kernels with the records, and checks the links between those hosts.
With two, it sends packets from A to B and back, and connects to each TCP port that B serves. They are names or IDs of
containers, tasks (web.1) or services. On a manager they can be on any Weft node, and with a cluster store B can be on
any host. If A is a service, a manager tests from each of its tasks. B can also be an outside server, as HOST:PORT.
For an address without a port, it only looks for an overlay network that hides it.
Each form also measures calls for two seconds. What fails but may be intended is a note, which leaves the exit status alone.
The exit status is 2 if it found no problem, but a node did not respond, or it could not test a task, a path or a link.`,
    takes: [
      {
        name: "A",
        about: "the service or network to test; with B, the service or container that calls",
        isOptional: true,
      },
      { name: "B", about: "the service, container or HOST:PORT that A cannot reach", isOptional: true },
    ],
    options: {
      port: {
        about: "test only this TCP port of B, or of the service",
        value: "PORT",
        takes: portNumber,
        ignoredWithout: ["A"],
      },
      local: { about: "on a manager, leave out what the other nodes find", excludes: ["A", "production", "links"] },
      production: { about: "check the production checklist instead", excludes: ["A"] },
      links: {
        about:
          "on a manager or with a cluster store, list the links between hosts instead: state, path, round trip, MTU, traffic, loss",
        excludes: ["A", "production"],
      },
      all: { about: "also list the checks that passed" },
      json: { about: "print JSON" },
    },
    example: "weft doctor web.1 db --port 5432",
    run: async ({ words, has, value }, signal) => {
      const failedStart = await examineStart(signal);
      if (failedStart !== undefined) {
        print(formatReport(allVisible(failedStart), has("all")), failedStart, has("json"));
        return 1;
      }
      if (has("links")) {
        const report = await callWeft("GET /weft/links", {}, signal);
        print(formatLinks(allVisible(report)), report, has("json"));
        return report.findings.length > 0 ? 1 : report.links.every(({ state }) => state === "ok") ? 0 : 2;
      }
      const port = has("port") ? Number(value("port")) : undefined;
      if (words.length === 1) return await examineOne(words, { port, isAll: has("all"), isJson: has("json") }, signal);
      if (words.length === 2) {
        const report = await withProjectNames(
          words,
          ([from = "", to = ""]) =>
            callWeft("GET /weft/doctor/path", { query: { from, to, port, allCallers: true }, timeoutMs }, signal),
          signal,
        );
        print(formatPath(allVisible(report), has("all")), report, has("json"));
        return exitStatus(report.findings, { isComplete: report.untried === null });
      }
      const report = await examineAll(has, signal);
      // A node that can never be asked must not fail the scripts of a working swarm.
      return exitStatus(report.findings, { isComplete: !report.nodes?.some(({ state }) => state === "silent") });
    },
  },
  {
    name: "doctor encryption",
    summary: "Show whether traffic is encrypted, for each encrypted network and host",
    details: requested,
    options: { json: { about: "print JSON" } },
    example: "weft doctor encryption",
    run: async ({ has }, signal) => {
      const query = { check: ["swarm", "nodes", "encryption"] };
      const { findings } = await callWeft("GET /weft/doctor", { query }, signal);
      const now = await callWeft("GET /weft/encryption", {}, signal);
      const { tunnels } = await callWeft("GET /weft/firewall", {}, signal);
      const problems = findings.filter(isAboutEncryption);
      print(formatEncryption({ ...now, tunnels }, problems), { ...now, tunnels, problems }, has("json"));
      return problems.length === 0 ? 0 : 1;
    },
  },
];

/** Prints the report on the swarm or this host, and returns it. */
async function examineAll(has: ParsedArguments["has"], signal: AbortSignal): Promise<DoctorReport> {
  const allNodes = !has("local");
  if (isWatched() && !has("json") && !has("production")) {
    return await printEarly({
      // The check of calls covers all nodes by itself.
      examineCalls: (check) => callWeft("GET /weft/doctor", { query: { check: [check] }, timeoutMs }, signal),
      examineKnown: () => callWeft("GET /weft/doctor", { query: { allNodes, measure: false }, timeoutMs }, signal),
      terminal: process.stdout,
      isAll: has("all"),
    });
  }

  const report = has("production")
    ? await callWeft("GET /weft/doctor/production", {}, signal)
    : await callWeft("GET /weft/doctor", { query: { allNodes }, timeoutMs }, signal);
  print(formatReport(allVisible(report), has("all")), report, has("json"));
  return report;
}

/** Examines the service of that name, or else the network. */
async function examineOne(
  words: readonly string[],
  { port, isAll, isJson }: { readonly port: number | undefined; readonly isAll: boolean; readonly isJson: boolean },
  signal: AbortSignal,
): Promise<number> {
  try {
    const report = await withProjectNames(
      words,
      ([service = ""]) => callWeft("GET /weft/doctor/service", { query: { service, port }, timeoutMs }, signal),
      signal,
    );
    print(formatService(allVisible(report), isAll), report, isJson);
    return exitStatus(report.findings, { isComplete: report.untried === null });
  } catch (error) {
    // Only managers know services.
    if (port !== undefined || !(hasCode(error, "not-found") || hasCode(error, "unavailable"))) throw error;
    const query = { network: words.join() };
    const report = await callWeft("GET /weft/doctor/network", { query, timeoutMs }, signal).catch((second) => {
      throw hasCode(second, "not-found") ? error : second;
    });
    print(formatNetworkReport(allVisible(report), isAll), report, isJson);
    return exitStatus(report.findings, report);
  }
}

function exitStatus(findings: readonly Finding[], { isComplete }: { readonly isComplete: boolean }): number {
  if (findings.length > 0) return 1;
  return isComplete ? 0 : 2;
}

/** Whether a finding is about encryption. A locked manager counts too, because it gives nobody keys. */
function isAboutEncryption({ code }: Finding): boolean {
  return code === "WEFT312" || code === "WEFT412" || code.startsWith("WEFT5");
}
