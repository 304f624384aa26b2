import { constants } from "node:fs";
import koffi from "koffi";
import { KernelError } from "../kernel.ts";
import { describeErrno, errno } from "./errno.ts";
import { loadLibrary } from "./library.ts";

// koffi has no ssize_t; intptr_t comes back as number or bigint, hence the Number() around it.
const prototypes = {
  open: "int open(const char *path, int flags, int mode)",
  read: "intptr_t read(int fd, _Out_ uint8_t *buffer, size_t size)",
  write: "intptr_t write(int fd, const uint8_t *buffer, size_t size)",
  close: "int close(int fd)",
  fcntl: "int fcntl(int fd, int command, int argument)",
  // Variadic in C; on x86-64 and arm64 its arguments travel like those of any other function.
  syscall: "long syscall(long number, long a, long b, long c)",
  linkat: "int linkat(int fromDirectory, const char *from, int toDirectory, const char *to, int flags)",
  syncfs: "int syncfs(int fd)",
  fallocate: "int fallocate(int fd, int mode, int64_t offset, int64_t length)",
  posix_fallocate: "int posix_fallocate(int fd, int64_t offset, int64_t length)",
  inotify_init1: "int inotify_init1(int flags)",
  inotify_add_watch: "int inotify_add_watch(int fd, const char *path, uint32_t mask)",
  inotify_rm_watch: "int inotify_rm_watch(int fd, int watch)",
  epoll_create1: "int epoll_create1(int flags)",
  epoll_ctl: "int epoll_ctl(int epoll, int operation, int fd, const uint8_t *event)",
  epoll_wait: "int epoll_wait(int epoll, _Out_ uint8_t *events, int count, int timeout)",
  if_nametoindex: "unsigned int if_nametoindex(const char *name)",
  setns: "int setns(int fd, int type)",
  unshare: "int unshare(int flags)",
  mount: "int mount(const char *source, const char *target, const char *type, unsigned long flags, const char *data)",
  umount2: "int umount2(const char *target, int flags)",
  socket: "int socket(int domain, int type, int protocol)",
  bind: "int bind(int fd, const uint8_t *address, uint32_t length)",
  listen: "int listen(int fd, int backlog)",
  accept4: "int accept4(int fd, uint8_t *address, uint8_t *length, int flags)",
  send: "intptr_t send(int fd, const uint8_t *buffer, size_t size, int flags)",
  sendto:
    "intptr_t sendto(int fd, const uint8_t *buffer, size_t size, int flags, const uint8_t *address, uint32_t length)",
  recv: "intptr_t recv(int fd, _Out_ uint8_t *buffer, size_t size, int flags)",
  recvfrom:
    "intptr_t recvfrom(int fd, _Out_ uint8_t *buffer, size_t size, int flags, _Out_ uint8_t *address, _Inout_ uint8_t *length)",
  setsockopt: "int setsockopt(int fd, int level, int name, const uint8_t *value, uint32_t length)",
  _exit: "void _exit(int status)",
  getsockopt: "int getsockopt(int fd, int level, int name, _Out_ uint8_t *value, _Inout_ uint8_t *length)",
  connect: "int connect(int fd, const uint8_t *address, uint32_t length)",
  getsockname: "int getsockname(int fd, _Out_ uint8_t *address, _Inout_ uint8_t *length)",
} as const;

type Name = keyof typeof prototypes;
type Argument = number | string | Uint8Array | null;
type Native = ((...args: Argument[]) => number | bigint) & {
  async(...args: [...Argument[], (error: unknown, result: number | bigint) => void]): void;
};

const loaded = new Map<Name, Native>();

function native(name: Name): Native {
  return loaded.getOrInsertComputed(name, () => loadLibrary("libc.so.6").func(prototypes[name]) as unknown as Native);
}

function call(name: Name, ...args: Argument[]): number {
  return Number(native(name)(...args));
}

/** Calls on a thread of the pool. The errno stays on that thread. */
function callAside(name: Name, ...args: Argument[]): Promise<number> {
  return new Promise((resolve, reject) => {
    native(name).async(...args, (error, result) => (error ? reject(error) : resolve(Number(result))));
  });
}

/** Returns the result of a call. @throws {KernelError} with the call's errno if it failed. */
function checked(step: string, result: number): number {
  if (result < 0) throw systemError(step, koffi.errno());
  return result;
}

/**
 * Ends the process immediately. Node would first wait for the threads of its pool, and one that waits for a DNS
 * answer takes many seconds.
 */
