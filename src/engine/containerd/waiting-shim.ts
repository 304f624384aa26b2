import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
} from "node:fs";
import { join } from "node:path";
import { writeFileAtomicSync } from "../../base/atomic-file.ts";
import type { Log } from "../../base/log.ts";
import { findProgram, mayExecute } from "../../base/programs.ts";

const name = "containerd-shim-runc-v2";
const directoryName = "waiting";

interface Place {
  /** containerd's root directory. */
  readonly root: string;
  readonly state: string;
  readonly log: Log;
}

/**
 * Keeps one shim waiting for the next container, so that starting a container does not have to wait for the start of
 * the shim. containerd searches its own `opt/bin` before PATH and finds a script there, which hands out the waiting
 * shim and starts another. If the script cannot be written, for example on a full disk, containerd starts its shims
 * itself.
 */
export function offerWaitingShim({ root, state, log }: Place): void {
  try {
    const shim = findProgram(name);
    if (shim === undefined) return;
    // containerd remembers where it found its shim, so the script is replaced and never missing.
    const path = join(root, "opt/bin", name);
    mkdirSync(join(root, "opt/bin"), { recursive: true });
    mkdirSync(join(state, directoryName), { recursive: true, mode: 0o700 });
    writeFileAtomicSync(path, script(shim), { mode: 0o755, flush: false });
    // The script cannot run, because the data root is mounted without the right to execute.
    if (!mayExecute(path)) rmSync(path);
  } catch (error) {
    log.warn("cannot start a spare shim, so containers will start more slowly", { error });
  }
}

/** Ends the waiting shim, and one that the script is just starting. Called when containerd is stopped for good. */
export function endWaitingShim({ state }: Pick<Place, "state">): void {
  const directory = join(state, directoryName);
  const ended = `${directory}.ended`;
  // A weftd that was killed after the rename has left this.
  if (existsSync(ended)) removeWithShims(realpathSync(ended));
  if (!existsSync(directory)) return;
  // The script may still be running. It cannot add anything to the directory under another name.
  renameSync(directory, ended);
  removeWithShims(realpathSync(ended));
}

function removeWithShims(ended: string): void {
  const places = [join(ended, "next"), join(ended, "new")];
  for (const pid of readdirSync("/proc").filter((entry) => /^\d+$/.test(entry))) {
    try {
      if (places.includes(readlinkSync(`/proc/${pid}/cwd`))) process.kill(Number(pid), "SIGKILL");
    } catch {
      // The process has ended meanwhile.
    }
  }
  for (const address of places.map((place) => join(place, "address")).filter((path) => existsSync(path))) {
    rmSync(readFileSync(address, "utf8").replace("unix://", ""), { force: true });
  }
  // A shim may write one last file before it gets the signal.
  rmSync(ended, { recursive: true, force: true, maxRetries: 3 });
}

/**
 * containerd calls a shim with `-namespace NAME -address SOCKET … -id CONTAINER … start` in the container's directory
 * and reads from its output where the shim listens. This is documented, and the same in its versions 1 and 2.
 */
const script = (shim: string) => `#!/bin/sh
shim='${shim.replaceAll("'", `'\\''`)}'
for word; do
  case $before in
    -namespace) namespace=$word ;;
    -address) waiting=\${word%/*}/${directoryName} ;;
    -id) id=$word ;;
  esac
  before=$word
done

# Takes the shim that waits. Its directory moves into the container's and is removed with it.
take() {
  [ -e "$waiting/next" ] && mv -T "$waiting/next" shim || return
  read -r pid <shim/pid
  [ "/proc/$pid/cwd" -ef shim ] || return
  # containerd waits until somebody opens this.
  exec 8<>log
  read -r address <shim/address
  [ -z "$address" ] || printf %s "$address" >address
  read -r answer <shim/answer
  printf %s "$answer"
}

# Finds the process that works in a directory.
find_in() {
  pid=
  for process in /proc/[0-9]*; do
    [ ! "$process/cwd" -ef "$1" ] || pid=\${process#/proc/}
  done
}

# Starts the shim for the next container, unless one waits or another script does this.
prepare() {
  # First this container gets the processor.
  sleep 0.15
  exec 9>"$waiting/lock"
  [ ! -e "$waiting/next" ] && flock -n 9 || return
  new=$waiting/new
  if [ -e "$new" ]; then
    # Left by a script that was killed.
    find_in "$new"
    [ -z "$pid" ] || kill -9 "$pid"
    rm -rf "$new"
  fi
  mkdir "$new" || return
  echo '{}' >"$new/config.json"
  : >"$new/log"
  for word; do
    shift
    [ "$before" != -id ] || word=waiting-$$
    set -- "$@" "$word"
    before=$word
  done
  (cd "$new" && exec "$shim" "$@" 9>&-) >"$new/answer" || return
  find_in "$new"
  echo "$pid" >"$new/pid"
  mv -T "$new" "$waiting/next" || kill -9 "$pid"
}

case $word in
  start) ;;
  delete)
    # containerd asks for this after each end of a shim. Only one that died has left a container.
    for left in "/run/containerd/runc/$namespace/"*"$id"*; do
      [ -e "$left" ] || exit 0
    done
    # What it said last goes into containerd's log.
    [ ! -s shim/log ] || cat shim/log >&2
    exec "$shim" "$@"
    ;;
  *) exec "$shim" "$@" ;;
esac

if ! take 2>/dev/null; then
  [ ! -e shim ] || rm -rf shim
  "$shim" "$@" || exit
fi
# Nothing may hold the pipe from which containerd reads the answer.
{
  exec </dev/null >/dev/null 2>&1 8>&-
  prepare "$@"
} &
`;
