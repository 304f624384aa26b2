// When the kernel received a packet. That does not depend on when this process reads it.
import { AF, openSocketFd, SOCK } from "./libc.ts";
import { loadLibrary } from "./library.ts";

const SIOCGSTAMPNS = 0x8907;
const CLOCK_REALTIME = 0;

/** struct timespec: i64 seconds, i64 nanoseconds. */
const time = new BigInt64Array(2);

function open() {
  const libc = loadLibrary("libc.so.6");
  const native = {
    ioctl: libc.func("int ioctl(int fd, unsigned long request, _Out_ int64_t *time)"),
    clockGettime: libc.func("int clock_gettime(int clock, _Out_ int64_t *time)"),
  };
  // The kernel stamps packets while any socket has asked for it. This one stays open, because each switch patches the
  // kernel's code on all processors.
  native.ioctl(openSocketFd("enable timestamps", AF.inet, SOCK.datagram, 0), SIOCGSTAMPNS, time);
  return native;
}

let native: ReturnType<typeof open> | undefined;

/** The clock of `arrivalMs`, in milliseconds since 1970. Packets are stamped from shortly after the first call. */
export function realTimeMs(): number {
  native ??= open();
  native.clockGettime(CLOCK_REALTIME, time);
  return timeMs();
}

/** When the packet arrived that was last read from a socket; the present if the kernel has not noted it. */
export function arrivalMs(fd: number): number {
  native ??= open();
  return native.ioctl(fd, SIOCGSTAMPNS, time) < 0 ? realTimeMs() : timeMs();
}

function timeMs(): number {
  return Number(time[0]) * 1e3 + Number(time[1]) / 1e6;
}
