/**
 * A script that does what systemd does before it becomes the program: it listens, numbers the sockets, and names
 * itself.
 */
const activate = `
import os, socket, sys
unix = socket.socket(socket.AF_UNIX); unix.bind(sys.argv[1]); unix.listen()
tcp = socket.socket(); tcp.bind(("127.0.0.1", 2399)); tcp.listen()
for fd, s in ((20, unix), (21, tcp)): os.dup2(s.fileno(), fd)
for fd in (3, 4): os.dup2(fd + 17, fd, inheritable=True)
os.environ.update(LISTEN_PID=str(os.getpid()), LISTEN_FDS=sys.argv[2], LISTEN_FDNAMES="docker.socket:lan")
os.execv(sys.argv[3], sys.argv[3:])
`;

/** The words in front of a program that hand it a unix socket at `path`, and with a count of 2 also a TCP socket. */
export function withActivatedSockets(path: string, count: 1 | 2): readonly string[] {
  return ["/usr/bin/python3", "-c", activate, path, String(count)];
}
