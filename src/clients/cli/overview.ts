// The lists of commands that `weft help` prints. Pure.
import type { Installation } from "../../lib/base/installation.ts";
import { type Command, columns } from "./command.ts";
import { whyUnavailable } from "./command-list.ts";
import { commands, sections } from "./commands.ts";

type Entry = Pick<Command, "name" | "summary">;

interface List {
  readonly title: string;
  readonly commands: readonly Entry[];
}

/** For the first words that are no command by themselves. */
const groupSummaries: ReadonlyMap<string, string> = new Map([
  ["address", "Manage floating addresses, which fail over between nodes"],
  ["backups", "Back up the swarm at an interval, check its backups, or recover it"],
  ["config", "Update a config and the services that use it"],
  ["host", "Back up this host to a file, or restore it from one"],
  ["http", "Route requests by host name and path, with HTTPS"],
  ["lab", "Run several hosts on this machine"],
  ["network", "Show the inside of a network, as the kernels of all hosts have it"],
  ["notify", "Send problems to a webhook, ntfy, Slack or Discord"],
  ["peer", "Let laptops and phones reach networks through WireGuard"],
  ["policy", "Audit, allow and deny connections"],
  ["registry", "Store credentials for private registries"],
  ["secret", "Update a secret and the services that use it"],
  ["underlay", "Connect hosts with encrypted tunnels, also behind NAT"],
  ["volume", "List, move and restore the volumes of services"],
]);

/** An error, the doctor or the manual sends users to these commands, so the short list only names them. */
const rareCommands = [
  "bugreport",
  "delete-data",
  "limit",
  "readmit",
  "rebalance",
  "rotate-keys",
  "schedules",
  "throughput",
];

const optionsHint = "'weft COMMAND --help' shows the options of a command. The daemon has its own: 'weftd --help'.";

/** The text of `weft help`: a line for each first word. Rare commands share one, and so do those for Weft's developers. */
export function overview(installation: Installation): string {
  const topics = [...Map.groupBy(sectionsOf(installation), ({ topic }) => topic)].map(([title, all]) => {
    const words = all.flatMap((section) => section.commands).map(({ name }) => name.replace(/ .*/, ""));
    return { title, commands: [...new Set(words)].filter((word) => !rareCommands.includes(word)).map(entryOf) };
  });
  const development = topics.find(({ title }) => title === "Development");
  const available = sectionsOf(installation).flatMap((section) => section.commands);
  const rare = rareCommands.filter((word) => available.some(({ name }) => name.split(" ")[0] === word));
  return formatLists(
    topics.filter((topic) => topic !== development),
    [
      `Rarely needed: ${rare.join(", ")}`,
      ...(development ? [`To work on Weft: ${development.commands.map(({ name }) => name).join(", ")}`] : []),
      "More: 'weft COMMAND --help', 'weft help --all', 'weft version', 'weftd --help'",
    ].join("\n"),
  );
}

/** The text of `weft help --all`. The manual page and the shell's completion are made from it. */
export function fullOverview(installation: Installation): string {
  const builtIn = [
    { name: "help", summary: "List the commands, or show the help of one" },
    { name: "version", summary: "Show Weft's version and commit" },
  ];
  const list = formatLists([...sectionsOf(installation), { title: "About Weft", commands: builtIn }], optionsHint);
  return `Weft: one network for containers on many Linux hosts, driven by the docker command.\n\n${list}`;
}

/** The help of a group, such as `weft lab --help`. */
export function groupOverview(group: readonly Command[]): string {
  return formatLists([{ title: "Commands", commands: group }], optionsHint);
}

function sectionsOf(installation: Installation) {
  const isAvailable = (command: Command) => whyUnavailable(command, installation) === undefined;
  return sections
    .map((section) => ({ ...section, commands: section.commands.filter(isAvailable) }))
    .filter((section) => section.commands.length > 0);
}

function entryOf(name: string): Entry {
  return commands.find((command) => command.name === name) ?? { name, summary: groupSummaries.get(name) ?? "" };
}

function formatLists(lists: readonly List[], footer: string): string {
  const width = Math.max(...lists.flatMap((list) => list.commands.map(({ name }) => name.length)));
  const blocks = lists.map(
    (list) => `${list.title}:\n${columns(list.commands.map(({ name, summary }) => [name.padEnd(width), summary]))}`,
  );
  return `${["Usage:  weft COMMAND [OPTIONS] [ARGUMENTS]", ...blocks, footer].join("\n\n")}\n`;
}
