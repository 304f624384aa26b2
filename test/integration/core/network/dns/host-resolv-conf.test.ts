// Tests that running containers follow the host's resolv.conf, and how `ndots` and search domains affect their names.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { eventually, withLab } from "../../../../support/lab.ts";

/**
 * Two name servers, 192.0.2.1 and 192.0.2.2, that answer every name below .test and the names `printer` and `dc.local`. The answer
 * tells the server: 198.51.100.1 or 198.51.100.2.
 */
const upstreams = `
const { decode, encode } = (await import(${JSON.stringify(import.meta.resolve("dns-packet"))})).default;
const { createSocket } = await import("node:dgram");
for (const last of [1, 2]) {
  const socket = createSocket("udp4");
  socket.on("message", (data, { address, port }) => {
    const { id, questions } = decode(data);
    const [{ name, type }] = questions;
    const isKnown = name.endsWith(".test") || name === "printer" || name === "dc.local";
    const answers = isKnown && type === "A" ? [{ type, name, ttl: 1, data: "198.51.100." + last }] : [];
    socket.send(encode({ type: "response", id, flags: isKnown ? 0x8180 : 0x8183, questions, answers }), port, address);
  });
  await new Promise((resolve) => socket.bind(53, "192.0.2." + last, resolve));
}
console.log("listening");
`;

/**
 * Answers like systemd-resolved's stub with a VPN's domain, by 198.51.100.53. It refuses names in .local, and those
 * without a dot that /etc/hosts lacks. Its argument is the host's own name.
 */
const stub = `
const { decode, encode } = (await import(${JSON.stringify(import.meta.resolve("dns-packet"))})).default;
const socket = (await import("node:dgram")).createSocket("udp4");
const hosts = new Map([["nas", "198.51.100.53"], ["peer.vpn", "198.51.100.53"], [process.argv[1], "127.0.1.1"]]);
socket.on("message", (data, { address, port }) => {
  const { id, questions } = decode(data);
  const [{ name, type }] = questions;
  const isRefused = !name.includes(".") || name.endsWith(".local");
  const failure = name === "bogus.test" ? 2 : isRefused ? 5 : 3;
  const answers = hosts.has(name) && type === "A" ? [{ type, name, ttl: 1, data: hosts.get(name) }] : [];
  const flags = 0x8180 | (hosts.has(name) ? 0 : failure);
  socket.send(encode({ type: "response", id, flags, questions, answers }), port, address);
});
socket.bind(53, "127.0.0.53", () => console.log("listening"));
`;

/** A name server that passes every query on to 127.0.0.11, and prints a line for it. */
const relay = `
const { createSocket } = await import("node:dgram");
const socket = createSocket("udp4");
socket.on("message", (data, { address, port }) => {
  console.log("query");
  const next = createSocket("udp4");
  next.once("message", (answer) => socket.send(answer, port, address, () => next.close()));
  next.send(data, 53, "127.0.0.11");
});
socket.bind(53, process.argv[1], () => console.log("listening"));
`;

/** Runs one of these programs in a network namespace. */
async function serve(namespacePath: string, program: string, ...words: readonly string[]) {
  const node = [process.execPath, "--input-type=module", "-e", program, ...words];
  const server = spawn("nsenter", [`--net=${namespacePath}`, ...node], { stdio: ["ignore", "pipe", "inherit"] });
  await Promise.race([once(server.stdout, "data"), once(server, "exit")]);
  assert.equal(server.exitCode, null, "the server has started");
  return server;
}

