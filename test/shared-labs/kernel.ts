// Describes what the kernel has for a lab, as lines that stay the same as long as nothing is added or removed.
import { globSync } from "node:fs";
import { basename } from "node:path";
import { mountsBelow } from "../../src/clients/host/mod.ts";
import type { Lab, LabHost } from "../../src/clients/lab/mod.ts";
import { command } from "../support/lab.ts";

const separator = "-----";
const script = [
  "ip -o link",
  "ip -o address",
  "ip -o route show table all",
  "ip rule",
  "nft --stateless list ruleset",
].join(`; echo ${separator}; `);

export async function readKernel(lab: Lab, hosts: readonly LabHost[]): Promise<readonly string[]> {
  const namespaces = [
    { name: "switch", path: `/run/netns/${lab.switchNamespace}` },
    ...hosts.flatMap(({ hostname, namespace, execRoot }) => [
      { name: hostname, path: `/run/netns/${namespace}` },
      ...namespacesBelow(execRoot).map((path) => ({ name: `${hostname}/${basename(path)}`, path })),
    ]),
  ];
  const contents = await Promise.all(
    namespaces.map(async ({ name, path }) => (await readNamespace(path)).map((line) => `${name} ${line}`)),
  );
  const mounts = [...(await mountsBelow(lab.runDirectory)), ...(await mountsBelow(lab.dataDirectory))];
  return [...mounts.map((path) => `mount ${path}`), ...contents.flat()];
}

function namespacesBelow(execRoot: string): readonly string[] {
  return globSync(`${execRoot}/netns/*`);
}

async function readNamespace(path: string): Promise<readonly string[]> {
  const { code, stdout, stderr } = await command(["nsenter", `--net=${path}`, "sh", "-ec", script]);
  // A namespace may be in the middle of its removal. If it stays so, this line is a difference.
  if (code !== 0) return [`cannot be read: ${stderr.trim()}`];

  const [links = [], addresses = [], routes = [], rules = [], ruleset = []] = stdout
    .split(`${separator}\n`)
    .map((part) => part.split("\n").filter((line) => line.trim() !== ""));
  // The kernel gives a link these when it first has a carrier.
  const isAutomatic = (line: string) => /inet6 fe80:|^(\w+ )?(fe80|ff00):.* proto kernel/.test(line);
  return [
    ...links.map(describeLink),
    ...addresses.filter((line) => !isAutomatic(line)).map(describeAddress),
    ...routes.filter((line) => !isAutomatic(line)).map((line) => `route ${line.replace(" linkdown", "").trim()}`),
    ...rules.map((line) => `rule ${line}`),
    ...describeRuleset(ruleset),
  ];
}

function describeLink(line: string): string {
  const name = /^\d+: ([^:@]+)/.exec(line)?.[1];
  const state = /[<,]UP[,>]/.test(line) ? "up" : "down";
  return ["link", name, state, ...(line.match(/(mtu|qdisc|master) \S+/g) ?? [])].join(" ");
}

function describeAddress(line: string): string {
  const [, link, , address] = line.split(/\s+/);
  return `address ${address} on ${link}`;
}

/** A line for each table, chain, rule, set and element, with the blocks that it is in. */
function describeRuleset(lines: readonly string[]): readonly string[] {
  const statements = lines
    .join("\n")
    .replaceAll(/,\n\s+/g, ", ")
    .split("\n");
  const described: string[] = [];
  const blocks: string[] = [];
  let isFilledByPackets = false;

  for (const statement of statements.map((line) => line.replace(/ # .*/, "").trim())) {
    const add = (text: string) => described.push(["nft", ...blocks, text].join(" "));
    const elements = /^elements = \{ (.*) \}$/.exec(statement)?.[1];
    if (statement === "}") {
      blocks.pop();
      isFilledByPackets = false;
    } else if (statement.endsWith(" {")) {
      add(statement);
      blocks.push(statement.replace(" {", ":"));
    } else if (elements === undefined) {
      add(statement);
      isFilledByPackets ||= /^flags .*(dynamic|timeout)|^timeout /.test(statement);
    } else if (!isFilledByPackets) {
      for (const element of elements.split(", ")) add(element);
    }
  }
  return described;
}
