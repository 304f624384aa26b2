// Tests tools/debian-suite with the settings of different hosts: apt reads fixtures through APT_CONFIG, and the mirror
// is a small archive in a directory.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";

const script = fileURLToPath(new URL("debian-suite", import.meta.url));
const world = mkdtempSync(join(tmpdir(), "debian-suite-"));
const mirror = `file:${world}/mirror`;
const architecture = spawnSync("dpkg", ["--print-architecture"], { encoding: "utf8" }).stdout?.trim();
const skip = architecture ? false : "no dpkg here";

function write(path: string, text: string): void {
  mkdirSync(join(world, path, ".."), { recursive: true });
  writeFileSync(join(world, path), text);
}

function addPackage(name: string, depends: string): string {
  const control = `Package: ${name}\nVersion: 6.1.10-1\nArchitecture: all\nMaintainer: nobody <nobody@example.org>\nDescription: a fixture\n${depends}`;
  write(`build/${name}/DEBIAN/control`, control);
  write(`build/${name}/usr/share/${name}`, "there");
  const file = `pool/${name}.deb`;
  mkdirSync(join(world, "mirror/pool"), { recursive: true });
  execFileSync("dpkg-deb", ["--build", "--root-owner-group", join(world, "build", name), join(world, "mirror", file)]);
  const path = join(world, "mirror", file);
  const hash = createHash("sha256").update(readFileSync(path)).digest("hex");
  return `${control}Filename: ${file}\nSize: ${statSync(path).size}\nSHA256: ${hash}\n`;
}

before(() => {
  if (skip) return;
  const packages = [addPackage("linux-image", "Depends: linux-image-6\n"), addPackage("linux-image-6", "")].join("\n");
  const index = `main/binary-${architecture}/Packages`;
  write(`mirror/dists/trixie/${index}`, packages);
  const hash = createHash("sha256").update(packages).digest("hex");
  const release = `Origin: Debian\nSuite: trixie\nCodename: trixie\nArchitectures: ${architecture}\nComponents: main\nDate: ${new Date().toUTCString()}\n`;
  write("mirror/dists/trixie/Release", `${release}SHA256:\n ${hash} ${packages.length} ${index}\n`);
  mkdirSync(join(world, "lists/partial"), { recursive: true });
  // This is the repository of somebody else, which has a "main" too.
  write("others/dists/bookworm/Release", "Origin: others\n");
});
after(() => rmSync(world, { recursive: true }));

interface Host {
  /** The content of /etc/apt/sources.list. */
  readonly list?: string;
  /** The content of /etc/apt/sources.list.d/debian.sources. */
  readonly sources?: string;
  /** The content of /var/lib/dpkg/status. */
  readonly status?: string;
  readonly preferences?: string;
}

/** Unpacks the packages on which "linux-image" depends, as the set-up does for the kernel. */
function unpack({ list = "", sources = "", status = "", preferences = "" }: Host) {
  rmSync(join(world, "out"), { recursive: true, force: true });
  write("sources.list", list);
  write("parts/debian.sources", sources);
  write("status", status);
  write("preferences", preferences);
  write(
    "apt.conf",
    [
      `Dir::Etc::SourceList "${world}/sources.list";`,
      `Dir::Etc::SourceParts "${world}/parts";`,
      `Dir::Etc::Preferences "${world}/preferences";`,
      `Dir::State::status "${world}/status";`,
      `Dir::State::Lists "${world}/lists";`,
      // These options are needed because the fixture has no signature.
      'Acquire::AllowInsecureRepositories "true";',
      'APT::Get::AllowUnauthenticated "true";',
    ].join("\n"),
  );
  const done = spawnSync(script, ["trixie", join(world, "out"), "@linux-image"], {
    encoding: "utf8",
    env: { ...process.env, APT_CONFIG: join(world, "apt.conf"), LC_ALL: "C" },
  });
  return { ...done, isThere: existsSync(join(world, "out/usr/share/linux-image-6")) };
}

