import { spawn } from "node:child_process";
import { home } from "../../lib/base/installation.ts";
import { allNeeding, type ParsedArguments } from "./command.ts";
import { oneOf, wholeNumber } from "./option-values.ts";

const seed = {
  about: "the random seed (default: random)",
  value: "N",
  takes: wholeNumber,
};
const managers = { about: "how many hosts are managers (default 3)", value: "COUNT", takes: wholeNumber };
const minutes = (usual: number) => ({ about: `how long to run (default ${usual})`, value: "M", takes: wholeNumber });
const hosts = (usual: number) => ({
  about: `the number of hosts (default ${usual})`,
  value: "COUNT",
  takes: wholeNumber,
});

/** These options, if they were given, as flags for a script. */
function flagsOf(given: ParsedArguments, ...names: readonly string[]): readonly string[] {
  return names.flatMap((name) => (given.value(name) === undefined ? [] : `--${name}=${given.value(name)}`));
}

function switchesOf(given: ParsedArguments, ...names: readonly string[]): readonly string[] {
  return names.filter((name) => given.has(name)).map((name) => `--${name}`);
}

/** Commands that run a script of this project. */
export const scriptCommands = allNeeding("sources", [
  {
    name: "test",
    summary: "Run the checks, the unit tests and the most important integration tests",
    details:
      "`all` runs every test but those in emulated machines, `kernel` runs those, and `changed` the tests for the sources that you changed. `failed` repeats the files that failed or did not finish. The long suites continue where they stopped, if the source is the same. Part of a path, such as network/dns, selects the matching files. Part of a test name can follow.",
    takes: [
      { name: "WHAT", about: "all, kernel, changed, failed, a part, or a path", isOptional: true, isRepeated: true },
    ],
    options: {
      status: { about: "run nothing, and list the files that have not passed on this source" },
      again: { about: "in a long suite, also repeat the files that have passed on this source" },
      shard: { value: "I/N", about: "divide the files into N shards, and take shard I" },
      strict: { about: "fail where hosts cannot run, instead of skipping their tests" },
      verbose: { about: "print a line for each test, as for files that a path selects" },
      coverage: { about: "report code coverage by module, including the daemons" },
    },
    example: "weft test changed",
    run: (given) => {
      const switches = switchesOf(given, "status", "again", "strict", "verbose", "coverage");
      return runScript("tools/test-runner/main.ts", [...switches, ...flagsOf(given, "shard"), "--", ...given.words]);
    },
  },
  {
    name: "test search",
    summary: "Give new seeds to the tests that generate their cases, such as the histories beside dockerd",
    details:
      "The other suites have a short fixed sample of each. The searches take turns, and a round that has begun is finished.",
    takes: [{ name: "PATH", about: "only the searches with this in their path", isOptional: true, isRepeated: true }],
    options: { seed, minutes: minutes(30) },
    example: "weft test search --minutes 20 network",
    run: (given) => runScript("tools/test-runner/search.ts", [...flagsOf(given, "seed", "minutes"), ...given.words]),
  },
  {
    name: "test faults",
    summary: "Inject many faults into a swarm at once, and check that nothing is lost",
    details: "The same seed gives the same faults at the same moments.",
    options: { seed, minutes: minutes(5), hosts: hosts(3), managers },
    example: "weft test faults --seed 7 --minutes 20",
    run: (given) => runScript("test/faults/run.ts", flagsOf(given, "seed", "minutes", "hosts", "managers")),
  },
  {
    name: "test simulated-faults",
    summary: "Inject faults into simulated swarms, one per seed, and check that their hosts converge",
    details: "The hosts have no kernel, and their time is virtual. The same seed gives the same run.",
    options: { seed, minutes: minutes(5), hosts: hosts(10) },
    example: "weft test simulated-faults --minutes 480",
    run: (given) => runScript("test/simulation/run.ts", flagsOf(given, "seed", "minutes", "hosts")),
  },
  {
    name: "test soak",
    summary: "Keep a swarm busy for a long time, and check that no request fails and memory stays flat",
    options: { seed, minutes: minutes(30), hosts: hosts(5), managers },
    example: "weft test soak --minutes 360",
    run: (given) =>
      runScript("test/faults/run.ts", ["soak", ...flagsOf(given, "seed", "minutes", "hosts", "managers")]),
  },
  {
    name: "test fuzz",
    summary: "Fuzz Weft's parsers, and check that they accept or reject each input",
    details: "The same seed gives the same inputs.",
    takes: [{ name: "TARGET", about: "only this parser, such as daemon-json (default: all)", isOptional: true }],
    options: { seed, minutes: minutes(5) },
    example: "weft test fuzz --seed 7 --minutes 20 labels",
    run: (given) => {
      const options = ["seed", "minutes"].map((name) => given.value(name) ?? "");
      return runScript("test/fuzz/run.ts", [...options, ...given.words]);
    },
  },
  {
    name: "test mutation",
    summary: "Make small changes to the code that decides about access and data, and check that unit tests fail",
    takes: [
      { name: "FOLDER", about: "a folder of src/ (default: all that are listed)", isOptional: true, isRepeated: true },
    ],
    example: "weft test mutation network/policy",
    run: ({ words }) => runScript("tools/mutation/run.ts", words),
  },
  {
    name: "bench",
    summary: "Measure Weft and Docker 28 side by side",
    takes: [
      { name: "RUNS", about: "the number of runs per measurement (default 7)", isOptional: true },
      { name: "PART", about: "run only this part", isOptional: true },
    ],
    example: "weft bench 3",
    run: ({ words }) => runScript("bench/run.ts", words),
  },
  {
    name: "bench shop",
    summary: "Measure examples/shop on Weft, and on Docker 28 with Traefik and a registry",
    takes: [{ name: "RUNS", about: "the number of runs per measurement (default 3)", isOptional: true }],
    example: "weft bench shop 5",
    run: ({ words }) => runScript("bench/shop/run.ts", words),
  },
  {
    name: "bench sites",
    summary:
      "Deploy, crash and reboot many HTTPS sites, and compare their creation and reboot with Docker 28 and Traefik",
    options: {
      hosts: hosts(3),
      sites: { about: "the number of sites (default 100)", value: "COUNT", takes: wholeNumber },
      engine: { about: "run only this engine", value: "NAME", takes: oneOf("weft", "docker") },
    },
    example: "weft bench sites --sites 20",
    run: (given) => runScript("bench/sites/run.ts", flagsOf(given, "hosts", "sites", "engine")),
  },
  {
    name: "bench scale",
    summary: "Start many tasks in a Weft swarm and a Docker 28 swarm in turn, and compare time, CPU and memory",
    details: "The hosts are namespaces on this machine, with real daemons and containers. Both engines use runc.",
    options: {
      hosts: hosts(20),
      tasks: { about: "the number of tasks, ten per service (default 400)", value: "COUNT", takes: wholeNumber },
      engine: { about: "run only this engine", value: "NAME", takes: oneOf("weft", "docker") },
      mesh: { about: "give each service a virtual IP and a published port; runs Weft alone" },
      minutes: { about: "how long to wait for all tasks to start (default 8)", value: "M", takes: wholeNumber },
      idle: { about: "how long to measure the idle swarm (default 60)", value: "SECONDS", takes: wholeNumber },
      runs: { about: "the number of runs of each engine (default 2)", value: "COUNT", takes: wholeNumber },
    },
    example: "weft bench scale --hosts 10 --tasks 200",
    run: (given) => {
      const flags = flagsOf(given, "hosts", "tasks", "engine", "minutes", "idle", "runs");
      return runScript("bench/scale-run.ts", given.has("mesh") ? [...flags, "--mesh"] : flags);
    },
  },
  {
    name: "bench growth",
    summary: "Give weftd each kind of input at two sizes, and print where ten times the input costs most",
    details: "It measures CPU time, the heap and the longest pause of the main thread, on one manager.",
    options: {
      only: { about: "run only the dimensions whose names match", value: "PATTERN" },
      percent: { about: "scale all sizes (default 100)", value: "NUMBER", takes: wholeNumber },
      profiles: {
        about: "write a CPU profile of each dimension at its full size, and compare nothing",
        value: "FOLDER",
      },
      quick: { about: "leave out the heap, the commands of weft, the dashboard and restarts" },
    },
    example: "weft bench growth --only Ports",
    run: (given) => {
      const flags = flagsOf(given, "only", "percent", "profiles");
      return runScript("bench/growth/run.ts", given.has("quick") ? [...flags, "--quick"] : flags);
    },
  },
  {
    name: "bench host",
    summary: "Measure images, exec, logs and health checks on a Weft host and a Docker 28 host",
    details:
      "Both engines use runc. The parts are images, exec, logs, names, starts and idle; build is the first step of images.",
    options: {
      parts: { about: "run only these parts, separated by commas", value: "NAMES" },
      runs: { about: "the number of runs per measurement (default 5)", value: "COUNT", takes: wholeNumber },
      "image-mb": { about: "the size of the image (default 342)", value: "MB", takes: wholeNumber },
      "no-dns-cache": { about: "run weftd without --dns-cache" },
      "slow-link": { about: "limit the registry link to 100 Mbit/s, with a 50 ms round trip" },
      engine: { about: "run only this engine", value: "NAME", takes: oneOf("weft", "docker") },
    },
    example: "weft bench host --parts images --image-mb 3420 --runs 1",
    run: (given) => {
      const flags = flagsOf(given, "parts", "runs", "image-mb", "engine");
      const switches = switchesOf(given, "slow-link", "no-dns-cache");
      return runScript("bench/host-run.ts", [...flags, ...switches]);
    },
  },
  {
    name: "site",
    summary: "Build the manual as a web site with search, in .weft/site",
    options: {
      base: { value: "PATH", about: "the path at which the site will be served (default /)" },
      serve: { about: "then serve it on 127.0.0.1 until Ctrl-C" },
    },
    example: "weft site --serve",
    run: (given) =>
      runScript("tools/site/build.ts", [...flagsOf(given, "base"), ...(given.has("serve") ? ["--serve"] : [])]),
  },
  {
    name: "package",
    summary: "Build a deb, an RPM and a tarball for amd64 and arm64, their install script, and archives for npm",
    takes: [{ name: "DIRECTORY", about: "where to write them (default dist)", isOptional: true }],
    options: {
      only: {
        value: "KIND",
        about: "build only one: amd64, arm64, npm or client",
        takes: oneOf("amd64", "arm64", "npm", "client"),
      },
      format: { value: "FORMAT", about: "build only deb, rpm or tar", takes: oneOf("deb", "rpm", "tar") },
      container: { about: "build in a Debian container, which needs a Docker engine but neither root nor apt" },
      source: { about: "also save the bundled Debian packages and HAProxy's source, to distribute with the packages" },
      locked: { about: "fail if a pinned Debian package is not available, instead of using the mirror's version" },
      "update-pins": {
        about: "build nothing, and pin Debian's current HAProxy, etcd, restic and docker command",
        excludes: ["DIRECTORY", "only", "format", "container", "source", "locked"],
      },
    },
    example: "weft package /tmp/packages",
    run: (given) => {
      if (given.has("update-pins")) return runScript("tools/package/pins/update.ts", []);
      const switches = switchesOf(given, "source", "locked");
      const args = [given.words[0] ?? "", ...flagsOf(given, "only", "format"), ...switches];
      return runScript(`tools/package/${given.has("container") ? "container" : "build"}.ts`, args);
    },
  },
]);

/** Runs a script in its own process. `script` is relative to the project. */
function runScript(script: string, args: readonly string[]): Promise<number> {
  const child = spawn(process.execPath, [`${home}/${script}`, ...args], { stdio: "inherit" });
  process.once("SIGTERM", () => child.kill());
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => resolve(code ?? 1));
  });
}
