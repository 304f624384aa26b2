// Tests network and IPAM plugins: the example plugin runs under weftd and under a real dockerd. Both must ask it the
// same, and show the same.
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { startDetached } from "../../../../../../src/clients/host/mod.ts";
import { startHost } from "../../../../../../src/clients/lab/mod.ts";
import { type Dockerd, withDockerd } from "../../../../../support/dockerd.ts";
import { command, eventually, type TestLab, withLab } from "../../../../../support/lab.ts";

const example = fileURLToPath(new URL("../../../../../../examples/network-plugin/plugin.mjs", import.meta.url));

type Engine = Pick<Dockerd, "docker" | "ok" | "namespace">;

/** A running example plugin in an engine's network namespace. */
interface Plugin {
  readonly name: string;
  start(): Promise<void>;
  stop(): Promise<void>;
  /** The methods that were called, in order, without those that only greet and request abilities. */
  calls(): readonly string[];
  /** The ports of containers that the plugin was sent, for each endpoint. */
  exposed(): readonly unknown[];
  state(): { networks: object; endpoints: object; pools: Record<string, { readonly taken: readonly string[] }> };
}

async function withPlugin(name: string, engine: Engine, body: (plugin: Plugin) => Promise<void>): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "weft-plugin-"));
  const socket = `/run/docker/plugins/${name}.sock`;
  const log = join(directory, "log");
  const lines = () => readFileSync(log, "utf8").trim().split("\n");
  const begun = () => lines().filter((line) => line.includes("listening")).length;
  const start = async () => {
    const before = existsSync(log) ? begun() : 0;
    const words = [process.execPath, example, "--socket", socket, "--state", join(directory, "state.json")];
    startDetached(["nsenter", `--net=/run/netns/${engine.namespace}`, ...words], log);
    await eventually("the plugin listens", async () => begun() > before);
  };
  const end = () => command(["pkill", "-f", `plugin.mjs --socket ${socket}`]);
  const stop = async () => {
    await end();
    await eventually("the plugin has ended", () => !existsSync(socket));
  };
  const quiet = /Activate|GetCapabilities|GetDefaultAddressSpaces|EndpointOperInfo/;
  try {
    await start();
    await body({
      name,
      start,
      stop,
      calls: () =>
        lines()
          .map((line) => (JSON.parse(line) as { readonly method?: string }).method ?? "")
          .filter((method) => method !== "" && !quiet.test(method)),
      exposed: () =>
        lines()
          .map((line) => JSON.parse(line) as { readonly method?: string; readonly Options?: Record<string, unknown> })
          .filter(({ method }) => method === "NetworkDriver.CreateEndpoint")
          .map(({ Options }) => Options?.["com.docker.network.endpoint.exposedports"]),
      state: () => JSON.parse(readFileSync(join(directory, "state.json"), "utf8")),
    });
  } catch (error) {
    const tail = (await readFile(log, "utf8").catch(() => "")).split("\n").slice(-12).join("\n");
    throw new Error(`${error instanceof Error ? error.message : String(error)}\nthe plugin's log ends with:\n${tail}`, {
      cause: error,
    });
  } finally {
    await end();
    rmSync(socket, { force: true });
    await rm(directory, { recursive: true });
  }
}

/** Does what users do with a plugin. Returns everything that can be seen of it. */
async function everyday({ ok, docker }: Engine, plugin: Plugin): Promise<unknown> {
  const { name } = plugin;
  const seen: Record<string, unknown> = {};
  const driver = ["-d", name, "--ipam-driver", name];
  const subnet = ["--subnet", "10.213.9.0/24", "--aux-address", "kept=10.213.9.2"];
  await ok("network", "create", ...driver, ...subnet, "-o", "example.route=192.0.2.0/24", "crafted");
  const format = "{{.Driver}} {{.IPAM.Driver}} {{range .IPAM.Config}}{{.Subnet}} {{.Gateway}}{{end}}";
  seen["network"] = (await ok("network", "inspect", "-f", format, "crafted")).replaceAll(name, "NAME");
  const run = (container: string, ...more: readonly string[]) =>
    ok("run", "-d", "--name", container, ...more, "toolbox", "sleep", "1000");
  await run("one", "--network", "crafted", "--expose", "7000/udp");
  await run("two", "--network", "crafted", "--ip", "10.213.9.77", "--mac-address", "02:00:00:00:77:77");
  seen["routes"] = await ok("exec", "one", "ip", "route");
  seen["two"] = (
    await ok("exec", "two", "sh", "-c", "ip -o -4 addr show eth0; cat /sys/class/net/eth0/address")
  ).replace(/^\d+/, "N");
  seen["ping by name"] = (await ok("exec", "one", "ping", "-c1", "-W3", "two")).match(/\d+% packet loss/)?.[0];
  await ok("run", "-d", "--name", "three", "toolbox", "sleep", "1000");
  await ok("network", "connect", "--alias", "third", "crafted", "three");
  seen["connected"] = (await ok("exec", "one", "ping", "-c1", "-W3", "third")).match(/\d+% packet loss/)?.[0];
  seen["interfaces"] = await ok("exec", "three", "ls", "/sys/class/net");
  await ok("network", "disconnect", "crafted", "three");
  seen["disconnected"] = await ok("exec", "three", "ls", "/sys/class/net");
  seen["busy"] = (await docker("network", "rm", "crafted")).code;
  await ok("rm", "-f", "one", "two", "three");
  await ok("network", "rm", "crafted");
  seen["left"] = plugin.state();
  seen["exposed"] = plugin.exposed();
  // The engines may release things in different orders.
  seen["calls"] = [...plugin.calls()].sort((a, b) => (a < b ? -1 : 1));

  const refusing = (method: string, network: string) =>
    docker("network", "create", ...driver, "-o", `example.refuse=${method}`, network);
  const text = (output: string) => /remote: .*/.exec(output)?.[0];
  seen["refused network"] = text((await refusing("CreateNetwork", "refused")).output);
  seen["refused is"] = await ok("network", "ls", "-qf", "name=refused");
  for (const method of ["CreateEndpoint", "Join"]) {
    await refusing(method, "half");
    seen[method] = text((await docker("run", "--rm", "--network", "half", "toolbox", "true")).output);
    await ok("network", "rm", "half");
  }
  const double = (network: string) => docker("network", "create", ...driver, "--subnet", "10.213.50.0/24", network);
  await double("once");
  seen["taken"] = text((await double("twice")).output);
  await ok("network", "rm", "once");
  return seen;
}

