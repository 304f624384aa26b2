import { EngineError } from "../../lib/base/errors.ts";
import { allNeeding } from "./command.ts";
import { print, printLine } from "./output.ts";

/** The module loads kernel code, which help texts and the other commands must do without. */
export const loadLab = () => import("../lab/mod.ts");

/**
 * The commands for labs: hosts in network namespaces of this machine, each with its own weftd. WEFT_LAB selects another
 * lab.
 */
export const labCommands = allNeeding("host", [
  {
    name: "lab up",
    summary: "Start hosts in network namespaces on this machine, each with its own weftd",
    details:
      "If the lab is up, only missing hosts are added. Set WEFT_LAB to a name for a second lab.\nThis machine reaches published ports at the hosts' addresses, which 'weft lab status' lists.\nFlags for weftd follow two dashes. They apply to each weftd that starts, until 'weft lab down'.",
    takes: [
      { name: "N", about: "the number of hosts (default 3)", isOptional: true },
      { name: "-- FLAG", about: "a flag for each host's weftd, such as --debug", isOptional: true, isRepeated: true },
    ],
    options: {
      "data-network": { about: "give each host a second interface, for --data-path-addr" },
      "name-server": { about: "give the hosts a name server that knows no outside names, because they reach no other" },
    },
    example: "weft lab up 3",
    run: async ({ words, has }, signal) => {
      const { labCommand, labUp, openLabPaths } = await loadLab();
      const paths = openLabPaths(process.env);
      const isCounted = words[0] !== undefined && !words[0].startsWith("-");
      const [count, flags] = isCounted ? [words[0] ?? "", words.slice(1)] : ["3", words];
      const lab = {
        ...paths,
        isReachable: true,
        hasDataNetwork: has("data-network"),
        hasNameServer: has("name-server"),
        ...(flags.length > 0 && { flags }),
      };
      await labUp(lab, wholeNumber(count), printLine, signal);
      printLine(`The lab is up. To use it, open a shell on host1:  ${labCommand("shell")}`);
      return 0;
    },
  },
  {
    name: "lab shell",
    summary: "Open a shell whose commands go to a host of the lab",
    details: "It has the variables of 'weft lab env', such as $H2 for the socket of host2, and $IP2 for its address.",
    takes: [{ name: "I", about: "the number of the host (default 1)", isOptional: true }],
    example: "weft lab shell 2",
    run: async ({ words: [host = "1"] }) => {
      const { labShell, openLabPaths } = await loadLab();
      return await labShell(openLabPaths(process.env), wholeNumber(host), printLine);
    },
  },
  {
    name: "lab env",
    summary: "Print shell commands that point the docker command at the lab's hosts",
    takes: [{ name: "I", about: "the number of the host that docker uses by default", isOptional: true }],
    example: 'eval "$(./weft lab env 1)"',
    run: async ({ words: [host] }) => {
      const { labEnv, openLabPaths } = await loadLab();
      const paths = openLabPaths(process.env);
      for (const line of await labEnv(paths, host === undefined ? undefined : wholeNumber(host))) printLine(line);
      return 0;
    },
  },
  {
    name: "lab status",
    summary: "List the lab's hosts and whether they respond",
    options: { json: { about: "print JSON" } },
    example: "weft lab status",
    run: async ({ has }) => {
      const { labStatus, openLabPaths } = await loadLab();
      const hosts = (await labStatus(openLabPaths(process.env))).map(({ host, pid, answering }) => {
        const { hostname, address, socket, logFile } = host;
        const state = answering ? "up" : pid === undefined ? "down" : "not answering";
        return { hostname, address, state, socket, logFile };
      });
      const lines = hosts.map(
        (host) => `${host.hostname}  ${host.address}  ${host.state}  ${host.socket}  log ${host.logFile}\n`,
      );
      print(lines.join(""), hosts, has("json"));
      return 0;
    },
  },
  {
    name: "lab down",
    summary: "Remove the lab and all its hosts",
    example: "weft lab down",
    run: async () => {
      const { labDown, openLabPaths } = await loadLab();
      await labDown(openLabPaths(process.env), printLine);
      return 0;
    },
  },
]);

function wholeNumber(text: string): number {
  if (!/^\d{1,4}$/.test(text)) throw new EngineError("invalid", `"${text}" is not a whole number`);
  return Number(text);
}
