// A computer on which somebody has just cloned this repository.
import { home } from "../../src/lib/base/installation.ts";
import type { BootedHost, BootedHosts } from "../support/booted-host.ts";
import { command, succeeds } from "../support/lab.ts";
import { fastCompression } from "./weft-package.ts";

interface CloneOptions {
  readonly directory: string;
  /** Further Debian packages. */
  readonly packages: string;
}

/** Repeats the mirror's first answer to each question. */
const recordedMirror = `#!/bin/sh -e
answer=/var/cache/mirror-$(echo "$ARCH $*" | md5sum | cut -c1-32)
[ -e $answer ] || { "$0.real" "$@" >$answer.$$; mv $answer.$$ $answer; }
cat $answer`;

/**
 * A booted host reaches either the internet or the other hosts. So a first build fills the caches for later ones. If
 * the mirror has dropped a pinned package, these need its index too.
 */
export async function prepareOfflineBuilds(host: BootedHost, directory: string, options: string): Promise<void> {
  const tool = `${directory}/tools/debian-suite`;
  await host.ok(`mv ${tool} ${tool}.real`);
  host.write(tool, recordedMirror);
  await host.ok(`chmod +x ${tool}`);
  await host.download(`${fastCompression} ${directory}/weft package /var/cache/first-build ${options}`);
  host.write("/root/.npmrc", "offline=true\n");
}

/** The clone has the files of this checkout as they are now. npm is installed, because that takes minutes each time. */
export async function bootWithClone(group: BootedHosts, { directory, packages }: CloneOptions): Promise<BootedHost> {
  const host = await group.boot("laptop", "trixie", `git npm ${packages}`);
  const copy = 'mkdir -p "$1"; cd "$0"; git ls-files -zco --exclude-standard | tar -c --null -T - | tar -x -C "$1"';
  await succeeds("copying the sources", () => command(["sh", "-ec", copy, home, host.path(directory)]));
  const author = "-c user.name=test -c user.email=test@localhost";
  await host.ok(`cd ${directory}; git init -q; git add .; git ${author} commit -qm first`);
  return host;
}
