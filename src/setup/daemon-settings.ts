// Plans the changes of hosts' daemon.json. A host's own settings stay, unless the user asks for others. Pure.
import { parseJsonObject } from "../base/json.ts";
import type { Host, Step } from "./model.ts";
import { nodeOf, type Observed, refusal } from "./refusals.ts";

const logOptions = { "max-size": "10m", "max-file": "3" };
const obeyKey = "published-ports-obey-input";

export function planSettings(
  host: Host,
  { isNew, obeysFirewall }: Readonly<Record<"isNew" | "obeysFirewall", boolean>>,
): readonly Step[] {
  const logs = isNew && lacksLogSettings(host) ? { "log-opts": logOptions } : undefined;
  const fileWith = (added: object) => `${JSON.stringify({ ...settingsOf(host), ...added }, undefined, 2)}\n`;
  const steps: Step[] = [];
  if (logs !== undefined) steps.push({ kind: "rotate-logs", host, daemonJson: fileWith(logs) });
  if (obeysFirewall && obeySettingOf(host) !== true) {
    if (host.obeyFlag === "off") {
      throw refusal(
        `${host.name} starts weftd with --${obeyKey}=false: remove that flag, or leave out --obey-firewall`,
      );
    }
    steps.push({ kind: "obey-firewall", host, daemonJson: fileWith({ ...logs, [obeyKey]: true }) });
  }
  return steps;
}

/** The new hosts whose published ports would bypass an active firewall. */
export function findBypassedFirewalls({ hosts, swarm }: Observed): readonly Host[] {
  return hosts.filter(
    (host) => host.firewall !== undefined && nodeOf(host, swarm) === undefined && obeySettingOf(host) === undefined,
  );
}

/** Every node serves the ports of the routing mesh, so a new one can open what the others' firewalls close. */
export function firewallWarningsOf({ hosts, swarm }: Observed, obeyingHosts: readonly Host[]): readonly string[] {
  const obeys = (host: Host) => obeyingHosts.includes(host) || obeySettingOf(host) === true;
  const open = hosts.filter((host) => nodeOf(host, swarm) === undefined && !obeys(host)).map(({ name }) => name);
  const closed = open.length > 0 ? hosts.find(obeys) : undefined;
  if (closed === undefined) return [];
  return [
    `published ports obey the firewall of ${closed.name}, but are open to everyone on ${open.join(", ")}. Set up the same rules there, and add --obey-firewall`,
  ];
}

function obeySettingOf(host: Host): unknown {
  return host.obeyFlag === undefined ? settingsOf(host)[obeyKey] : host.obeyFlag === "on";
}

function lacksLogSettings(host: Host): boolean {
  const { "log-opts": options, "log-driver": driver } = settingsOf(host);
  return !host.hasLogFlags && options === undefined && (driver ?? "json-file") === "json-file";
}

function settingsOf({ name, daemonJson }: Host): Readonly<Record<string, unknown>> {
  try {
    return parseJsonObject(daemonJson.trim() || "{}");
  } catch {
    // The parser's message would quote the file, which may have passwords.
    throw refusal(`${name} has an /etc/docker/daemon.json that is not a JSON object: correct or delete it`);
  }
}
