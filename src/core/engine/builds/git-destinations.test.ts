import assert from "node:assert/strict";
import dns from "node:dns";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { DestinationPolicy } from "../../../lib/base/destination-policy.ts";
import { needsProgram } from "../../../lib/base/testing-programs.ts";
import { checkSubmodule, destinationPolicyOf, serverOf } from "./git-destinations.ts";

function check(address: string, policy: DestinationPolicy, environment: NodeJS.ProcessEnv = {}): Promise<void> {
  return checkSubmodule(address, { policy, environment }, new AbortController().signal);
}

function failLookups(t: TestContext, code: string): void {
  t.mock.method(dns, "lookup", (name: string, _options: object, done: (error: Error) => void) =>
    done(Object.assign(new Error(`getaddrinfo ${code} ${name}`), { code })),
  );
}

test("the server is found in each form of a git address", () => {
  const forms = ["git://a.example:1/r", "ssh://git@a.example:22/r", "git+ssh://a.example/r", "git@a.example:me/r"];
  for (const address of [...forms, "a.example:r", "https://a.example/r"]) {
    assert.equal(serverOf(address).hostname, "a.example", address);
  }
  assert.equal(serverOf("git@[::1]:r").hostname, "[::1]");
});

test("an address in which git might find another server is refused", () => {
  const hidden = ["ssh://a.example/@[::1]/r", "git://a.example/%40%5B::1%5D/r", "ssh://a@b@c/r", "git://%31.0.0.1/r"];
  for (const address of [...hidden, "[git@a.example:22]:r", "http::http://a.example", "/srv/r", "ftp://a.example/r"]) {
    assert.throws(() => serverOf(address), { code: "invalid" }, address);
  }
});

test("a submodule over ssh or git's protocol may be in the repository's class of addresses", async () => {
  // Addresses need no name server, and nothing connects to them.
  const [fromPublic, fromPrivate] = [
    await destinationPolicyOf("git://1.1.1.1/r"),
    await destinationPolicyOf("git@10.0.0.1:r"),
  ];
  await check("git@10.0.0.2:r", fromPrivate);
  await assert.rejects(check("git@10.0.0.2:r", fromPublic), { code: "forbidden" });
  await assert.rejects(check("git://0x7f.1/r", fromPrivate), { code: "forbidden" });
});

for (const code of ["ENOTFOUND", "EAI_AGAIN"]) {
  test(`a git:// submodule is refused if its lookup fails with ${code}`, async (t) => {
    const policy = await destinationPolicyOf("https://a.example/r");
    failLookups(t, code);

    const message = new RegExp(`submodule on b.example leads: getaddrinfo ${code}`);
    await assert.rejects(check("git://b.example/r", policy), { code: "unavailable", message });
  });
}

test("a name that cannot be resolved passes only as an alias of ssh", needsProgram("ssh"), async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "weft-ssh-"));
  const [config, path] = [join(folder.path, "config"), process.env["PATH"]];
  writeFileSync(config, "Host alias\n  HostName c.example\nHost behind\n  ProxyJump c.example\n");
  writeFileSync(join(folder.path, "ssh"), `#!/bin/sh\nPATH='${path}' exec ssh -F '${config}' "$@"\n`, { mode: 0o755 });
  const environment = { PATH: `${folder.path}:${path}` };
  const policy = await destinationPolicyOf("https://a.example/r");
  // systemd-resolved answers so for a name without a dot.
  failLookups(t, "EAI_AGAIN");

  for (const address of ["git@alias:r", "ssh://behind/r"]) await check(address, policy, environment);
  for (const address of ["git@B.example:r", "git+ssh://b.example/r", "git://alias/r"]) {
    await assert.rejects(check(address, policy, environment), { code: "unavailable" }, address);
  }

  writeFileSync(config, "NoSuchOption yes\n");
  await assert.rejects(check("git@alias:r", policy, environment), { code: "unavailable" });
});