test("containers and the host's resolv.conf", async (t) => {
  await withLab("wresolv", 1, async (lab) => {
    const host = lab.host(1);
    // The host gets a resolv.conf of its own, in a mount namespace that its next containerd shares.
    const file = `${host.dataRoot}.resolv.conf`;
    await writeFile(file, "");
    const resolvedDirectory = `${host.dataRoot}.resolve`;
    await mkdir(resolvedDirectory, { recursive: true });
    const made = mkdirSync("/run/systemd/resolve", { recursive: true });
    t.after(() => made !== undefined && rmSync(made, { recursive: true }));
    process.kill(weftdIn(host.pidFile) ?? assert.fail("no weftd"), "SIGTERM");
    await eventually("weftd has ended", () => weftdIn(host.pidFile) === undefined);
    const script = 'mount --bind "$0" /etc/resolv.conf && mount --bind "$1" /run/systemd/resolve && shift && exec "$@"';
    await startHost(host, () => {}, {
      through: ["unshare", "--mount", "--propagation", "private", "sh", "-c", script, file, resolvedDirectory],
    });
    for (const address of ["192.0.2.1", "192.0.2.2", "198.51.100.1", "198.51.100.2", "198.51.100.53"]) {
      await lab.inHost(1, "ip", "addr", "add", `${address}/32`, "dev", "lo");
    }
    const hostNamespace = `/run/netns/${host.namespace}`;
    using _upstreams = await serve(hostNamespace, upstreams);

    const run = (name: string, ...options: readonly string[]) =>
      lab.ok(1, "run", "-d", "--name", name, "--stop-signal", "KILL", ...options, "toolbox", "sleep", "9999");
    /** The address that the container's C library finds. */
    const resolved = async (container: string, name: string) => {
      const { stdout } = await lab.docker(1, "exec", container, "ping", "-4", "-c1", "-w1", name);
      return /^PING \S+ \(([\d.]+)\)/.exec(stdout)?.[1];
    };
    const resolves = (container: string, name: string, address: string) =>
      eventually(`${container} finds ${name}`, async () => (await resolved(container, name)) === address);
    await lab.ok(1, "network", "create", "--subnet", "10.88.0.0/24", "back");
    await run("db", "--network", "back", "--ip", "10.88.0.50");
    await run("edited", "--network", "back");
    await lab.ok(1, "exec", "edited", "sh", "-c", "echo 'nameserver 192.0.2.2' >/etc/resolv.conf");
    await run("plain");
    await run("onhost", "--network", "host");

    await t.test("running containers follow it, also those that started while it was empty", async () => {
      for (const last of [1, 2]) {
        await writeFile(file, `nameserver 192.0.2.${last}\nsearch zone${last}.test\n`);
        for (const container of ["plain", "onhost", "db"]) {
          await eventually(`${container} has the new file`, async () =>
            (await lab.ok(1, "exec", container, "cat", "/etc/resolv.conf")).includes(`search zone${last}.test`),
          );
          await resolves(container, "wiki", `198.51.100.${last}`);
        }
      }
      assert.equal(await lab.ok(1, "exec", "edited", "cat", "/etc/resolv.conf"), "nameserver 192.0.2.2");
    });

    await t.test("with ndots:0, a name without a dot is forwarded", async () => {
      await run("zero", "--network", "back", "--dns-option", "ndots:0", "--dns-search", ".");
      assert.equal(await resolved("zero", "printer"), "198.51.100.2");
    });

    await t.test("with ndots:1, a container's name wins over a wildcard, and its full name does not", async () => {
      await run("one", "--network", "back", "--dns-option", "ndots:1");
      assert.equal(await resolved("one", "db"), "10.88.0.50");
      assert.equal(await resolved("one", "wiki"), "198.51.100.2");
      assert.equal(await resolved("one", "db.zone2.test"), "198.51.100.2");
    });

    await t.test("with systemd-resolved, the names of a VPN and of the uplinks resolve", async () => {
      const ownName = `${await lab.ok(1, "info", "-f", "{{.Name}}")}.test`;
      using server = await serve(hostNamespace, stub, ownName);
      await writeFile(`${resolvedDirectory}/resolv.conf`, "nameserver 192.0.2.1\nsearch vpn\n");
      await writeFile(file, "nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch .\n");
      await resolves("db", "peer.vpn", "198.51.100.53");
      for (const name of ["peer.", "nas."]) assert.equal(await resolved("db", name), "198.51.100.53", name);
      for (const name of ["printer", "dc.local", ownName]) {
        assert.equal(await resolved("db", name), "198.51.100.1", name);
      }
      assert.equal(await resolved("db", "bogus.test."), undefined, "the uplinks do not overrule a failure");
      await resolves("onhost", "peer.vpn", "198.51.100.53");
      await resolves("plain", "wiki.test", "198.51.100.1");
      for (const container of ["db", "onhost", "plain"]) {
        assert.doesNotMatch(await lab.ok(1, "exec", container, "cat", "/etc/resolv.conf"), /^search \.$/m, container);
      }

      server.kill();
      await once(server, "exit");
      assert.equal(await resolved("db", "wiki.test"), "198.51.100.1", "while it is stopped");
    });

    await t.test("a query does not circle if the host's server is a container that asks 127.0.0.11", async () => {
      const pid = await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "db");
      using server = await serve(`/proc/${pid}/ns/net`, relay, "10.88.0.50");
      let output = "";
      server.stdout.on("data", (chunk) => (output += chunk));
      await writeFile(`${resolvedDirectory}/resolv.conf`, "nameserver 10.88.0.50\nnameserver 192.0.2.2\n");
      await resolves("db", "wiki.test", "198.51.100.2");
      server.kill();
      await once(server, "close");
      const queries = output.split("\n").length - 1;
      assert.ok(queries > 0 && queries < 50, `${queries} queries`);
    });

    await t.test("with a short timeout and two silent servers, a new container finds what the host finds", async () => {
      await lab.inHost(1, "ip", "addr", "add", "192.0.2.3/32", "dev", "lo");
      const drop = "ip daddr { 192.0.2.1, 192.0.2.3 } drop";
      await lab.inHost(1, "nft", `table ip silent { chain in { type filter hook input priority 0; ${drop}; }; }`);
      await writeFile(file, `${[1, 3, 2].map((last) => `nameserver 192.0.2.${last}\n`).join("")}options timeout:2\n`);
      for (const network of ["host", "back"]) {
        await run(`new-${network}`, "--network", network);
        assert.equal(await resolved(`new-${network}`, "wiki.test"), "198.51.100.2", network);
      }
    });
  });
});
