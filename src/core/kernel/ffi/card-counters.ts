import koffi from "koffi";
import { closeFd, openSocketFd } from "./libc.ts";
import { loadLibrary } from "./library.ts";

const SIOCETHTOOL = 0x8946;
const ETHTOOL_GSTRINGS = 0x1b;
const ETHTOOL_GSTATS = 0x1d;
const ETHTOOL_GSSET_INFO = 0x37;
const ETHTOOL_GFEATURES = 0x3a;
const ETH_SS_STATS = 1;
const ETH_SS_FEATURES = 4;
const nameBytes = 32;
/** Space for counters that the driver may add between two queries. */
const spareBytes = 1 << 16;
const [AF_INET, SOCK_DGRAM] = [2, 2];

const declare = () => loadLibrary("libc.so.6").func("int ioctl(int fd, unsigned long request, void *argument)");
/** Declared once, at the first call. */
let ioctl: ReturnType<typeof declare> | undefined;

/**
 * The counters of a network card's driver, by the driver's names, as `ethtool -S` shows them. Empty for a driver
 * without counters and for a link that has gone.
 *
 * ethtool_stats:  0 u32 cmd   4 u32 count   8 u64 values
 */
export function cardCounters(link: string): ReadonlyMap<string, number> {
  const names = namesIn(link, ETH_SS_STATS);
  if (names === undefined) return new Map();

  const values = query(link, 8 + names.length * 8, (view) => {
    view.setUint32(0, ETHTOOL_GSTATS, true);
    view.setUint32(4, names.length, true);
  });
  if (values === undefined) return new Map();

  return new Map(names.map((name, index) => [name, Number(values.getBigUint64(8 + index * 8, true))]));
}

/**
 * The offloads that are on, by the kernel's names, such as `tx-tcp-segmentation`. Undefined for a link that has gone.
 *
 * ethtool_gfeatures:  0 u32 cmd   4 u32 count   8 blocks for 32 features each
 * a block:  0 u32 available   4 u32 requested   8 u32 active   12 u32 never changed
 */
export function cardFeatures(link: string): ReadonlySet<string> | undefined {
  const names = namesIn(link, ETH_SS_FEATURES);
  if (names === undefined) return undefined;

  const blockCount = Math.ceil(names.length / 32);
  const blocks = query(link, 8 + blockCount * 16, (view) => {
    view.setUint32(0, ETHTOOL_GFEATURES, true);
    view.setUint32(4, blockCount, true);
  });
  if (blocks === undefined) return undefined;

  const isActive = (index: number) => {
    const active = blocks.getUint32(8 + Math.floor(index / 32) * 16 + 8, true);
    return ((active >>> (index % 32)) & 1) === 1;
  };
  return new Set(names.filter((_, index) => isActive(index)));
}

/**
 * ethtool_sset_info:  0 u32 cmd   8 u64 mask of sets   16 u32 length
 * ethtool_gstrings:  0 u32 cmd   4 u32 set   8 u32 count   12 names
 */
function namesIn(link: string, set: number): readonly string[] | undefined {
  const info = query(link, 20, (view) => {
    view.setUint32(0, ETHTOOL_GSSET_INFO, true);
    view.setBigUint64(8, 1n << BigInt(set), true);
  });
  const count = info?.getUint32(16, true) ?? 0;

  const names = query(link, 12 + count * nameBytes, (view) => {
    view.setUint32(0, ETHTOOL_GSTRINGS, true);
    view.setUint32(4, set, true);
    view.setUint32(8, count, true);
  });
  if (names === undefined) return undefined;

  return Array.from({ length: count }, (_, index) => {
    const name = Buffer.from(names.buffer, 12 + index * nameBytes, nameBytes).toString("latin1");
    return name.replace(/\0.*$/s, "");
  });
}

/**
 * Sends one command, and returns it as the kernel has completed it; undefined if it was refused.
 *
 * struct ifreq:  0 name[16]   16 address of the command
 */
function query(link: string, minBytes: number, fill: (view: DataView) => void): DataView | undefined {
  ioctl ??= declare();
  const socket = openSocketFd("query a network card", AF_INET, SOCK_DGRAM, 0);
  const bytes = minBytes + spareBytes;
  const [request, command] = [koffi.alloc("uint8_t", 40), koffi.alloc("uint8_t", bytes)];
  try {
    const view = new DataView(koffi.view(command, bytes));
    new Uint8Array(koffi.view(command, bytes)).fill(0);
    fill(view);
    const requestBytes = Buffer.from(koffi.view(request, 40));
    requestBytes.fill(0);
    requestBytes.write(link, "latin1");
    requestBytes.writeBigUInt64LE(koffi.address(command), 16);
    if (ioctl(socket, SIOCETHTOOL, request) < 0) return undefined;
    return new DataView(view.buffer.slice(0));
  } finally {
    koffi.free(request);
    koffi.free(command);
    closeFd(socket);
  }
}
