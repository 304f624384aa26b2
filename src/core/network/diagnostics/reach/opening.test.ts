import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { commandOf, iptablesOpening, nftOpening, type Opening } from "./opening.ts";
import { namesPort } from "./port-opening.ts";

type Files = Readonly<Record<string, string>>;

function etcWith(files: Files) {
  const etc = mkdtempDisposableSync(join(tmpdir(), "weft-etc-"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(etc.path, name)), { recursive: true });
    writeFileSync(join(etc.path, name), text);
  }
  return etc;
}

/** Runs the part of the command that saves the rule. */
function save({ command }: Opening): void {
  execFileSync("sh", ["-c", `nft() { :; }; iptables() { :; }; ${command}`]);
}

const input = { family: "inet", table: "filter", chain: "input" } as const;
const definition = "table inet filter {\n  chain input {\n  }\n}";
const enabled = { "systemd/system/sysinit.target.wants/nftables.service": "" };

const nftCases: readonly (readonly [what: string, files: Files, savedIn: string | undefined])[] = [
  ["Debian's file", { ...enabled, "nftables.conf": `${definition}\n` }, "nftables.conf"],
  ["a file without a last newline", { ...enabled, "nftables.conf": definition }, "nftables.conf"],
  ["commands", { ...enabled, "nftables.conf": "add chain inet filter input { policy drop; }\n" }, "nftables.conf"],
  [
    "an included file",
    { ...enabled, "sysconfig/nftables.conf": 'include "nftables/*.nft"\n', "nftables/main.nft": definition },
    "sysconfig/nftables.conf",
  ],
  ["a disabled service", { "nftables.conf": definition }, undefined],
  ["another table", { ...enabled, "nftables.conf": `table inet filter {}\ntable ip a { chain input {} }` }, undefined],
  ["a comment", { ...enabled, "nftables.conf": "# table inet filter { chain input {} }\n" }, undefined],
];

for (const [what, files, savedIn] of nftCases) {
  test(`nftOpening() with ${what} saves the rule in ${savedIn ?? "no file, and says so"}`, async () => {
    using etc = etcWith(files);
    const opening = await nftOpening(input, 'oifname "weft-in0" accept', etc.path);
    assert.equal(commandOf([opening]).includes("a reboot deletes this rule"), savedIn === undefined);
    if (savedIn === undefined) return;

    save(opening);
    const saved = readFileSync(join(etc.path, savedIn), "utf8");
    assert.ok(saved.endsWith('\ninsert rule inet filter input oifname "weft-in0" accept\n'), saved);
  });
}

test("iptablesOpening() saves the rule in the table filter of its own family", async () => {
  using etc = etcWith({ "iptables/rules.v4": "*nat\nCOMMIT\n*filter\n-A INPUT -j DROP\nCOMMIT\n*raw\nCOMMIT\n" });
  save(await iptablesOpening("iptables", "-I INPUT -j ACCEPT", etc.path));
  assert.equal(
    readFileSync(join(etc.path, "iptables/rules.v4"), "utf8"),
    "*nat\nCOMMIT\n*filter\n-A INPUT -j DROP\n-I INPUT -j ACCEPT\nCOMMIT\n*raw\nCOMMIT\n",
  );
  assert.equal((await iptablesOpening("ip6tables", "-I INPUT -j ACCEPT", etc.path)).isSaved, false);
});

for (const [rule, isNamed] of [
  ["ip saddr 203.0.113.0/24 tcp dport 8080 accept", true],
  ["tcp dport { 22, 8080 } drop", true],
  ["meta l4proto { tcp, udp } th dport 8080 accept", true],
  ["-A INPUT -p tcp -m multiport --dports 80,8080 -j ACCEPT", true],
  ["udp dport 8080 accept", false],
  ["tcp dport 18080 accept # handle 8080", false],
  ["tcp dport 8000-8999 reject", false],
  ["tcp dport != 8080 accept", false],
] as const) {
  test(`"${rule}" ${isNamed ? "names" : "does not name"} 8080/tcp`, () => {
    assert.equal(namesPort(rule, { protocol: "tcp", hostPort: 8080 }), isNamed);
  });
}
