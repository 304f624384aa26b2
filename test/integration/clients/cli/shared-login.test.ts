// The docker command that weft starts, against OpenSSH on loopback and a stand-in for the daemon.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFile, mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { test } from "node:test";
import { promisify } from "node:util";
import { dockerEnvironment } from "../../../../src/clients/cli/daemon.ts";
import { encodeFrame } from "../../../../src/lib/wire/http/mod.ts";
import { weft } from "../../../support/doctor.ts";
import { command, eventually } from "../../../support/lab.ts";
import { prepareSshd } from "../../../support/sshd.ts";

for (const [forwarding, clients, firstPort] of [
  ["yes", 12, 20221],
  ["no", 3, 20222],
] as const) {
  test(`with AllowStreamLocalForwarding ${forwarding}, ${clients} connections at once share a login`, async (t) => {
    await using stack = new AsyncDisposableStack();
    const port = firstPort;
    const { path, key } = await startSshd(stack, { port, forwarding });

    const waiting: (() => void)[] = [];
    const daemon = createServer(({ url }, response) => {
      if (!url?.endsWith("/containers/json")) response.end('{"ID":"one"}');
      else if (waiting.push(() => response.end("[]")) === clients) for (const respond of waiting) respond();
    });
    stack.defer(() => daemon.close().closeAllConnections());
    await once(daemon.listen(`${path}/api`), "listening");

    const env = await dockerEnvironment(
      { ...process.env, DOCKER_HOST: `ssh://shop@127.0.0.1:${port}${path}/api` },
      t.signal,
    );
    // From here on, a further login fails.
    await writeFile(`${key}.pub`, "");
    await Promise.all(Array.from({ length: clients }, () => promisify(execFile)("docker", ["ps"], { env })));
    assert.equal(waiting.length, clients);
  });

  test(`with AllowStreamLocalForwarding ${forwarding}, a capture of ${clients} tasks gets its counts after Ctrl-C`, async () => {
    await using stack = new AsyncDisposableStack();
    const port = firstPort + 2;
    const { path } = await startSshd(stack, { port, forwarding });

    const task = { service: "web", node: "one", state: "running" };
    const tasks = Array.from({ length: clients }, (_, slot) => ({ ...task, slot, name: `web.${slot}` }));
    const daemon = createServer((_request, response) => response.end(JSON.stringify({ ID: "one", tasks })));
    daemon.on("upgrade", (_request, socket) => {
      stack.defer(() => void socket.destroy());
      socket.write("HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
      socket.once("end", () => socket.end(encodeFrame(2, Buffer.from('{"droppedPackets":1}')))).resume();
    });
    stack.defer(() => daemon.close().closeAllConnections());
    await once(daemon.listen(`${path}/api`), "listening");

    const words = [`DOCKER_HOST=ssh://shop@127.0.0.1:${port}${path}/api`, ...weft, "capture", "web"];
    const client = spawn("env", words, { detached: true });
    stack.defer(() => void client.kill("SIGKILL"));
    let stderr = "";
    client.stderr.on("data", (chunk: Buffer) => (stderr += chunk));
    await eventually("it captures", () => stderr.includes("Capturing") || client.exitCode !== null);
    assert.match(stderr, /^Capturing/m);

    // A terminal sends it to the whole process group.
    process.kill(-Number(client.pid), "SIGINT");
    await eventually("it prints its counts", () => stderr.includes("Packets:"));
    assert.match(stderr, new RegExp(`^Packets: 0 captured, ${clients} dropped\\.$`, "m"));
    assert.doesNotMatch(stderr, /Session open refused/);
    await eventually("it ends", () => client.exitCode === 0);
  });
}

/** Starts sshd, and puts an ssh that can log in there on the PATH. */
async function startSshd(
  stack: AsyncDisposableStack,
  { port, forwarding }: { readonly port: number; readonly forwarding: string },
) {
  const { path } = stack.use(await mkdtempDisposable("/tmp/weft-login-"));
  const {
    words: [program = "", ...args],
    key,
    hostKey,
  } = await prepareSshd(path, `127.0.0.1:${port}`);
  await appendFile(`${path}/sshd_config`, `\nAllowStreamLocalForwarding ${forwarding}\n`);
  stack.adopt(spawn(program, args, { stdio: "ignore" }), (child) => void child.kill("SIGKILL"));
  await eventually("sshd listens", async () => (await command(["ss", "-Hltn", `sport = :${port}`])).stdout !== "");
  await writeFile(`${path}/known`, `[127.0.0.1]:${port} ${await readFile(`${hostKey}.pub`, "utf8")}`);
  const ssh = `#!/bin/sh\nexec /usr/bin/ssh -F /dev/null -i ${key} -o BatchMode=yes -o UserKnownHostsFile=${path}/known "$@"`;
  await writeFile(`${path}/ssh`, ssh, { mode: 0o700 });
  process.env["PATH"] = `${path}:${process.env["PATH"]}`;
  return { path, key };
}
