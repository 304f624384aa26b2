import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { chmod, glob, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { toolboxArchive } from "../../../../src/clients/lab/mod.ts";
import { DaemonHost, skipReason } from "../../../support/daemon-host.ts";
import { eventually } from "../../../support/lab.ts";
import { withActivatedSockets } from "../../../support/socket-activation.ts";
import { makeTlsFiles } from "../../../support/tls-files.ts";

// This test runs weftd as a service: TLS, sockets and notices of systemd, signals, reload, several runtimes.

const run = promisify(execFile);

test("weftd as a service", { skip: skipReason, timeout: 1_800_000 }, async (t) => {
  await using host = await DaemonHost.open();
  await writeFile(join(host.directory, "daemon.json"), "{}");
  await t.test("tcp:// with TLS, log lines of text, SIGUSR1", () => servesTls(host));
  await t.test("fd:// and the service manager", () => underServiceManager(host));
  await t.test("SIGHUP", () => reloads(host));
  await t.test("a runtime besides runc", (inner) => otherRuntime(host, inner));
  await t.test("another data root leaves the containers of the first one alone", () => otherDataRoot(host));
  await t.test("SIGTERM waits for a container that may take longer than weftd itself", () => slowContainer(host));
  await t.test("SIGTERM twice stops once", async () => {
    process.kill(host.pid, "SIGTERM");
    assert.equal(await host.signal("SIGTERM"), 0);
    assert.match(host.log, /"msg":"stopped"/);
  });
});

async function servesTls(host: DaemonHost): Promise<void> {
  const at = (name: string) => join(host.directory, name);
  await makeTlsFiles(at("tls"));
  const files = ["--tlscacert", at("tls/ca.pem"), "--tlscert", at("tls/server.pem"), "--tlskey", at("tls/server.key")];
  await host.start("-H", "tcp://127.0.0.1:2376", "--tlsverify", ...files, "--log-format", "text");
  assert.match(host.log, /^time="[^"]+" level=info msg="ready" .*$/m);
  assert.equal((await stat(at("sock"))).mode & 0o777, 0o660);

  const ask = async (name: string, ca = "ca") => {
    const tls = ["--tlsverify", "--tlscacert", at(`tls/${ca}.pem`)];
    const own = name === "" ? [] : ["--tlscert", at(`tls/${name}.pem`), "--tlskey", at(`tls/${name}.key`)];
    const docker = ["docker", "-H", "tcp://127.0.0.1:2376", ...tls, ...own, "version", "-f", "{{.Server.APIVersion}}"];
    return await run("nsenter", [`--net=/run/netns/${host.namespace}`, ...docker]).then(
      ({ stdout }) => stdout.trim(),
      (error: { readonly stderr: string }) => error.stderr,
    );
  };
  assert.equal(await ask("client"), "1.57");
  assert.match(await ask(""), /certificate required|client didn't provide a certificate/i);
  assert.match(await ask("stranger"), /certificate required|unknown certificate authority|unknown ca|bad certificate/i);
  assert.doesNotMatch(await ask("expired"), /^1\./);
  await host.until(/msg="a TLS handshake failed" reason="the client's certificate: .*CERT_HAS_EXPIRED/);
  assert.match(await ask("client", "other-ca"), /certificate signed by unknown authority|failed to verify/i);
  const plain = await run("nsenter", [
    ...[`--net=/run/netns/${host.namespace}`, "docker", "-H", "tcp://127.0.0.1:2376", "version"],
  ]).catch((error: { readonly stderr: string }) => error);
  assert.match(plain.stderr, /Client sent an HTTP request to an HTTPS server|malformed HTTP|EOF|connection reset/i);
  assert.match(host.log, /msg="a TLS handshake failed" reason="peer did not return a certificate"/);
  assert.equal(await ask("client"), "1.57", "none of them did any harm");

  process.kill(host.pid, "SIGUSR1");
  await host.until(/msg="stacks written" file=/);
  const [dump] = (await readdir(at("exec"))).filter((name) => name.startsWith("weftd-stacks-"));
  assert.ok(dump !== undefined);
  assert.equal((await stat(at(`exec/${dump}`))).mode & 0o077, 0);
  const report = JSON.parse(await readFile(at(`exec/${dump}`), "utf8")) as Record<string, unknown>;
  assert.ok("javascriptStack" in report && !("environmentVariables" in report));
  assert.equal(await host.signal("SIGINT"), 0);
}

const listen = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1]); print("listening", flush=True)
while True: print(s.recv(4096).decode().replace("\\n", " "), flush=True)
`;

async function underServiceManager(host: DaemonHost): Promise<void> {
  const at = (name: string) => join(host.directory, name);
  const manager = spawn("/usr/bin/python3", ["-c", listen, at("notify")], { stdio: ["ignore", "pipe", "inherit"] });
  let notifications = "";
  manager.stdout.on("data", (chunk: Buffer) => {
    notifications += String(chunk);
  });
  try {
    await eventually("the manager listens", async () => notifications !== "");
    host.environment = { NOTIFY_SOCKET: at("notify"), WATCHDOG_USEC: "1000000" };
    host.prefix = withActivatedSockets(at("activated"), 1);
    await host.start("-H", "fd://");
    await eventually("READY=1", async () => notifications.includes("READY=1"));
    const { stdout } = await run("docker", ["-H", `unix://${at("activated")}`, "version", "-f", "{{.Server.Os}}"]);
    assert.equal(stdout, "linux\n");
    const containerd = (await readFile(at("exec/containerd/containerd.pid"), "utf8")).trim();
    const inherited = await readFile(`/proc/${containerd}/environ`, "utf8");
    assert.match(inherited, /PATH=/);
    assert.doesNotMatch(inherited, /NOTIFY_SOCKET|LISTEN_|WATCHDOG_/);
    host.hangUp();
    await eventually("READY=1 again", async () => /RELOADING=1 MONOTONIC_USEC=\d+\nREADY=1/.test(notifications));
    assert.equal(await host.signal("SIGTERM"), 0);
    // It asks for time to move tasks, and then to stop containers.
    const stopping = "STOPPING=1\nEXTEND_TIMEOUT_USEC=120000000\nEXTEND_TIMEOUT_USEC=75000000\n";
    await eventually("STOPPING=1", async () => notifications.includes(stopping));
    assert.ok((await stat(at("activated"))).isSocket(), "the socket is systemd's to remove");
    host.environment = {};
    host.prefix = withActivatedSockets(at("activated2"), 2);
    const refused = await host.second("-H", "fd://lan");
    assert.match(refused.said, /cannot serve descriptor 4: it is not a unix socket, and without --tlsverify everybody/);
  } finally {
    host.prefix = [];
    host.environment = {};
    manager.kill();
  }
}

