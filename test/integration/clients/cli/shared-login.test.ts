// weft and the docker command that it starts, against OpenSSH on loopback. Behind it is weftd's API server with routes
// of the test, or a stand-in for release 0.7.0.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { appendFile, mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { buffer, text } from "node:stream/consumers";
import { test } from "node:test";
import { promisify } from "node:util";
import { callDaemon, dockerEnvironment, upgradeAtDaemon } from "../../../../src/clients/cli/daemon.ts";
import { json } from "../../../../src/lib/api/call.ts";
import { silentLog } from "../../../../src/lib/base/log.ts";
import { encodeFrame } from "../../../../src/lib/wire/http/mod.ts";
import { fakeModules } from "../../../../src/server/api/fake.ts";
import type { Route } from "../../../../src/server/api/modules.ts";
import { weftConnectionRoutes } from "../../../../src/server/api/routes/weft-connections.ts";
import { openApi } from "../../../../src/server/api/server.ts";
import { weft } from "../../../support/doctor.ts";
import { command, eventually } from "../../../support/lab.ts";
import { prepareSshd } from "../../../support/sshd.ts";

const hardened = "DisableForwarding yes\nMaxSessions 1";
const counts = encodeFrame(2, Buffer.from('{"droppedPackets":1}'));

/** Sends back what it gets, and ends after its client. */
const echo: Route = {
  method: "POST",
  path: "/echo",
  async hijack(_call, _modules, accept) {
    const { stream, closed } = accept(true);
    stream.pipe(stream);
    await closed;
    return undefined;
  },
};

function serve(path: string, routes: readonly Route[], signal: AbortSignal) {
  const info: Route = { method: "GET", path: "/info", handle: () => json({ ID: "one" }) };
  const listeners = [{ kind: "unix", path: `${path}/api`, group: "" }] as const;
  const all = [...weftConnectionRoutes, info, echo, ...routes];
  return openApi({ modules: fakeModules(), listeners, log: silentLog, routes: all }, signal);
}

test("with one session and no forwarding, all connections of a command share a login", async (t) => {
  await using stack = new AsyncDisposableStack();
  const port = 20225;
  const { path, key } = await startSshd(stack, { port, settings: hardened });
  const environment = { ...process.env, DOCKER_HOST: `ssh://shop@127.0.0.1:${port}${path}/api` };

  const clients = 16;
  const allHaveCome = Promise.withResolvers<void>();
  let waiting = 0;
  const list: Route = {
    method: "GET",
    path: "/containers/json",
    async handle() {
      waiting += 1;
      if (waiting === clients) allHaveCome.resolve();
      await allHaveCome.promise;
      return json([]);
    },
  };
  const hasLeft = Promise.withResolvers<void>();
  const stuck: Route = {
    method: "POST",
    path: "/stuck",
    async hijack(_call, _modules, accept) {
      await accept(true).closed;
      hasLeft.resolve();
      return undefined;
    },
  };
  let api = await serve(path, [list, stuck], t.signal);
  stack.defer(() => api[Symbol.asyncDispose]());

  const info = () => callDaemon("/info", environment, t.signal);
  assert.deepEqual(await Promise.all([info(), info()]), [{ ID: "one" }, { ID: "one" }]);
  // From here on, a further login fails.
  await writeFile(`${key}.pub`, "");

  await t.test("those of the docker command", async () => {
    const env = await dockerEnvironment(environment, t.signal);
    await Promise.all(Array.from({ length: clients }, () => promisify(execFile)("docker", ["ps"], { env })));
    assert.equal(waiting, clients);
  });

  await t.test("200 streams, each of which ends one direction first", async () => {
    const sockets = await Promise.all(
      Array.from({ length: 200 }, () => upgradeAtDaemon("/echo", environment, t.signal)),
    );
    const echoes = await Promise.all(sockets.map((socket, index) => text(socket.end(`line ${index}`))));
    assert.deepEqual(
      echoes,
      Array.from(sockets.keys(), (index) => `line ${index}`),
    );
  });

  await t.test("64 MB pass a stream that nobody reads, and weftd notices when that one is closed", async () => {
    const data = randomBytes(64 << 20);
    const unread = await upgradeAtDaemon("/stuck", environment, t.signal);
    unread.write(data);
    const socket = await upgradeAtDaemon("/echo", environment, t.signal);
    assert.ok((await buffer(socket.end(data))).equals(data));
    unread.destroy();
    await hasLeft.promise;
  });

  await t.test("a restart of weftd ends its streams, and the login stays", async () => {
    const socket = await upgradeAtDaemon("/echo", environment, t.signal);
    await api[Symbol.asyncDispose]();
    assert.equal(await text(socket), "");
    api = await serve(path, [], t.signal);
    assert.deepEqual(await info(), { ID: "one" });
  });
});

test("with one session and no forwarding, a capture of 30 tasks gets its counts after Ctrl-C", async (t) => {
  await using stack = new AsyncDisposableStack();
  const port = 20226;
  const { path } = await startSshd(stack, { port, settings: hardened });

  const capture: Route = {
    method: "POST",
    path: "/weft/containers/{id}/capture",
    async hijack(_call, _modules, accept) {
      const { stream, closed } = accept(false);
      stream.once("end", () => stream.end(counts)).resume();
      await closed;
      return undefined;
    },
  };
  const tasks: Route = { method: "GET", path: "/{any...}", handle: () => json({ tasks: tasksOf(30) }) };
  stack.use(await serve(path, [capture, tasks], t.signal));
  await interruptCapture(stack, { url: `ssh://shop@127.0.0.1:${port}${path}/api`, tasks: 30 });
});