export function endProcess(code: number): void {
  native("_exit")(code);
}

export function systemError(step: string, number: number): KernelError {
  return new KernelError(step, number, describeErrno(number));
}

const O_CLOEXEC = 0o2000000;
export const openFlags = { readOnly: 0, writeOnly: 1, createExclusive: 0o300 } as const;

export function openFile(step: string, path: string, flags: number, mode = 0): number {
  return checked(step, call("open", path, flags | O_CLOEXEC, mode));
}

/** Reads up to `maxBytes` from the start of the file. */
export function readFile(step: string, fd: number, maxBytes: number): Uint8Array {
  const buffer = new Uint8Array(maxBytes);
  return buffer.subarray(0, checked(step, call("read", fd, buffer, maxBytes)));
}

export function writeFile(step: string, fd: number, bytes: Uint8Array): void {
  checked(step, call("write", fd, bytes, bytes.length));
}

/** Closes a descriptor. Never fails: a descriptor that cannot be closed is gone anyway. */
export function closeFd(fd: number): void {
  call("close", fd);
}

/** Closes on a thread of the pool, at most 256 at a time. */
export async function closeFdAside(fd: number): Promise<void> {
  await callAside("close", fd);
}

/** O_TMPFILE: opening a directory with these flags makes a file without a name in it. */
export const unnamedFileFlags = 0o20000000 | constants.O_DIRECTORY;
const AT_FDCWD = -100;
const AT_SYMLINK_FOLLOW = 0x400;

/** Gives such a file its name, unless another file has that already. */
export function nameOpenFile(fd: number, path: string): void {
  if (call("linkat", AT_FDCWD, `/proc/self/fd/${fd}`, AT_FDCWD, path, AT_SYMLINK_FOLLOW) === 0) return;
  const number = koffi.errno();
  if (number !== errno.EEXIST) throw systemError(`link ${path}`, number);
}

/** Resolves when all that was written to the file system of `path` is on its disk. Waits on a thread of the pool. */
export async function syncFileSystem(path: string): Promise<void> {
  const step = `sync the file system of ${path}`;
  const fd = openFile(step, path, openFlags.readOnly);
  try {
    if ((await callAside("syncfs", fd)) < 0) throw systemError(step, errno.EIO);
  } finally {
    closeFd(fd);
  }
}

/** The same for a process that has nothing else to do. Blocks. */
export function syncFileSystemNow(path: string): void {
  const step = `sync the file system of ${path}`;
  const fd = openFile(step, path, openFlags.readOnly);
  try {
    checked(step, call("syncfs", fd));
  } finally {
    closeFd(fd);
  }
}

/** Takes disk space for the first bytes of a file. Waits on a thread of the pool. */
export async function allocateFile(fd: number, sizeBytes: number): Promise<void> {
  const result = await callAside("posix_fallocate", fd, 0, sizeBytes);
  if (result !== 0) throw systemError("allocate disk space", result);
}

const F_DUPFD_CLOEXEC = 1030;

/** A duplicate of the descriptor, the lowest free one from `atLeast` on; undefined if there is none. */
export function duplicateFd(fd: number, atLeast: number): number | undefined {
  const copy = call("fcntl", fd, F_DUPFD_CLOEXEC, atLeast);
  return copy < 0 ? undefined : copy;
}

const [F_SETFD, FD_CLOEXEC] = [2, 1];
const [SYS_close_range, CLOSE_RANGE_CLOEXEC] = [436, 4];

export function setCloseOnExec(fd: number): void {
  call("fcntl", fd, F_SETFD, FD_CLOEXEC);
}

/** The same for all descriptors but the standard streams. Does nothing before Linux 5.11. */
export function setAllCloseOnExec(): void {
  call("syscall", SYS_close_range, 3, 0xffffffff, CLOSE_RANGE_CLOEXEC);
}

export const CLONE_NEWNET = 0x40000000;

/** Moves this thread to another network namespace. Returns 0, or the errno. */
export function setNamespace(fd: number): number {
  return call("setns", fd, CLONE_NEWNET) < 0 ? koffi.errno() : 0;
}

export function unshareNetwork(step: string): void {
  checked(step, call("unshare", CLONE_NEWNET));
}

const MS_BIND = 4096;
const MNT_DETACH = 2;

export function bindMount(step: string, source: string, target: string): void {
  checked(step, call("mount", source, target, "none", MS_BIND, null));
}

