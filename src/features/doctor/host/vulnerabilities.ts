import { upgradeCommand } from "../../../lib/base/host-packages.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { Runtime } from "../../../swarm/feature/mod.ts";
import { advise, commandLine } from "../remedy.ts";
import { type Cause, cause, type HostCheck } from "./check.ts";
import { isBefore } from "./releases.ts";

interface Hole {
  readonly of: Runtime["name"];
  readonly names: readonly string[];
  readonly lets: string;
  readonly fixedIn: readonly string[];
  /**
   * For packages of Debian's stable releases, which are repaired without a new version: the number N of the first
   * update `+deb12uN` without the hole, by package.
   */
  readonly debian: Readonly<Record<string, number>>;
}

/** The versions of the packages in Debian 12 and 13. */
const stable: readonly string[] = ["1.1.5+ds1-1", "1.1.15+ds1-2", "1.6.20~ds1-1", "1.7.24~ds1-6"];

/**
 * The known holes, taken from the changelogs of the packages. A hole is not reported if Debian has no package without
 * it, because nobody could do anything.
 */
const holes: readonly Hole[] = [
  {
    of: "runc",
    names: ["CVE-2024-21626"],
    lets: "an image or docker exec reach the host's files",
    fixedIn: ["1.1.12"],
    debian: { "1.1.5+ds1-1": 1 },
  },
  {
    of: "runc",
    names: ["CVE-2025-31133", "CVE-2025-52565", "CVE-2025-52881"],
    lets: "an image write to the host's /proc",
    fixedIn: ["1.2.8", "1.3.3"],
    debian: { "1.1.15+ds1-2": 1 },
  },
  {
    of: "containerd",
    names: ["CVE-2024-25621"],
    lets: "the host's other users reach containers' files",
    fixedIn: ["1.7.29", "2.0.7", "2.1.5"],
    debian: { "1.6.20~ds1-1": 2, "1.7.24~ds1-6": 1 },
  },
];

export const vulnerabilityCheck: HostCheck = {
  name: "known vulnerabilities",
  seen: ({ runtimes }) =>
    runtimes.length === 0
      ? { untested: "runc and containerd do not report their versions" }
      : runtimes
          .map(({ name, version, source }) => `${name} ${source.startsWith(version) ? source : version}`)
          .join(", "),
  find: ([, { runtimes }]) => runtimes.flatMap(findVulnerabilities),
};

/** The finding about the known holes of a program, if it has any. Pure. */
export function findVulnerabilities(runtime: Runtime): readonly Cause[] {
  const { name, version, source, pid } = runtime;
  const found = holes.filter((hole) => hole.of === name && hasHole(runtime, hole));
  if (found.length === 0) return [];
  const restarted = pid === undefined ? "systemctl restart containerd" : "weft restart";
  const restart = name === "runc" ? "" : `; then ${restarted}; containers keep running`;
  const archive = stable.some((known) => source.startsWith(known))
    ? "; if apt has none, add Debian's security archive to its sources"
    : "";
  return [
    cause("WEFT315", "warning", {
      what: `${name} ${version} has known vulnerabilities: ${found.flatMap(({ names }) => names).join(", ")}`,
      evidence: [
        ...found.map(({ names, lets, fixedIn }) => `${names[0]} lets ${lets}; fixed in ${fixedIn.join(", ")}`),
        ...(source === "" ? [] : [`installed: ${source}`]),
      ],
      remedy: advise`${commandLine(upgradeCommand([packageOf(runtime)]))}${restart}${archive}`,
    }),
  ];
}

function hasHole({ version, source }: Runtime, { fixedIn, debian }: Hole): boolean {
  const [, known = "", update = "0"] = /^(.+?)(?:\+deb\d+u(\d+))?(?:\+b\d+)?$/.exec(source) ?? [];
  if (stable.includes(known)) return Number(update) < (getOwn(debian, known) ?? 0);
  // Updates of other stable releases of Debian are not judged, because their version does not say what they mend.
  return !/deb\d+u\d+/.test(source) && isBefore(version, fixedIn);
}

/**
 * The package that contains the program. Docker's own package has both programs. Distributions have one for each, and
 * add something to the version.
 */
function packageOf({ name, version }: Runtime): string {
  return /[-+~]/.test(version) ? name : "containerd.io";
}
