// Tests that secrets are not revealed: at level debug, through a swarm's life and logins to registries, no token, key
// or password is in the log, an event, a response, an error, a dump of stacks, or a command line of ours.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { command, eventually, type TestLab, withLab } from "../../../support/lab.ts";

const password = "hunter2-hunter2-hunter2";
const identityToken = "identity-4f9a2c71d0b84e6f";
const hidden = "hidden-in-a-swarm-secret";

test("no token, key or password is told anywhere", { timeout: 1_800_000 }, async (t) => {
  await withLab("wsilent", 2, async (lab) => {
    await Promise.all([1, 2].map((number) => atDebugLevel(lab, number)));
    const address = lab.host(1).address;
    const secrets = new Map<string, string>();
    const keep = (what: string, value: string) => {
      assert.ok(value.length >= 12, what);
      secrets.set(what, value);
      secrets.set(`${what}, base64`, Buffer.from(value).toString("base64").replace(/=+$/, "").slice(0, -1));
    };
    /** Notes a token's last part. The parts before it are no secret, but the digest of a certificate. */
    const keepToken = (what: string, token: string) => keep(what, token.slice(-25));
    keep("password", password);
    keep("identity token", identityToken);
    keep("secret", hidden);
    const reported: string[] = [];
    const events = [1, 2].map((number) => follow(lab, number, reported));
    const run = async (number: number, ...words: string[]) => {
      const result = await lab.docker(number, ...words);
      reported.push(result.output);
      return result;
    };
    const token = async (...words: string[]) => (await lab.ok(1, "swarm", "join-token", "-q", ...words)).trim();
    const ask = async (number: number, ...words: string[]) => {
      const { output } = await command(["curl", "-sS", "-m", "20", "--unix-socket", lab.host(number).socket, ...words]);
      reported.push(output);
      return output;
    };
    const json = ["-H", "Content-Type: application/json"];

    await lab.ok(1, "swarm", "init", "--advertise-addr", address);
    const first = await token("worker");
    const manager = await token("manager");
    keepToken("a worker's token", first);
    keepToken("a manager's token", manager);
    const wrong = `${first.slice(0, -25)}${"0123456789abcdefghijklmno"}`;
    keepToken("a wrong token", wrong);
    for (const bad of [wrong, manager, `${first}x`, first.slice(1), first.replace("SWMTKN", "SWMTOK")]) {
      const { code, output } = await run(2, "swarm", "join", "--token", bad, `${address}:2377`);
      assert.notEqual(code, 0, output);
      assert.match(output, /Error response from daemon/);
    }
    // These requests have other problems than their token, and the errors quote what was found.
    for (const body of [
      `{"JoinToken": "${first}", "RemoteAddrs": 7}`,
      `{"JoinToken": ["${first}"], "RemoteAddrs": []}`,
      `{"JoinToken": "${first}"`,
      `{"${first}": 1}`,
    ]) {
      await ask(2, "-X", "POST", ...json, "-d", body, "http://d/v1.50/swarm/join");
    }
    await ask(1, "-X", "POST", ...json, "-d", `{"UnlockKey": "${first}"}`, "http://d/v1.50/swarm/unlock");

    const rotated = await token("--rotate", "worker");
    keepToken("the rotated token", rotated);
    assert.match((await run(2, "swarm", "join", "--token", first, `${address}:2377`)).output, /valid join token/);
    await lab.ok(2, "swarm", "join", "--token", rotated, `${address}:2377`);
    const locked = await run(1, "swarm", "update", "--autolock=true");
    assert.equal(locked.code, 0, locked.output);
    // This response may contain the key, because the user requested it.
    reported.pop();
    const key = await lab.ok(1, "swarm", "unlock-key", "-q");
    assert.match(key, /^SWMKEY-1-/);
    keep("the unlock key", key.slice("SWMKEY-1-".length));
    await lab.ok(1, "swarm", "update", "--autolock=false");

    const auth = Buffer.from(
      JSON.stringify({ username: "u", password, identitytoken: identityToken, serveraddress: "127.0.0.1:9" }),
    );
    const header = `X-Registry-Auth: ${auth.toString("base64url")}`;
    secrets.set("the login", auth.toString("base64url").slice(0, 60));
    await ask(1, "-X", "POST", ...json, "-d", auth.toString(), "http://d/v1.50/auth");
    await ask(1, "-X", "POST", ...json, "-d", `${auth.toString().slice(0, -2)}`, "http://d/v1.50/auth");
    await ask(1, "-X", "POST", ...json, "-d", `{"password": ["${password}"]}`, "http://d/v1.50/auth");
    await ask(1, "-X", "POST", "-H", header, "http://d/v1.50/images/create?fromImage=127.0.0.1:9/none&tag=1");
    await ask(
      1,
      "-X",
      "POST",
      "-H",
      `X-Registry-Auth: ${password}`,
      "http://d/v1.50/images/create?fromImage=127.0.0.1:9/none&tag=1",
    );
    await ask(1, "-X", "POST", "-H", header, "http://d/v1.50/images/127.0.0.1:9/none/push?tag=1");
    await ask(1, "-H", header, "http://d/v1.50/distribution/127.0.0.1:9/none/json");
    const service = '{"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "127.0.0.1:9/none:1"}}}';
    const created = await ask(1, "-X", "POST", ...json, "-H", header, "-d", service, "http://d/v1.50/services/create");
    assert.match(created, /"ID"/);
    const made = await command(["docker", "-H", `unix://${lab.host(1).socket}`, "secret", "create", "s", "-"], {
      input: hidden,
    });
    assert.equal(made.code, 0, made.output);
    await eventually("the service's task fails to pull", async () => {
      const { output } = await run(1, "service", "ps", "--no-trunc", "web");
      return /No such image|connection refused|connect|Rejected/i.test(output);
    });
    for (const words of [
      "info",
      "node ls",
      "node inspect self",
      "service inspect web",
      "secret inspect s",
      "network inspect ingress",
    ]) {
      await run(1, ...words.split(" "));
    }
    for (const words of ["info", "version"]) await run(2, words);
    for (const number of [1, 2]) reported.push(...(await ourCommandLines(lab, number)));
    for (const number of [1, 2]) reported.push(await stacks(lab, number));
    assert.equal((await run(2, "swarm", "leave")).code, 0);
    await run(1, "service", "rm", "web");
    await run(1, "swarm", "leave", "--force");
    for (const stop of events) stop();

    const logs = await Promise.all([1, 2].map((number) => readFile(lab.host(number).logFile, "utf8")));
    assert.match(logs.join(), /cannot join the swarm/, "the log was written");
    assert.match(reported.join("\n"), /swarm|node/, "events were told");
    const everything: [string, string][] = [
      ["the first host's log", logs[0] ?? ""],
      ["the second host's log", logs[1] ?? ""],
      ...reported.map((text): [string, string] => ["an answer, event, dump or command line", text]),
    ];
    const found = everything.flatMap(([where, text]) =>
      [...secrets].flatMap(([what, value]) =>
        text.includes(value) ? [`${what} in ${where}: ${around(text, value)}`] : [],
      ),
    );
    assert.deepEqual(found, []);
    for (const [where, text] of everything) assert.doesNotMatch(text, /PRIVATE KEY/, where);
    t.diagnostic(
      `${secrets.size} secrets looked for in ${everything.reduce((sum, [, text]) => sum + text.length, 0)} characters`,
    );
  });
});