const plain = { list: `deb ${mirror} bookworm main\n` };
const installed = (name: string, version: string, state = "install") =>
  `Package: ${name}\nStatus: ${state} ok installed\nVersion: ${version}\nArchitecture: all\nMaintainer: nobody\nDescription: a fixture\n\n`;

const hosts: Readonly<Record<string, Host>> = {
  "a plain host": plain,
  "a newer kernel from the security archive": {
    ...plain,
    status: installed("linux-image", "6.1.99-1") + installed("linux-image-6", "6.1.99-1"),
  },
  "held packages": { ...plain, status: installed("linux-image-6", "6.1.2-1", "hold") },
  "a pin that forbids the package": { ...plain, preferences: "Package: *\nPin: release *\nPin-Priority: -1\n" },
  "options in brackets, and others' repositories before": {
    list: [
      "# deb cdrom:[Debian GNU/Linux 12]/ bookworm main",
      `deb [ arch=${architecture} signed-by=/usr/share/keyrings/others.gpg ] file:${world}/others bookworm main`,
      `deb-src ${mirror} bookworm main`,
      `deb [arch=${architecture} signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror} bookworm main contrib`,
      `deb file:${world}/others bookworm-security main`,
    ].join("\n"),
  },
  "deb822 with several stanzas and Signed-By": {
    sources: [
      `Types: deb\nURIs: file:${world}/others\nSuites: bookworm-security\nComponents: main\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\n`,
      `Enabled: no\nTypes: deb\nURIs: file:${world}/nowhere\nSuites: bookworm\nComponents: main\n`,
      `# The archive\nTypes: deb deb-src\nSuites: bookworm bookworm-updates\nURIs: ${mirror}\nComponents: main contrib\nSigned-By:\n /usr/share/keyrings/debian-archive-keyring.gpg\n`,
    ].join("\n"),
  },
};

for (const [name, host] of Object.entries(hosts)) {
  test(`debian-suite on ${name}`, { skip }, () => {
    const { isThere, stderr } = unpack(host);
    assert.ok(isThere, stderr);
  });
}

/** The line of apt's source for "here" on a system with this os-release, as the message of the refusal names it. */
function here(release: string): string {
  write("os-release", release);
  const done = spawnSync(script, ["here", join(world, "out"), "tini"], {
    encoding: "utf8",
    env: { ...process.env, OS_RELEASE: join(world, "os-release"), APT_CONFIG: join(world, "apt.conf"), LC_ALL: "C" },
  });
  return /(the suite \S+ signed by \w+)/.exec(done.stderr)?.[1] ?? done.stderr;
}

test("the suite of this system is the one that it is made from", { skip }, () => {
  unpack({ list: `deb file:${world}/others bookworm main\n` });
  assert.equal(here('ID=debian\nVERSION_ID="13"\nVERSION_CODENAME=trixie\n'), "the suite trixie, signed by Debian");
  const ubuntu = 'PRETTY_NAME="Ubuntu 26.04 LTS"\nID=ubuntu\nID_LIKE=debian\nVERSION_CODENAME=resolute\n';
  assert.equal(here(`${ubuntu}UBUNTU_CODENAME=resolute\n`), "the suite resolute, signed by Ubuntu");
  const mint = 'ID=linuxmint\nID_LIKE="ubuntu debian"\nVERSION_CODENAME=zara\nUBUNTU_CODENAME=noble\n';
  assert.equal(here(mint), "the suite noble, signed by Ubuntu");
  assert.equal(
    here("ID=linuxmint\nVERSION_CODENAME=gigi\nDEBIAN_CODENAME=trixie\n"),
    "the suite trixie, signed by Debian",
  );
});

test("without a mirror that has the suite, it says what was tried", { skip }, () => {
  assert.match(unpack({}).stderr, /apt's sources name no mirror/);
  const { status, stderr } = unpack({ list: `deb file:${world}/others bookworm main\n` });
  assert.equal(status, 3);
  assert.match(stderr, /none of apt's sources has the suite trixie, signed by Debian: file:.*others/);
});