/** Lazily unmounts the topmost mount at `target`; false if nothing is mounted there. */
export function unmount(step: string, target: string): boolean {
  if (call("umount2", target, MNT_DETACH) === 0) return true;
  const number = koffi.errno();
  if (number === errno.EINVAL || number === errno.ENOENT) return false;
  throw systemError(step, number);
}

export const AF = { unix: 1, inet: 2, inet6: 10, netlink: 16, packet: 17 } as const;
export const SOCK = { stream: 1, datagram: 2, raw: 3, nonBlocking: 0o4000, closeOnExec: O_CLOEXEC } as const;

export function openSocketFd(step: string, domain: number, type: number, protocol: number): number {
  return checked(step, call("socket", domain, type | SOCK.closeOnExec, protocol));
}

export function bindSocket(step: string, fd: number, address: Uint8Array): void {
  checked(step, call("bind", fd, address, address.length));
}

export function connectSocket(step: string, fd: number, address: Uint8Array): void {
  checked(step, call("connect", fd, address, address.length));
}

/** A struct sockaddr of the family AF_UNSPEC. */
const noPeer = new Uint8Array(16);

/** Undoes `connectSocket` for a datagram socket. Returns whether the kernel did. */
export function disconnectSocket(fd: number): boolean {
  return call("connect", fd, noPeer, noPeer.length) === 0;
}

/** The index of an interface in the thread's namespace; 0 if there is none of this name. */
export function interfaceIndex(name: string): number {
  return call("if_nametoindex", name);
}

export function listenSocket(step: string, fd: number, backlog: number): void {
  checked(step, call("listen", fd, backlog));
}

/** The next connection of a listening socket; undefined if none waits. */
export function acceptSocket(step: string, fd: number): number | undefined {
  const accepted = call("accept4", fd, null, null, SOCK.nonBlocking | SOCK.closeOnExec);
  return accepted < 0 && koffi.errno() === errno.EAGAIN ? undefined : checked(step, accepted);
}

/** A new typed array would cost more than the system call. */
const optionValue = Buffer.alloc(4);

export function setSocketOption(
  step: string,
  fd: number,
  option: readonly [level: number, name: number],
  value: number,
): void {
  optionValue.writeInt32LE(value | 0);
  checked(step, call("setsockopt", fd, option[0], option[1], optionValue, 4));
}

/** Connects a datagram socket, and returns its local address; undefined if the kernel refuses the destination. */
export function connectedAddress(fd: number, destination: Uint8Array): Uint8Array | undefined {
  return call("connect", fd, destination, destination.length) < 0 ? undefined : new Uint8Array(socketName(fd).buffer);
}

/** Reads an integer option; undefined if the descriptor is no socket. */
export function socketOption(fd: number, option: readonly [level: number, name: number]): number | undefined {
  return socketOptionBytes(fd, option, 4)?.getInt32(0, true);
}

/** Reads the beginning of an option, up to 255 bytes; undefined if the descriptor is no socket. */
export function socketOptionBytes(
  fd: number,
  option: readonly [level: number, name: number],
  sizeBytes: number,
): DataView | undefined {
  const [bytes, length] = [new Uint8Array(sizeBytes), Uint8Array.of(sizeBytes, 0, 0, 0)];
  if (call("getsockopt", fd, option[0], option[1], bytes, length) < 0) return undefined;
  return new DataView(bytes.buffer);
}

/** The address that a socket is bound to, as in ../sockets.ts; zeros when the descriptor is no socket. */
export function socketName(fd: number): DataView {
  const [address, length] = [new Uint8Array(28), Uint8Array.of(28, 0, 0, 0)];
  call("getsockname", fd, address, length);
  return new DataView(address.buffer);
}

/** The port of an IPv4 or IPv6 socket. */
export function boundPort(fd: number): number {
  return socketName(fd).getUint16(2, false);
}

/** SO_RCVTIMEO: a blocking receive gives EAGAIN after this long. */
export function setReceiveTimeout(step: string, fd: number, seconds: number): void {
  const bytes = new Uint8Array(16);
  new DataView(bytes.buffer).setBigInt64(0, BigInt(seconds), true);
  checked(step, call("setsockopt", fd, 1, 20, bytes, 16));
}

export function sendBytes(step: string, fd: number, bytes: Uint8Array): void {
  checked(step, call("send", fd, bytes, bytes.length, 0));
}

export function sendBytesTo(step: string, fd: number, bytes: Uint8Array, address: Uint8Array): void {
  checked(step, call("sendto", fd, bytes, bytes.length, 0, address, address.length));
}