async function atDebugLevel(lab: TestLab, number: number): Promise<void> {
  const host = lab.host(number);
  process.kill(await pidOf(lab, number), "SIGUSR2");
  await eventually("weftd has ended", async () => (await lab.docker(number, "version")).code !== 0);
  await eventually("its pid file is gone", async () => (await readFile(host.pidFile, "utf8").catch(() => "")) === "");
  await startHost(host, () => {}, { arguments: ["-D"] });
  assert.equal(await lab.ok(number, "info", "-f", "{{.Debug}}"), "true");
}

async function pidOf(lab: TestLab, number: number): Promise<number> {
  return Number((await readFile(lab.host(number).pidFile, "utf8")).trim());
}

function follow(lab: TestLab, number: number, into: string[]): () => void {
  const child = spawn("docker", ["-H", `unix://${lab.host(number).socket}`, "events", "--format", "{{json .}}"], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  child.stdout.on("data", (chunk: Buffer) => into.push(chunk.toString()));
  return () => void child.kill();
}

/** The command lines of every process that mentions the host's directories: weftd, containerd, shims and helpers. */
async function ourCommandLines(lab: TestLab, number: number): Promise<readonly string[]> {
  const { dataRoot, execRoot } = lab.host(number);
  const lines: string[] = [];
  for (const pid of (await readdir("/proc")).filter((name) => /^\d+$/.test(name))) {
    const line = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
    if (!line.includes(dataRoot) && !line.includes(execRoot)) continue;
    lines.push(line, await readFile(`/proc/${pid}/environ`, "utf8").catch(() => ""));
  }
  assert.ok(lines.length > 0, "no process of ours");
  return lines;
}

async function stacks(lab: TestLab, number: number): Promise<string> {
  const { execRoot } = lab.host(number);
  process.kill(await pidOf(lab, number), "SIGUSR1");
  const name = await eventually("stacks are written", async () =>
    (await readdir(execRoot)).find((file) => file.startsWith("weftd-stacks-")),
  );
  return await eventually("they are whole", async () => {
    const text = await readFile(join(execRoot, name), "utf8");
    return text.trimEnd().endsWith("}") ? text : undefined;
  });
}

const around = (text: string, value: string) => {
  const at = text.indexOf(value);
  return text.slice(Math.max(0, at - 120), at + value.length + 40);
};
