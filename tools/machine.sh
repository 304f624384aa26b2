# Decides whether this machine can run a lab, and prepares a container for one. ./weft sources this file after
# setup.sh. The checks install nothing and change nothing.

is_container() {
  [ -e /.dockerenv ] || [ -e /run/.containerenv ] || [ -n "${container-}" ]
}

has_capability() { # NUMBER, as in linux/capability.h
  [ $((0x$(sed -n 's/^CapEff:[[:space:]]*//p' /proc/self/status) >> $1 & 1)) = 1 ]
}

# Prints the first right that a lab needs and that root lacks here.
missing_right() {
  if ! has_capability 12 || ! unshare --net --mount true 2>/dev/null; then
    echo 'make network and mount namespaces'
  elif ! unshare --net sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward' 2>/dev/null; then
    echo 'write to /proc/sys/net'
  elif ! grep -qE '^[^ ]+ /sys/fs/cgroup[^ ]* cgroup2? rw' /proc/self/mounts; then
    echo 'make cgroups in /sys/fs/cgroup'
  fi
}

has_recent_kernel() {
  case $(uname -r) in [0-4].* | 5.[0-9].*) return 1 ;; esac
}

# The mount makes the kernel load the module, and disappears with its namespace.
has_overlayfs() {
  unshare --mount mount -t overlay -o lowerdir=/etc:/usr overlay /mnt 2>/dev/null || grep -qw overlay /proc/filesystems
}

# lab_problem COMMAND: prints why no lab can run here, and in a second line what to do. Prints nothing if one can.
lab_problem() {
  in_container="docker run --rm -it --privileged --network host -v \"\$PWD:/src:ro\" debian:12 sh -c 'cp -r /src /weft && cd /weft && rm -rf node_modules && ./weft \"\$@\"; bash' weft $1"
  if [ "$(uname -s)" != Linux ]; then
    printf '%s\n' "hosts need Linux, found $(uname -s)" "Run this in the checkout: $in_container"
  elif [ "$(id -u)" != 0 ]; then
    printf '%s\n' "hosts need network namespaces, which only root can make" "Run: sudo $0 $1"
  elif ! has_recent_kernel; then
    printf '%s\n' "hosts need Linux 5.10 or newer, found $(uname -r)" "Run this in a virtual machine with Debian 12 or newer"
  elif right=$(missing_right) && [ -n "$right" ]; then
    printf '%s\n' "root may not $right here, as in a container without --privileged" "Run this in a checkout outside the container: $in_container"
  elif ! has_overlayfs; then
    printf '%s\n' "hosts need overlayfs, which this kernel has not loaded" "Run this outside any container: sudo modprobe overlay"
  fi
}

# need_lab COMMAND: fails if no lab can run here, and otherwise prepares the machine.
need_lab() {
  problem=$(lab_problem "$1")
  [ -z "$problem" ] || fail "cannot start a lab: $problem"
  avoid_overlayfs "${WEFT_LAB_DIR:-/var/lib/weft-lab}"
  ! is_container || delegate_cgroups
}

is_on_overlayfs() {
  [ "$(stat -f -c %T "$1")" = overlayfs ]
}

# avoid_overlayfs DIRECTORY: the kernel cannot keep containers' writable layers on an overlay, such as the root of a
# container. The directory gets a tmpfs then.
avoid_overlayfs() {
  mkdir -p "$1"
  is_on_overlayfs "$1" || return 0
  advice='set WEFT_LAB_DIR to an empty directory, or to one on a volume'
  [ -z "$(ls -A "$1")" ] || fail "cannot keep the lab's data in $1: it is on overlayfs, and a tmpfs would hide its files: $advice"
  say "$1 is on overlayfs, so its files are kept in memory"
  mount -t tmpfs -o mode=755,size=75% weft-lab "$1" || fail "cannot mount a tmpfs at $1: $advice"
}

# In cgroups version 2, only the machine's root cgroup can have both processes and children with controllers. So a
# container's processes move into a child, as for Docker in Docker. The machine's root has no file cgroup.type.
delegate_cgroups() (
  cd /sys/fs/cgroup
  [ -e cgroup.type ] && [ -n "$(cat cgroup.procs)" ] || return 0
  mkdir -p init
  # A process may start another one before it has moved, or end.
  for _ in 1 2 3 4 5; do
    for pid in $(cat cgroup.procs); do echo "$pid" 2>/dev/null >init/cgroup.procs || :; done
    ! sed 's/[^ ][^ ]*/+&/g' cgroup.controllers 2>/dev/null >cgroup.subtree_control || return 0
  done
  fail "cannot enable the controllers of this container's cgroup: start the container with --cgroupns=host"
)
