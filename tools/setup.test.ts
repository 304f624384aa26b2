// Tests what tools/setup.sh would install on different hosts. Nothing is really installed.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { whyUnavailable } from "../src/clients/cli/command-list.ts";
import { commands } from "../src/clients/cli/commands.ts";

const home = fileURLToPath(new URL("..", import.meta.url));
const world = mkdtempSync(join(tmpdir(), "setup-"));
after(() => rmSync(world, { recursive: true }));
const skipWithoutDpkg = spawnSync("dpkg", ["--version"]).status === 0 ? false : "no dpkg here";

/** The lines that say what `step` would install on a host whose PATH has only these programs. */
function asked(step: string, programs: readonly string[]): readonly string[] {
  const path = mkdtempSync(join(world, "bin-"));
  for (const name of programs) symlinkSync("/bin/true", join(path, name));
  const script = `. "$1/tools/setup.sh"
    need_packages() { echo install "$@"; }
    unpack_packages() { echo unpack "$@"; }
    PATH=$2
    ${step}`;
  const output = execFileSync("/bin/sh", ["-euc", script, "sh", home, path], {
    encoding: "utf8",
    env: { home: world },
  });
  return output.split("\n").filter((line) => line !== "");
}

test("the packages of the user's own npm ci are kept, unless they are outdated or incomplete", () => {
  const installsAgain = (installed: string, lockfileDate: string) => {
    const step = `PATH=/usr/bin:/bin; home=$(mktemp -d -p "$home"); cd "$home"; mkdir node_modules
      echo '${installed}' >node_modules/.package-lock.json; touch -d ${lockfileDate} package-lock.json
      npm() { :; }; find_node() { :; }; setup_node 2>&1`;
    return asked(step, []).some((line) => line.includes("npm ci"));
  };
  assert.equal(installsAgain('"dev": true, "optional": true', "yesterday"), false);
  assert.equal(installsAgain('"dev": true, "optional": true', "tomorrow"), true);
  assert.equal(installsAgain('"optional": true', "yesterday"), true);
});

/** Runs a script in an empty checkout, whose debian-suite is the given shell command. */
function inCheckout(debianSuite: string, script: string) {
  const cwd = mkdtempSync(join(world, "checkout-"));
  mkdirSync(join(cwd, "tools"));
  writeFileSync(join(cwd, "tools/debian-suite"), `#!/bin/sh\n${debianSuite}`, { mode: 0o755 });
  const env = { home: cwd, PATH: "/usr/bin:/bin" };
  return spawnSync("/bin/sh", ["-euc", `. "$0/tools/setup.sh"; ${script}`, home], { cwd, env, encoding: "utf8" });
}

test("two runs that need the same tool install it once", () => {
  // The installation lasts until the other run waits for the lock, or installs too.
  const install = `echo installed >>"$home/log"; echo >>"$home/arrived"
    until [ "$(wc -l <"$home/arrived")" -ge 3 ] || [ "$(wc -l <"$home/log")" = 2 ]; do sleep 0.01; done`;
  for (const step of ["install_locked . tool", "unpack_packages sid tool package"]) {
    const script = `touch .npmrc package.json package-lock.json; npm() { ${install}; }
      flock() { echo >>"$home/arrived"; command flock "$@"; }
      ${step} & ${step}; wait $!; cat log`;
    assert.equal(inCheckout(`mkdir -p "$2"; ${install}`, script).stdout, "installed\n", step);
  }
});

test("the set-up goes on without Debian 11, but not after other failures", () => {
  const { status, stderr } = inCheckout("exit 3", "setup_kernel bullseye old");
  assert.equal(status, 0);
  assert.match(stderr, /no Debian 11, so the tests with old are skipped/);
  assert.equal(inCheckout("exit 100", "unpack_packages bullseye tool package; true").status, 1);
  assert.equal(inCheckout("exit 3", "unpack_packages trixie tool package; true").status, 1);
});

test("a checkout's HAProxy follows the pins, and stays if the new one cannot be fetched", () => {
  const directory = ".weft/tools/haproxy";
  const setUp = (before: string, node: string) =>
    inCheckout(
      "",
      `mkdir -p tools/package/pins; echo new >tools/package/pins/pins.json; ${before}
      need_packages() { :; }; node=${node}; setup_haproxy`,
    );
  const withPins = (text: string) => `mkdir -p ${directory}; echo ${text} >${directory}/pins.json`;

  for (const before of [":", `mkdir -p ${directory}`, withPins("old")])
    assert.match(setUp(before, "echo").stdout, /haproxy\.ts/, before);
  assert.equal(setUp(withPins("new"), "echo").stdout, "");

  assert.equal(setUp(":", "false").status, 1);
  const offline = setUp(withPins("old"), "false");
  assert.equal(offline.status, 0);
  assert.match(offline.stderr, /may lack security fixes/);
});

test("a host without the docker command gets one of its own, unpacked", () => {
  assert.deepEqual(asked("grep() { false; }; setup_docker_cli", []), ["unpack trixie docker-cli docker-cli"]);
  assert.deepEqual(asked("setup_docker_cli", ["docker"]), []);
});

