// Captures a lab's switch: every frame between the hosts, read from tcpdump's file.
import { spawn } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "./lab.ts";

export interface WireFrame {
  readonly source: string;
  readonly destination: string;
  /** The time in microseconds since 1970. */
  readonly timeUs: number;
  /** Whether the outer packet was split into fragments. */
  readonly isFragment: boolean;
  readonly what:
    | { readonly kind: "esp"; readonly spi: number; readonly sequence: number }
    | { readonly kind: "vxlan"; readonly vni: number; readonly portHostOrder: number };
}

export interface Wire extends AsyncDisposable {
  /** All frames since the beginning. @throws if tcpdump has ended or lost some. */
  frames(): Promise<readonly WireFrame[]>;
}

const vxlanPort = 4789;

/**
 * Captures on the bridge of a lab's switch, which sees each frame between two hosts once. VXLAN is captured on all
 * these ports.
 */
export async function openWire(switchNamespace: string, ports: readonly number[] = [vxlanPort]): Promise<Wire> {
  const directory = await mkdtemp(join(tmpdir(), "weft-wire-"));
  const file = join(directory, "frames");
  const filter = ["esp", ...ports.map((port) => `udp port ${port}`)].join(" or ");
  // Without the immediate mode the kernel delivers frames in blocks, up to a second late.
  const buffers = ["--immediate-mode", "-s", "96", "-B", "16384"];
  const words = ["tcpdump", "-Z", "root", "-i", "br0", ...buffers, "-w", file, filter];
  const dump = spawn("nsenter", [`--net=/run/netns/${switchNamespace}`, ...words], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let said = "";
  dump.stderr.on("data", (chunk: Buffer) => (said += String(chunk)));
  const ended = new Promise<void>((resolve) => dump.on("close", () => resolve()));
  const isRunning = () => dump.exitCode === null && dump.signalCode === null;
  await eventually("tcpdump listens", async () => {
    if (!isRunning()) throw new Error(`tcpdump ended early: ${said}`);
    return said.includes("listening on");
  });
  /** Resolves when tcpdump has printed its counts. @throws if the kernel dropped frames. */
  const counted = async () => {
    if (!isRunning()) throw new Error(`tcpdump ended early: ${said}`);
    const before = said.length;
    dump.kill("SIGUSR1");
    await eventually("tcpdump counts", async () => said.slice(before).includes("dropped by kernel"));
    if (!/\b0 packets dropped by kernel/.test(said.slice(before))) throw new Error(`tcpdump lost frames: ${said}`);
  };
  return {
    async frames() {
      // When tcpdump prints its counts for the second time, it has read all frames that the kernel had before. SIGUSR2
      // writes its buffer to the file before that.
      await counted();
      dump.kill("SIGUSR2");
      await counted();
      return decodeFrames(await readFile(file));
    },
    async [Symbol.asyncDispose]() {
      dump.kill("SIGKILL");
      await ended;
      await rm(directory, { recursive: true, force: true });
    },
  };
}

const fileHeaderBytes = 24;
const recordHeaderBytes = 16;

/**
 * Decodes a pcap file of Ethernet frames, little-endian, as tcpdump writes it here. An incomplete last record is left
 * out.
 */
export function decodeFrames(file: Buffer): readonly WireFrame[] {
  const frames: WireFrame[] = [];
  let at = fileHeaderBytes;
  while (at + recordHeaderBytes <= file.length) {
    const timeUs = file.readUInt32LE(at) * 1e6 + file.readUInt32LE(at + 4);
    const length = file.readUInt32LE(at + 8);
    const begin = at + recordHeaderBytes;
    if (begin + length > file.length) break;
    frames.push(decodeFrame(file.subarray(begin, begin + length), timeUs));
    at = begin + length;
  }
  return frames;
}

const etherBytes = 14;
const protocols = { udp: 17, esp: 50 };

/** @throws for frames that the capture's filter should not accept, so that nothing goes uncounted. */
function decodeFrame(frame: Buffer, timeUs: number): WireFrame {
  if (frame.readUInt16BE(12) !== 0x0800) throw new Error(`a frame that is not IPv4: ${frame.toString("hex")}`);
  const ip = frame.subarray(etherBytes);
  const payload = ip.subarray((ip.readUInt8(0) & 15) * 4);
  const dotted = (offset: number) => [...ip.subarray(offset, offset + 4)].join(".");
  // These bits are the flag "more fragments" and the offset.
  const isFragment = (ip.readUInt16BE(6) & 0x3fff) !== 0;
  const common = { source: dotted(12), destination: dotted(16), timeUs, isFragment };
  switch (ip.readUInt8(9)) {
    case protocols.esp:
      return { ...common, what: { kind: "esp", spi: payload.readUInt32BE(0), sequence: payload.readUInt32BE(4) } };
    case protocols.udp: {
      const what = {
        kind: "vxlan",
        vni: payload.readUIntBE(8 + 4, 3),
        portHostOrder: payload.readUInt16BE(2),
      } as const;
      return { ...common, what };
    }
    default:
      throw new Error(`neither ESP nor UDP: ${frame.toString("hex")}`);
  }
}
