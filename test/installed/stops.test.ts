// Stops the engine in each usual way, and compares what runs meanwhile and afterwards with Docker's package.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type BootedHost, BootedHosts, dockerPackages, enginePackages } from "../support/booted-host.ts";
import { currentPackage, importToolbox, installWithDpkg, previousCommit, releasedPackage } from "./weft-package.ts";

const containers = {
  plain: "",
  always: "--restart always",
  "unless-stopped": "--restart unless-stopped",
  "on-failure": "--restart on-failure",
  "stopped-always": "--restart always",
  "stopped-unless": "--restart unless-stopped",
};
const services = {
  replicated: "",
  global: "--mode global",
  database: "--mount src=rows,dst=/rows",
  once: "--restart-condition none",
};

/** Each container's first process has the container's name as its last word. */
const program = (name: string) => `toolbox sh -c 'trap "exit 3" TERM; sleep 100000 & wait' workload:${name}`;
const processes = 'ps -eo pid=,args= | awk \'$2 == "sh" && sub(/^workload:/, "", $NF) { print $NF, $1 }\' | sort';
const names = `${processes} | cut -d ' ' -f 1`;
/** As in Docker, the policy `always` starts a stopped container with the daemon. */
const keptProcesses = `${processes} | grep -v ^stopped-always`;
const taskProcesses = `${processes} | grep -E '^(${Object.keys(services).join("|")}) '`;

const stops = {
  "systemctl stop": "systemctl stop docker",
  "service stop": "service docker stop",
  SIGTERM: `mkdir -p /run/systemd/system/docker.service.d
    printf '[Service]\\nRestart=no\\n' >/run/systemd/system/docker.service.d/once.conf; systemctl daemon-reload
    pid=$(systemctl show -P MainPID docker); kill $pid; tail --pid $pid -f /dev/null
    rm /run/systemd/system/docker.service.d/once.conf; systemctl daemon-reload`,
};

interface Outcome {
  readonly whileStopped: string;
  readonly afterStart: string;
}

async function createWorkload(host: BootedHost): Promise<void> {
  await importToolbox(host);
  await host.ok(`docker swarm init --advertise-addr ${host.address}`);
  for (const [name, options] of Object.entries(containers)) {
    await host.ok(`docker create --name ${name} ${options} ${program(name)}`);
  }
  for (const [name, options] of Object.entries(services)) {
    await host.ok(`docker service create -d --no-resolve-image --name ${name} ${options} ${program(name)}`);
  }
}

async function startWorkload(host: BootedHost): Promise<void> {
  await host.until("docker service ls -q | wc -l", String(Object.keys(services).length));
  await host.ok(`docker start ${Object.keys(containers).join(" ")}; docker stop stopped-always stopped-unless
    ${names} | grep -qx once || docker service update -d --force once`);
  const running = [...Object.keys(containers), ...Object.keys(services)].filter((name) => !name.startsWith("stopped"));
  await host.until(names, running.sort((a, b) => (a < b ? -1 : 1)).join("\n"));
}

async function stopAndStart(host: BootedHost, stop: string, start = "systemctl start docker"): Promise<Outcome> {
  await startWorkload(host);
  await host.ok(stop);
  const whileStopped = await host.ok(names);
  await host.ok(start);
  // Containers with a restart policy start before the tasks, which wait for their restart delay.
  await host.until(`${names} | grep -cxE 'replicated|global|database'`, "3");
  return { whileStopped, afterStart: await host.ok(names) };
}

test("a stop ends what Docker's ends, and a restart or an upgrade keeps the tasks", async (t) => {
  await using hosts = await BootedHosts.open("stops");
  const current = await currentPackage();
  const docker = await hosts.boot("docker", "trixie", dockerPackages);
  await createWorkload(docker);
  const expected = new Map<string, Outcome>();
  for (const stop of Object.values(stops)) expected.set(stop, await stopAndStart(docker, stop));
  t.diagnostic(`Docker: ${JSON.stringify([...expected.values()])}`);

  const checkStops = async (host: BootedHost, chosen: readonly string[]) => {
    for (const stop of chosen) assert.deepEqual(await stopAndStart(host, stop), expected.get(stop), stop);
  };
  const checkRestarts = async (host: BootedHost) => {
    await startWorkload(host);
    const tasks = await host.ok(taskProcesses);
    for (const restart of ["weft restart", "systemctl restart docker", "systemctl try-restart weftd"]) {
      await host.ok(restart);
      assert.equal(await host.ok(taskProcesses), tasks, restart);
    }
  };

  // All ways end in the same signal to weftd. These two find it by a name that Docker's package has too.
  await t.test("on a migrated host", async () => {
    await installWithDpkg(docker, current);
    await docker.ok("weft take-over");
    await checkStops(docker, [stops["systemctl stop"], stops["service stop"]]);
    await checkRestarts(docker);
  });
  await docker.destroy();

  await t.test("on an upgraded host", async () => {
    const host = await hosts.boot("upgraded", "trixie", enginePackages);
    await installWithDpkg(host, await releasedPackage(previousCommit));
    await createWorkload(host);
    await startWorkload(host);
    const before = await host.ok(keptProcesses);
    await installWithDpkg(host, current);
    assert.equal(await host.ok(keptProcesses), before);
    await checkRestarts(host);
    // After this stop, nothing runs that the earlier release has started, and the host is like a new one.
    await checkStops(host, [stops["systemctl stop"]]);
    await host.destroy();
  });

  const host = await hosts.boot("new", "trixie", enginePackages);
  await t.test("on a new host", async () => {
    await installWithDpkg(host, current);
    await createWorkload(host);
    await checkStops(host, Object.values(stops));
    assert.deepEqual(await stopAndStart(host, "weft down", "weft up"), expected.get(stops["systemctl stop"]));
    await checkRestarts(host);
  });

  await t.test("with live-restore only weft down --all ends them", async () => {
    host.write("/etc/docker/daemon.json", '{ "live-restore": true }');
    await host.ok("weft restart");
    await startWorkload(host);
    const before = await host.ok(keptProcesses);
    for (const stop of [...Object.values(stops), "weft down"]) {
      await host.ok(stop);
      await host.ok("weft up");
      assert.equal(await host.ok(keptProcesses), before, stop);
    }
    await host.ok("weft down --all");
    assert.equal(await host.ok(processes), "");
  });
});