test("tests ask by a docker command whose words they know, whatever a running Docker brought", () => {
  const withDocker = (version: string) => asked(`docker() { echo "Docker version ${version}"; }; setup_test_cli`, []);
  for (const known of ["26.1.5+dfsg1, build a72d7cd", "28.2.2, build e6534b4", "30.0.0, build x"]) {
    assert.deepEqual(withDocker(known), []);
  }
  assert.deepEqual(withDocker("20.10.24+dfsg1, build 297e128"), ["unpack trixie docker-cli docker-cli"]);
  assert.deepEqual(asked("setup_test_cli", []), ["unpack trixie docker-cli docker-cli"]);
});

test("a host with a Docker, whose packages bring containerd and runc, keeps them", () => {
  assert.match(asked("setup_engine", []).join(), /^install containerd runc tini /);
  assert.match(asked("setup_engine", ["docker", "dockerd", "containerd", "runc"]).join(), /^install tini /);
});

/** The message by which the set-up refuses a system, in the words after "weft: ". Empty if it does not refuse. */
function refusal(script: string): string {
  const words = ["-uc", `. "$1/tools/setup.sh"; uname() { echo x86_64; }; ${script}`, "sh", home];
  const { status, stderr } = spawnSync("/bin/sh", words, {
    encoding: "utf8",
    env: { home: world, PATH: "/usr/bin:/bin" },
  });
  return status === 0 ? stderr : stderr.replace(/^weft: /, "").trimEnd();
}

test("a system without apt-get is told what to install by hand", () => {
  assert.equal(refusal("setup_system"), "");
  assert.match(refusal("PATH=/nowhere; setup_system"), /has no apt-get.* Fedora, RHEL and others, install them/);
});

/** The versions that apt offers on different systems: containerd, runc, nftables. */
const systems: Readonly<Record<string, readonly [string, string, string]>> = {
  "Debian 12": ["1.6.20~ds1-1+deb12u3", "1.1.5+ds1-1+deb12u1", "1.0.6-2+deb12u2"],
  "Debian 13": ["1.7.24~ds1-6+deb13u1", "1.1.15+ds1-2+b4", "1.1.3-1"],
  "Ubuntu 22.04 with its updates": ["2.2.1-0ubuntu1~22.04.2", "1.1.0-0ubuntu1", "1.0.2-1ubuntu2"],
  "Ubuntu 24.04": ["1.7.12-0ubuntu4", "1.1.12-0ubuntu3", "1.0.9-1build1"],
  "Ubuntu 24.04 with its updates": ["2.2.1-0ubuntu1~24.04.3", "1.1.12-0ubuntu3", "1.0.9-1ubuntu0.1"],
  "Ubuntu 26.04": ["2.2.1-0ubuntu1", "1.4.0-0ubuntu1", "1.1.6-1"],
};

function refusalOf([containerd, runc, nftables]: readonly [string, string, string]): string {
  const offers = mkdtempSync(join(world, "offers-"));
  const cases = `containerd) v=${containerd} ;; runc) v=${runc} ;; *) v=${nftables} ;;`;
  const answer = `#!/bin/sh\ncase $2 in ${cases} esac\nprintf '%s:\\n  Installed: (none)\\n  Candidate: %s\\n' "$2" "$v"\n`;
  writeFileSync(join(offers, "apt-cache"), answer, { mode: 0o755 });
  return refusal(`PATH=${offers}:$PATH; check_offers containerd runc tini nftables libnftables1`);
}

for (const [name, versions] of Object.entries(systems)) {
  test(`the packages of ${name} are new enough`, { skip: skipWithoutDpkg }, () => {
    assert.equal(refusalOf(versions), "");
  });
}

test("a system whose packages are too old is refused before anything is installed", { skip: skipWithoutDpkg }, () => {
  const old = refusalOf(["1.4.13~ds1-1~deb11u4", "1.0.0~rc93+ds1-5+deb11u5", "0.9.8-3.1+deb11u2"]);
  assert.match(old, /^this system is too old: it has containerd 1\.4\.13\S*, but Weft needs 1\.6 or newer/);
  assert.match(refusalOf(["1.5.9-0ubuntu3", "1.1.0-0ubuntu1", "1.0.2-1ubuntu2"]), /containerd 1\.5\.9-0ubuntu3/);
  assert.match(refusalOf(["1.7.24-0ubuntu1", "1.1.12-0ubuntu2", "0.9.3-2"]), /nftables 0\.9\.3-2/);
});

test("Ubuntu's docker command comes from its own archive", () => {
  writeFileSync(join(world, "ubuntu"), 'NAME="Ubuntu"\nID=ubuntu\nVERSION_CODENAME=noble\nUBUNTU_CODENAME=noble\n');
  const step = `grep() { /usr/bin/grep "$@"; }; OS_RELEASE=${world}/ubuntu; setup_docker_cli`;
  assert.deepEqual(asked(step, []), ["unpack here docker-cli docker.io"]);
});