for (const [forwarding, clients, firstPort] of [
  ["yes", 12, 20221],
  ["no", 3, 20222],
] as const) {
  test(`with 0.7.0 and AllowStreamLocalForwarding ${forwarding}, ${clients} connections at once share a login`, async (t) => {
    await using stack = new AsyncDisposableStack();
    const port = firstPort;
    const { path, key } = await startSshd(stack, { port, settings: `AllowStreamLocalForwarding ${forwarding}` });

    const waiting: (() => void)[] = [];
    const daemon = createServer(({ url }, response) => {
      if (!url?.endsWith("/containers/json")) response.end('{"ID":"one"}');
      else if (waiting.push(() => response.end("[]")) === clients) for (const respond of waiting) respond();
    });
    stack.defer(() => daemon.close().closeAllConnections());
    await once(daemon.listen(`${path}/api`), "listening");

    const environment = { ...process.env, DOCKER_HOST: `ssh://shop@127.0.0.1:${port}${path}/api` };
    await callDaemon("/info", environment, t.signal);
    const env = await dockerEnvironment(environment, t.signal);
    // From here on, a further login fails.
    await writeFile(`${key}.pub`, "");
    await Promise.all(Array.from({ length: clients }, () => promisify(execFile)("docker", ["ps"], { env })));
    assert.equal(waiting.length, clients);
  });

  test(`with 0.7.0 and AllowStreamLocalForwarding ${forwarding}, a capture of ${clients} tasks gets its counts after Ctrl-C`, async () => {
    await using stack = new AsyncDisposableStack();
    const port = firstPort + 2;
    const { path } = await startSshd(stack, { port, settings: `AllowStreamLocalForwarding ${forwarding}` });

    const tasks = tasksOf(clients);
    const daemon = createServer((_request, response) => response.end(JSON.stringify({ ID: "one", tasks })));
    daemon.on("upgrade", ({ url }, socket) => {
      if (url === "/weft/connections") return void socket.end("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n");
      stack.defer(() => void socket.destroy());
      socket.write("HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
      socket.once("end", () => socket.end(counts)).resume();
    });
    stack.defer(() => daemon.close().closeAllConnections());
    await once(daemon.listen(`${path}/api`), "listening");

    await interruptCapture(stack, { url: `ssh://shop@127.0.0.1:${port}${path}/api`, tasks: clients });
  });
}

function tasksOf(count: number): readonly object[] {
  const task = { service: "web", node: "one", state: "running" };
  return Array.from({ length: count }, (_, slot) => ({ ...task, slot, name: `web.${slot}` }));
}

async function interruptCapture(
  stack: AsyncDisposableStack,
  { url, tasks }: { readonly url: string; readonly tasks: number },
): Promise<void> {
  const words = [`DOCKER_HOST=${url}`, ...weft, "capture", "web"];
  const client = spawn("env", words, { detached: true });
  stack.defer(() => void client.kill("SIGKILL"));
  let stderr = "";
  client.stderr.on("data", (chunk: Buffer) => (stderr += chunk));
  await eventually("it captures", () => stderr.includes("Capturing") || client.exitCode !== null);
  assert.match(stderr, /^Capturing/m);

  // A terminal sends it to the whole process group.
  process.kill(-Number(client.pid), "SIGINT");
  await eventually("it prints its counts", () => stderr.includes("Packets:"));
  assert.match(stderr, new RegExp(`^Packets: 0 captured, ${tasks} dropped\\.$`, "m"));
  assert.doesNotMatch(stderr, /Session open refused/);
  await eventually("it ends", () => client.exitCode === 0);
}

/** Starts sshd, and puts an ssh that can log in there on the PATH. */
async function startSshd(
  stack: AsyncDisposableStack,
  { port, settings }: { readonly port: number; readonly settings: string },
) {
  const { path } = stack.use(await mkdtempDisposable("/tmp/weft-login-"));
  const {
    words: [program = "", ...args],
    key,
    hostKey,
  } = await prepareSshd(path, `127.0.0.1:${port}`);
  await appendFile(`${path}/sshd_config`, `\n${settings}\n`);
  stack.adopt(spawn(program, args, { stdio: "ignore" }), (child) => void child.kill("SIGKILL"));
  await eventually("sshd listens", async () => (await command(["ss", "-Hltn", `sport = :${port}`])).stdout !== "");
  await writeFile(`${path}/known`, `[127.0.0.1]:${port} ${await readFile(`${hostKey}.pub`, "utf8")}`);
  const ssh = `#!/bin/sh\nexec /usr/bin/ssh -F /dev/null -i ${key} -o BatchMode=yes -o UserKnownHostsFile=${path}/known "$@"`;
  await writeFile(`${path}/ssh`, ssh, { mode: 0o700 });
  process.env["PATH"] = `${path}:${process.env["PATH"]}`;
  return { path, key };
}