/** Like `sendBytes`, but on a thread of the pool, for requests that take the kernel long. */
export async function sendBytesAside(step: string, fd: number, bytes: Uint8Array): Promise<void> {
  if ((await callAside("send", fd, bytes, bytes.length, 0)) < 0) throw systemError(step, errno.EIO);
}

const MSG_DONTWAIT = 0x40;

/** Receives a waiting message on a thread of the pool, and returns its number of bytes. */
export async function receiveAside(step: string, fd: number, buffer: Uint8Array): Promise<number> {
  const length = await callAside("recv", fd, buffer, buffer.length, MSG_DONTWAIT);
  if (length < 0) throw systemError(step, errno.EIO);
  return length;
}

/** Returns the number of bytes received into `buffer`, or the negated errno. */
export function receive(fd: number, buffer: Uint8Array, mode: "block" | "poll"): number {
  for (;;) {
    const got = call("recv", fd, buffer, buffer.length, mode === "poll" ? MSG_DONTWAIT : 0);
    if (got >= 0) return got;
    const number = koffi.errno();
    if (number !== errno.EINTR) return -number;
  }
}

/** Receives a waiting datagram and its sender's address. Returns the number of bytes; undefined if none waits. */
export function receiveFrom(fd: number, buffer: Uint8Array, address: Uint8Array): number | undefined {
  const got = call(
    "recvfrom",
    fd,
    buffer,
    buffer.length,
    MSG_DONTWAIT,
    address,
    Uint8Array.of(address.length, 0, 0, 0),
  );
  return got < 0 ? undefined : got;
}

const EPOLL_CTL_ADD = 1;
const EPOLL_CTL_DEL = 2;

export function openEpoll(step: string): number {
  return checked(step, call("epoll_create1", O_CLOEXEC));
}

export function addToEpoll(step: string, epoll: number, fd: number, event: Uint8Array): void {
  checked(step, call("epoll_ctl", epoll, EPOLL_CTL_ADD, fd, event));
}

/** Closing the descriptor is not enough if another process has a copy. */
export function removeFromEpoll(epoll: number, fd: number): void {
  call("epoll_ctl", epoll, EPOLL_CTL_DEL, fd, null);
}

/** Reads the events that are ready now, and returns their number. */
export function readEpoll(epoll: number, events: Uint8Array, maxEvents: number): number {
  return Math.max(0, call("epoll_wait", epoll, events, maxEvents, 0));
}

const O_NONBLOCK = 0o4000;

export function openInotify(step: string): number {
  return checked(step, call("inotify_init1", O_CLOEXEC | O_NONBLOCK));
}

export function addInotifyWatch(step: string, fd: number, path: string, mask: number): number {
  return checked(step, call("inotify_add_watch", fd, path, mask));
}

/** Ends a watch. Never fails: a watch that cannot be removed disappeared with its file. */
export function removeInotifyWatch(fd: number, watch: number): void {
  call("inotify_rm_watch", fd, watch);
}

/** Reads what is available now. Returns the number of bytes; undefined if there is nothing to read. */
export function readAvailable(step: string, fd: number, buffer: Uint8Array): number | undefined {
  const length = call("read", fd, buffer, buffer.length);
  if (length >= 0) return length;
  const number = koffi.errno();
  if (number === errno.EAGAIN || number === errno.EINTR) return undefined;
  throw systemError(step, number);
}

const FALLOC_FL_KEEP_SIZE = 1;
const FALLOC_FL_PUNCH_HOLE = 2;

/** Frees a part of a file. False if the file system cannot do it. */
export function punchHole(fd: number, offsetBytes: number, lengthBytes: number): boolean {
  return call("fallocate", fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offsetBytes, lengthBytes) === 0;
}

const F_SETPIPE_SZ = 1031;

/** Sets how much a pipe holds. It keeps its size if the kernel refuses. */
export function resizePipe(fd: number, sizeBytes: number): void {
  call("fcntl", fd, F_SETPIPE_SZ, sizeBytes);
}

const F_SETLEASE = 1024;
const F_RDLCK = 0;
const F_UNLCK = 2;

/**
 * Whether anybody has the file open for writing. A read lease, which is given back at once, fails in this case. True as
 * well if the file system has no leases.
 */
export function isOpenForWriting(fd: number): boolean {
  if (call("fcntl", fd, F_SETLEASE, F_RDLCK) < 0) return true;
  call("fcntl", fd, F_SETLEASE, F_UNLCK);
  return false;
}
