// Makes the commands that add a rule to another firewall, and to the file from which the host loads it at boot.
import { glob, readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { shell } from "../../../../lib/base/foreign-text.ts";
import { ifMissing } from "../../../../lib/base/missing.ts";
import type { ForeignChainName } from "../../../kernel/mod.ts";

export interface Opening {
  readonly command: string;
  /** Whether the rule is still there after a reboot. */
  readonly isSaved: boolean;
}

/** One command line for all of them. */
export function commandOf(openings: readonly Opening[]): string {
  const line = [...new Set(openings.map(({ command }) => command))].join("; ");
  return openings.every(({ isSaved }) => isSaved) ? line : `${line}  # a reboot deletes this rule unless you save it`;
}

/** @param etc another directory in tests. */
export async function nftOpening(name: ForeignChainName, rule: string, etc = "/etc"): Promise<Opening> {
  const statement = `insert rule ${name.family} ${name.table} ${name.chain} ${rule}`;
  const command = shell`nft ${statement}`;

  // A rule for a chain that the file lacks would make all of the file fail.
  const files = (await isEnabled("nftables", etc)) ? [`${etc}/nftables.conf`, `${etc}/sysconfig/nftables.conf`] : [];
  for (const path of files) {
    const text = await read(path);
    if (!definesChain(await withIncludes(text, etc), name)) continue;

    const append = text.endsWith("\n") ? "echo" : "printf '\\n%s\\n'";
    const toFile = shell`${statement} >>${path}`;
    return { command: `${command}; ${append} ${toFile}`, isSaved: true };
  }
  return { command, isSaved: false };
}

/** @param rule the arguments that insert it, such as `-I INPUT -j ACCEPT`. */
export async function iptablesOpening(program: string, rule: string, etc = "/etc"): Promise<Opening> {
  const command = `${program} ${rule}`;
  const isIpv6 = program.startsWith("ip6");
  const files = [`${etc}/iptables/rules.v${isIpv6 ? 6 : 4}`, `${etc}/sysconfig/${isIpv6 ? "ip6tables" : "iptables"}`];

  // Saving all rules would also save those of other programs, such as Docker's.
  for (const path of files) {
    if (!/^\*filter$/m.test(await read(path))) continue;

    const script = `/^\\*filter/,/^COMMIT/ s/^COMMIT/${rule}\\n&/`;
    const save = shell`sed -i --follow-symlinks ${script} ${path}`;
    return { command: `${command}; ${save}`, isSaved: true };
  }
  return { command, isSaved: false };
}

function read(path: string): Promise<string> {
  return readFile(path, "utf8").catch(ifMissing(""));
}

async function isEnabled(service: string, etc: string): Promise<boolean> {
  return (await Array.fromAsync(glob(`${etc}/systemd/system/*.wants/${service}.service`))).length > 0;
}

const maxIncludeDepth = 3;

/** The text without comments, followed by those of the files that it includes. */
async function withIncludes(written: string, etc: string, depth = 0): Promise<string> {
  const text = written.replaceAll(/#.*/g, "");
  if (depth === maxIncludeDepth) return text;

  const texts = [text];
  for (const [, pattern = ""] of text.matchAll(/^\s*include\s+"([^"]+)"/gm)) {
    for await (const path of glob(resolve(etc, pattern))) {
      texts.push(await withIncludes(await read(path), etc, depth + 1));
    }
  }
  return texts.join("\n");
}

function definesChain(text: string, name: ForeignChainName): boolean {
  const [table, chain] = [RegExp.escape(name.table), RegExp.escape(name.chain)];
  // A table without a family is for IPv4.
  const family = name.family === "ip" ? "(ip\\s+)?" : `${name.family}\\s+`;
  if (new RegExp(`\\bchain\\s+${family}${table}\\s+${chain}\\s*\\{`).test(text)) return true;

  const isOfTable = new RegExp(`^${family}${table}\\s*\\{`);
  const hasChain = new RegExp(`\\bchain\\s+${chain}\\s*\\{`);
  return text.split(/\btable\s+/).some((block) => isOfTable.test(block) && hasChain.test(block));
}