test("on Ubuntu, the first tier asks for no suite of Debian, and says what it skips", () => {
  const lines = asked(
    "is_ubuntu() { :; }; can_install() { :; }; node=echo; setup_test_cli; setup_first_tests 2>&1",
    [],
  );
  assert.deepEqual(
    lines.filter((line) => /^unpack (?!here )/.test(line)),
    [],
  );
  assert.match(lines.join(), /the tests with dockerd 20.10 .* are skipped/);
});

test("the first tier takes nothing from sid", () => {
  const lines = asked("node=echo; can_install() { :; }; cmp() { :; }; setup_test_cli; setup_first_tests", []);
  assert.match(lines.join(), /docker-compose/);
  assert.doesNotMatch(lines.join(), /unpack sid/);
});

test("where the lockfile has no Node, any from 26 on runs the client", () => {
  const withNode = (version: string) =>
    refusal(`cmp() { :; }; has_npm_installed() { false; }; node() { echo ${version}; }; setup_node`);
  for (const version of ["v26.0.0", "v26.14.1", "v28.1.0", "v30.0.0"]) assert.equal(withNode(version), "");
  assert.equal(withNode("v24.9.0"), "Node 26 or newer is needed, found v24.9.0: install it");
});

test("without apt-get, the client is built with Node, and the servers' packages in a container", () => {
  const script = "PATH=/nowhere; setup_node() { :; }; setup_package";
  for (const options of ["--only client", "--container --only amd64"])
    assert.equal(refusal(`${script} ${options}`), "");
  assert.match(refusal(script), /package --container/);
  assert.match(refusal(`${script} --update-pins`), /run this on Debian/);
});

test("without root or apt-get, a checkout runs exactly the commands that the client has", () => {
  for (const command of commands.filter((one) => whyUnavailable(one, "package") === undefined)) {
    const isInClient = whyUnavailable(command, "client") === undefined;
    for (const computer of ["id() { echo 1000; }", "id() { echo 0; }; PATH=/nowhere"]) {
      const message = refusal(`${computer}; setup_node() { :; }; setup_command ${command.name}`);
      assert.match(message, isInClient ? /^$/ : /must run as root|has no apt-get/, command.name);
    }
  }
});

test("the first tier needs no virtual machine, one dockerd, an etcd and HAProxy", () => {
  const lines = asked("node=echo; can_install() { :; }; setup_shop() { :; }; setup_first_tests", []);
  assert.ok(lines.some((line) => line.endsWith("/tools/package/haproxy.ts")));
  assert.deepEqual(
    lines.filter((line) => line.startsWith("unpack")),
    ["unpack here etcd etcd-server", "unpack bookworm docker-20 docker.io"],
  );
  assert.doesNotMatch(lines.join(), /qemu/);
});

/**
 * Installs `wanted` on a host with this state of dpkg. apt-get only says what it would do.
 * @returns its output
 */
function simulated(status: string, wanted: string): string {
  const directory = mkdtempSync(join(world, "dpkg-"));
  for (const name of ["info", "updates", "triggers"]) mkdirSync(join(directory, name));
  writeFileSync(join(directory, "status"), status);
  writeFileSync(join(directory, "available"), "");
  const packages =
    "Package: containerd\nVersion: 1.6\nArchitecture: all\nConflicts: containerd.io\nFilename: x\nSize: 1\nMaintainer: x\nDescription: x\n";
  mkdirSync(join(directory, "repository"));
  writeFileSync(join(directory, "repository/Packages"), packages);
  writeFileSync(join(directory, "list"), `deb [trusted=yes] file:${directory}/repository ./\n`);
  mkdirSync(join(directory, "lists/partial"), { recursive: true });
  writeFileSync(
    join(directory, "apt.conf"),
    `Dir::State::status "${directory}/status"; Dir::State::Lists "${directory}/lists"; Dir::Etc::SourceList "${directory}/list";
     Dir::Etc::SourceParts "/dev/null"; Dir::Cache "${directory}"; APT::Get::Simulate "true";`,
  );
  const script = `. "$1/tools/setup.sh"; need_packages ${wanted} 2>&1`;
  const env = {
    PATH: process.env["PATH"],
    home: directory,
    DPKG_ADMINDIR: directory,
    APT_CONFIG: join(directory, "apt.conf"),
    LC_ALL: "C",
  };
  try {
    return execFileSync("/bin/sh", ["-euc", script, "sh", home], { encoding: "utf8", env });
  } catch (error) {
    return (error as { readonly stdout: string }).stdout;
  }
}

const skip = process.getuid?.() === 0 ? false : "needs root";
const record = (name: string, state: string) =>
  `Package: ${name}\nStatus: ${state} ok installed\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n\n`;

test("what is installed and held is there", { skip }, () => {
  assert.equal(simulated(record("containerd", "hold"), "containerd"), "");
});

test("no package is removed to make space for one of ours", { skip }, () => {
  assert.match(simulated(record("other", "install"), "containerd"), /installing Debian packages: containerd\n$/);
  const said = simulated(record("containerd.io", "install"), "containerd");
  assert.match(said, /Packages need to be removed but remove is disabled/);
  assert.match(said, /apt-get could not install: containerd/);
});
