import { allVisible } from "../../lib/base/foreign-text.ts";
import type { Finding } from "../../server/api/mod.ts";
import type { Command } from "./command.ts";
import { formatEncryption } from "./doctor-encryption.ts";
import { formatLinks } from "./doctor-links.ts";
import { formatPath, formatReport } from "./doctor-report.ts";
import { portNumber } from "./option-values.ts";
import { print } from "./output.ts";
import { withProjectNames } from "./project-names.ts";
import { callWeft } from "./weft-api.ts";

const requested = "Connects to DOCKER_HOST, or to the local weftd. The exit status is 1 if it finds a problem.";

/** The commands that report what is wrong, with evidence and a remedy. The exit status is 1 if anything is wrong. */
export const doctorCommands: readonly Command[] = [
  {
    name: "doctor",
    summary: "Diagnose problems on this host, or why container A cannot reach container B",
    details: `${requested}
A and B are names or IDs of containers, tasks (web.1) or services. On a manager, they can be on any Weft node. The
command sends packets from A to B and back, and connects to each TCP port that B serves. The exit status is 2 if it
found no problem but could not send packets, or could not check a link.
If B is an address, it only looks for an overlay network that hides it.`,
    takes: [
      { name: "A", about: "the source container", isOptional: true, requires: ["B"] },
      { name: "B", about: "the container that it cannot reach", isOptional: true },
    ],
    options: {
      port: { about: "test only this TCP port of B", value: "PORT", takes: portNumber, ignoredWithout: ["A", "B"] },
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
      if (has("links")) {
        const report = await callWeft("GET /weft/links", {}, signal);
        print(formatLinks(allVisible(report)), report, has("json"));
        return report.findings.length > 0 ? 1 : report.links.every(({ state }) => state === "ok") ? 0 : 2;
      }
      if (words.length === 2) {
        const port = has("port") ? Number(value("port")) : undefined;
        const report = await withProjectNames(
          words,
          ([from = "", to = ""]) => callWeft("GET /weft/doctor/path", { query: { from, to, port } }, signal),
          signal,
        );
        print(formatPath(report, has("all")), report, has("json"));
        return report.findings.length > 0 ? 1 : report.untried === null ? 0 : 2;
      }
      const report = has("production")
        ? await callWeft("GET /weft/doctor/production", {}, signal)
        : await callWeft("GET /weft/doctor", { query: {} }, signal);
      print(formatReport(report, has("all")), report, has("json"));
      return report.findings.length === 0 ? 0 : 1;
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

/** Whether a finding is about encryption. A locked manager counts too, because it gives nobody keys. */
function isAboutEncryption({ code }: Finding): boolean {
  return code === "WEFT312" || code === "WEFT412" || code.startsWith("WEFT5");
}
