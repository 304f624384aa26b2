import assert from "node:assert/strict";
import { test } from "node:test";
import { bypassedRules, ignoredSettings } from "./check-protection.ts";

const docker = ["-A FORWARD -j DOCKER-USER", "-A FORWARD -j DOCKER-FORWARD", "-A DOCKER ! -i docker0 -j DROP"];

function chainsIn(...rules: readonly string[]) {
  return bypassedRules("iptables", rules.join("\n")).map(({ text }) => /chain (\S+)/.exec(text)?.[1]);
}

test("bypassedRules() finds the rules that can drop a packet before Docker accepts it", () => {
  for (const target of ["-j DROP", "-j REJECT --reject-with tcp-reset", "-j ufw-user-forward", "-g LOGDROP"]) {
    assert.deepEqual(chainsIn(...docker, `-A DOCKER-USER -i eth0 ${target}`), ["DOCKER-USER"], target);
    assert.deepEqual(chainsIn(`-A FORWARD -i eth0 ${target}`, ...docker), ["FORWARD"], target);
    assert.deepEqual(chainsIn(...docker, `-A FORWARD -i eth0 ${target}`), [], target);
  }
  assert.deepEqual(chainsIn(...docker, "-A DOCKER-USER -i br0 -j ACCEPT", "-A DOCKER-USER -j RETURN"), []);
  assert.deepEqual(chainsIn("-P FORWARD DROP", "-A FORWARD -j ufw-before-forward"), []);
});

test("ignoredSettings() finds restrictions in flags and in daemon.json", () => {
  const about = (command: readonly string[], config = {}) =>
    ignoredSettings({ command, config }).map((finding) => finding.about);
  assert.deepEqual(about(["--iptables", "--icc=false"], { ip6tables: true }), []);
  assert.deepEqual(about(["--iptables=false", "--storage-opt", "overlay2.size=1G"]), ["firewall", "storage"]);
  const config = { ip6tables: false, "storage-opts": ["overlay2.size=1G"], "nri-opts": { enable: true } };
  assert.deepEqual(about([], config), ["firewall", "storage", "plugins"]);
});