test("the example plugin is driven by weftd as by dockerd", async () => {
  let theirs: unknown;
  await withDockerd({ name: "wplugdk", version: "28" }, async (dockerd) => {
    await withPlugin("wexdocker", dockerd, async (plugin) => {
      theirs = await everyday(dockerd, plugin);
    });
  });
  await withLab("wplug", 1, async (lab) => {
    const engine: Engine = {
      docker: (...args) => lab.docker(1, ...args),
      ok: (...args) => lab.ok(1, ...args),
      namespace: lab.host(1).namespace,
    };
    await withPlugin("wexweft", engine, async (plugin) => {
      const ours = await everyday(engine, plugin);
      assert.deepEqual(ours, theirs);
      assert.deepEqual((ours as { readonly left: unknown }).left, { networks: {}, endpoints: {}, pools: {} });
      await removalRefused(engine, plugin);
      await awayAndBack(lab, engine, plugin);
    });
  });
});

/** If a plugin refuses to remove a network, the user learns of it. dockerd forgets the network all the same. */
async function removalRefused({ ok, docker }: Engine, { name }: Plugin): Promise<void> {
  await ok("network", "create", "-d", name, "-o", "example.refuse=DeleteNetwork", "stuck");
  assert.match((await docker("network", "rm", "stuck")).output, /remote: DeleteNetwork was refused, as asked/);
  assert.equal(await ok("network", "inspect", "-f", "{{.Name}}", "stuck"), "stuck");
}

/**
 * The plugin is away while containers end and weftd is killed. Traffic goes on, and the plugin learns of everything
 * later.
 */
async function awayAndBack(lab: TestLab, { ok, docker }: Engine, plugin: Plugin): Promise<void> {
  const { name } = plugin;
  await ok("network", "create", "-d", name, "--ipam-driver", name, "bumpy");
  await ok("run", "-d", "--name", "first", "--network", "bumpy", "toolbox", "sleep", "1000");
  await ok("run", "-d", "--name", "second", "--network", "bumpy", "toolbox", "sleep", "1000");
  await plugin.stop();
  await ok("rm", "-f", "second");
  await killWeftd(lab);
  const missing = await docker("run", "--rm", "--network", "bumpy", "toolbox", "true");
  assert.match(missing.output, new RegExp(`could not find plugin ${name} in v1 plugin registry: plugin not found`));
  const address = await ok("exec", "first", "sh", "-c", "ip -o -4 addr show eth0 | grep -o '10[.0-9]*' | head -1");
  const bystander = await docker("network", "create", "unconcerned");
  assert.equal(bystander.code, 0, bystander.output);
  await plugin.start();
  await eventually("the plugin hears of the container that went", async () => {
    const { endpoints, pools } = plugin.state();
    const taken = Object.values(pools).flatMap((pool) => pool.taken);
    return Object.keys(endpoints).length === 1 && taken.length === 2 && taken.includes(address);
  });
  await ok("run", "-d", "--name", "third", "--network", "bumpy", "toolbox", "sleep", "1000");
  assert.match(await ok("exec", "third", "ping", "-c1", "-W3", "first"), / 0% packet loss/);
  await ok("rm", "-f", "first", "third");
  await ok("network", "rm", "bumpy");
  assert.deepEqual(plugin.state().endpoints, {});
  assert.deepEqual(plugin.state().pools, {});
}

async function killWeftd(lab: TestLab): Promise<void> {
  const pid = Number(await readFile(lab.host(1).pidFile, "utf8"));
  process.kill(pid, "SIGKILL");
  await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
  await startHost(lab.host(1), () => {}, {});
}
