// Finds what protects Docker's containers on this host and will not protect Weft's.
import { messageOf } from "../base/errors.ts";
import { findProgram } from "../base/programs.ts";
import { readOrUndefined } from "../base/read-text.ts";
import { hasSystemd, parseEnvironment, run } from "../host/mod.ts";
import type { Dockerd } from "./dockerd.ts";
import { readDropIns } from "./environment.ts";
import type { Finding } from "./parts.ts";

const moveRules = "first put such rules into the table inet user-weft (docs/networks.md#write-your-own-rules)";

export async function checkProtection(dockerd: Dockerd): Promise<readonly Finding[]> {
  return [...(await firewallRules()), ...ignoredSettings(dockerd), ...(await unknownSettings(dockerd))];
}

function exposes(about: string, text: string): Finding {
  return { kind: "exposes", about, text };
}

async function firewallRules(): Promise<readonly Finding[]> {
  const found: Finding[] = [];
  for (const program of ["iptables", "ip6tables"]) {
    if (findProgram(program) === undefined) continue;
    try {
      found.push(...bypassedRules(program, await run([program, "-w", "-S"])));
    } catch (error) {
      const hasNoTable = /Table does not exist|Address family not supported/.test(messageOf(error));
      if (!hasNoTable) found.push(exposes("firewall", `cannot check the rules of ${program}: ${messageOf(error)}`));
    }
  }
  return found;
}

/**
 * Finds the administrator's rules that come before Docker's in the output of `iptables -S`. Weft accepts its packets
 * at the top of FORWARD, so they do not reach these. Pure.
 */
export function bypassedRules(program: string, listing: string): readonly Finding[] {
  const rulesOf = (chain: string) => listing.split("\n").filter((line) => line.startsWith(`-A ${chain} `));
  const isDockers = (rule: string) => / -j DOCKER\S*$/.test(rule);
  const canDrop = (rule: string) => / -[jg] (?!(ACCEPT|RETURN|LOG|TCPMSS)( |$))/.test(rule) && !isDockers(rule);
  const forward = rulesOf("FORWARD");
  const chains = { "DOCKER-USER": rulesOf("DOCKER-USER"), FORWARD: forward.slice(0, forward.findIndex(isDockers) + 1) };
  return Object.entries(chains).flatMap(([chain, rules]) => {
    const example = rules.find(canDrop);
    if (example === undefined) return [];
    const text = `the rules in the chain ${chain} will have no effect, so what they close will be open ('${program} ${example}'): ${moveRules}`;
    return exposes("firewall", text);
  });
}

/** Finds settings that restrict containers under dockerd, and that weftd ignores. Pure. */
export function ignoredSettings({ command, config }: Pick<Dockerd, "command" | "config">): readonly Finding[] {
  const settings = [
    ...command.map((word) => word.replace(/^--/, "")),
    ...Object.entries(config).map(([key, value]) => `${key}=${JSON.stringify(value)}`),
  ];
  const found: Finding[] = [];
  const withoutRules = settings.find((one) => /^ip6?tables=(false|f|0)$/i.test(one));
  if (withoutRules !== undefined) {
    const text = `Docker runs with ${withoutRules}, so the host's firewall decides who reaches containers, but Weft opens published ports itself: ${moveRules}`;
    found.push(exposes("firewall", text));
  }
  if (settings.some((one) => /\boverlay2\.size=/.test(one))) {
    found.push(exposes("storage", "weftd ignores overlay2.size, so a container can fill the disk"));
  }
  if (settings.some((one) => one.startsWith("nri-opts"))) {
    found.push(exposes("plugins", "weftd calls no NRI plugins, so what they forbid will be allowed"));
  }
  return found;
}

/** A stopped dockerd shows neither its flags, such as `--ip` or `--icc`, nor the rules that its unit adds. */
async function unknownSettings({ command }: Dockerd): Promise<readonly Finding[]> {
  if (command.length > 0) return [];
  const defaults = parseEnvironment(readOrUndefined("/etc/default/docker") ?? "");
  const ownUnit = readOrUndefined("/etc/systemd/system/docker.service") ?? "";
  const unitTexts = hasSystemd() ? [ownUnit, ...(await readDropIns())] : [];
  if (!defaults["DOCKER_OPTS"] && !unitTexts.some((text) => /^\s*Exec\w+\s*=|DOCKER_OPTS/m.test(text))) return [];
  const text = "dockerd is not running, so the flags that this host gives it will be lost: start Docker first";
  return [exposes("settings", text)];
}