async function reloads(host: DaemonHost): Promise<void> {
  const file = join(host.directory, "daemon.json");
  const before = { labels: ["rack=1"], mtu: 1400, "insecure-registries": ["a.test"] };
  await writeFile(file, JSON.stringify(before));
  await host.start();
  const since = String(Math.floor(Date.now() / 1000) - 1);
  const after = {
    debug: true,
    labels: ["rack=2"],
    mtu: 1300,
    "live-restore": true,
    "shutdown-timeout": 7,
    "max-concurrent-downloads": 1,
    "max-concurrent-uploads": 2,
    "max-download-attempts": 9,
    "insecure-registries": ["b.test"],
    "registry-mirrors": ["https://mirror.test"],
    features: { cdi: false, odd: true },
    "default-shm-size": "32m",
    "default-ipc-mode": "shareable",
    dns: ["192.0.2.1"],
    runtimes: {
      counted: { path: join(host.directory, "counted") },
      flagged: { path: join(host.directory, "counted"), runtimeArgs: ["--rootless=false"] },
      shim: { runtimeType: "io.containerd.runc.v2", options: { BinaryName: join(host.directory, "counted") } },
    },
    "default-runtime": "counted",
  };
  await writeFile(file, JSON.stringify(after));
  host.hangUp();
  await host.until(/changed settings need a restart/);
  assert.match(host.log, /"settings":\["dns","mtu"\]/);
  assert.match(host.log, /--feature odd has no effect/);
  const format = "{{.Debug}} {{.Labels}} {{.LiveRestoreEnabled}} {{.RegistryConfig.Mirrors}} {{.DefaultRuntime}}";
  assert.equal((await host.docker("info", "-f", format)).trim(), "true [rack=2] true [https://mirror.test/] counted");
  const events = await host.docker("events", "--since", since, "--until", String(Math.ceil(Date.now() / 1000) + 1));
  const reload = events.split("\n").find((line) => line.includes("daemon reload")) ?? assert.fail(events);
  for (const value of [
    ...['labels=["rack=2"]', "live-restore=true", "shutdown-timeout=7", "debug=true", "default-runtime=counted"],
    ...["max-concurrent-downloads=1", "max-concurrent-uploads=2", "max-download-attempts=9"],
    ...['insecure-registries=["b.test"]', 'registry-mirrors=["https://mirror.test/"]'],
    ...["default-shm-size=33554432", "default-ipc-mode=shareable"],
  ]) {
    assert.ok(reload.includes(value), `${value} in ${reload}`);
  }
}

