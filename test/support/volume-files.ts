// Shell scripts that fill a directory with every kind of file and attribute, and describe it for a comparison.
import { command, succeeds } from "./lab.ts";

export const fillWithFiles = `cd "$1"; chown 70:71 .; chmod 2750 .; setfattr -n user.root -v 1 .; mkdir -p files/empty; cd files
head -c 20000000 /dev/urandom >orders; ln orders link; chown 100000:5 orders; chmod 4711 orders; setfacl -m u:77:r orders
setfattr -n security.capability -v 0sAQAAAgAgAAAAAAAAAAAAAAAAAAA= orders; setfattr -n trusted.overlay.opaque -v y empty
setfacl -d -m g:78:rx empty; ln -s /etc/passwd absolute; ln -s ../../.. up; chown -h 9:9 up; mkfifo fifo; mknod device c 1 3
truncate -s 30M sparse; echo middle >>sparse; truncate -s 60M sparse; hostname >stamp
for name in '#a' '-b' '*' "$(printf 'c\\nd\\377')"; do echo x >"./$name"; done`;

/** Leaves out the times of directories and files named `running`, which a test's task may change. */
export const describeFiles = `cd "$1"; list() { find . ! -name running "$@" | sort -z; }
list -printf '%p %y %U:%G %m %n %l\\0' | tr '\\0' '\\n'; list ! -type d -printf '%p %s %T@\\0' | tr '\\0' '\\n'
list -print0 | xargs -0 getfattr -hd -m - -e hex --absolute-names | grep -av ^trusted.SGI_
list -type f -print0 | xargs -0 md5sum
stat -c '%t:%T' files/device; [ $(stat -c %b files/sparse) -lt 100 ]`;

export function sh(script: string, path: string): Promise<string> {
  return succeeds(script, () => command(["sh", "-ec", script, "sh", path]));
}
