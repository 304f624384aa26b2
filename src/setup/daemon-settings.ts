// Plans the changes of hosts' daemon.json. Settings that a host has already stay as they are. Pure.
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
  if (obeysFirewall && !hasObeySetting(host)) {
    steps.push({ kind: "obey-firewall", host, daemonJson: fileWith({ ...logs, [obeyKey]: true }) });
  }
  return steps;
}

/** The new hosts whose published ports would bypass an active firewall. */
export function findBypassedFirewalls({ hosts, swarm }: Observed): readonly Host[] {
  return hosts.filter(
    (host) => host.firewall !== undefined && nodeOf(host, swarm) === undefined && !hasObeySetting(host),
  );
}

function hasObeySetting(host: Host): boolean {
  return host.hasObeyFlag || settingsOf(host)[obeyKey] !== undefined;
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