/** Uses another runtime in the daemon that was reloaded, so that the new settings are in force. */
async function otherRuntime(host: DaemonHost, t: TestContext): Promise<void> {
  const at = (name: string) => join(host.directory, name);
  const counted = `#!/bin/sh\necho "$*" >>${at("calls")}\nexec runc "$@"\n`;
  await writeFile(at("counted"), counted);
  await chmod(at("counted"), 0o755);
  await host.docker("import", await toolboxArchive(), "toolbox");
  const start = (...more: readonly string[]) =>
    host.docker("run", "--rm", "--net", "none", ...more, "toolbox", "echo", "hi");
  assert.equal(await start(), "hi\n");
  assert.match(await readFile(at("calls"), "utf8"), / create .* start /s);
  const calls = async () => [...(await readFile(at("calls"), "utf8")).matchAll(/ create /g)].length;
  assert.equal(await start("--runtime", "runc"), "hi\n");
  assert.equal(await calls(), 1, "runc itself was asked");
  assert.equal(await start("--runtime", "flagged"), "hi\n");
  assert.match(await readFile(at("calls"), "utf8"), /^--rootless=false .* create /m);
  assert.equal(await start("--runtime", "shim"), "hi\n");
  assert.equal(await calls(), 3);
  assert.equal(await host.docker("info", "-f", "{{.Runtimes.flagged.Args}}"), "[--rootless=false]\n");
  await assert.rejects(start("--runtime", "nope"), /unknown or invalid runtime name: nope/);
  const id = (await host.docker("create", "--runtime", "counted", "toolbox", "true")).trim();
  assert.equal(await host.docker("inspect", "-f", "{{.HostConfig.Runtime}}", id), "counted\n");

  await t.test("runc with --debug runs containers as the default runtime", async () => {
    const runtimes = { debugging: { path: "runc", runtimeArgs: ["--debug"] } };
    await writeFile(at("daemon.json"), JSON.stringify({ runtimes, "default-runtime": "debugging" }));
    host.hangUp();
    await eventually("it is the default runtime", async () =>
      (await host.docker("info", "-f", "{{.DefaultRuntime}}")).startsWith("debugging"),
    );
    await host.docker("run", "-d", "--name", "debugged", "toolbox", "sleep", "1000");
    assert.equal(await host.docker("exec", "debugged", "echo", "hi"), "hi\n");
    const running = (await host.docker("inspect", "-f", "{{.Id}}", "debugged")).trim();
    const bundle = (await Array.fromAsync(glob(at(`exec/containerd/*.task/*/${running}`))))[0] ?? assert.fail();
    assert.match(await readFile(join(bundle, "log.json"), "utf8"), /"level":"debug"/);
    await host.docker("rm", "-f", "debugged");
  });

  await t.test("a runtime that has gone is refused at the start", async () => {
    await writeFile(at("daemon.json"), "{}");
    host.hangUp();
    await eventually("the default runtime is runc again", async () =>
      (await host.docker("info", "-f", "{{.DefaultRuntime}}")).startsWith("runc"),
    );
    await assert.rejects(host.docker("start", id), /unknown or invalid runtime name: counted/);
    await host.docker("rm", id);
  });
}

async function slowContainer(host: DaemonHost): Promise<void> {
  const script = "trap 'sleep 3; exit 7' TERM; echo ready; while :; do sleep 0.1; done";
  await host.start("--shutdown-timeout", "1");
  await host.docker(
    "run",
    "-d",
    "--name",
    "slow",
    "--net",
    "none",
    "--stop-timeout",
    "60",
    "toolbox",
    "sh",
    "-c",
    script,
  );
  await eventually("it heeds signals", async () => (await host.docker("logs", "slow")) === "ready\n");
  await host.start();
  assert.equal(await host.docker("inspect", "-f", "{{.State.Status}} {{.State.ExitCode}}", "slow"), "exited 7\n");
  await host.docker("rm", "slow");
}

async function otherDataRoot(host: DaemonHost): Promise<void> {
  const at = (name: string) => join(host.directory, name);
  await host.start();
  const script = "echo woven >/cloth; exec sleep 1000";
  await host.docker("run", "-d", "--name", "keeps", "--net", "none", "toolbox", "sh", "-c", script);
  const pid = await host.docker("inspect", "-f", "{{.State.Pid}}", "keeps");

  assert.equal(await host.signal("SIGUSR2"), 0);
  const refused = await host.second("--data-root", at("empty"));
  assert.match(
    refused.said,
    /cannot use \S+\/empty as the data root: containerd \(process \d+\) still runs for \S+\/data;/,
  );

  // An outside containerd may serve several daemons.
  const outside = ["--exec-root", at("exec2"), "--containerd", at("exec/containerd/containerd.sock")];
  await host.start("--data-root", at("empty"), ...outside);
  assert.equal(await host.docker("ps", "-aq"), "");

  await host.start();
  assert.equal(await host.docker("inspect", "-f", "{{.State.Pid}}", "keeps"), pid);
  assert.equal(await host.docker("exec", "keeps", "cat", "/cloth"), "woven\n");
  await host.docker("rm", "-f", "keeps");
}
