// Shows what is really on a wire, by running tcpdump during an act.
import { spawn } from "node:child_process";

/**
 * Frames that `filter` accepts on a device of a network namespace while `act` runs, as tcpdump prints them with their
 * Ethernet header. Ends with the first `count` frames, or when the time is over.
 */
export async function capture(
  at: {
    readonly namespace: string;
    readonly device: string;
    readonly filter: string;
    readonly count?: number;
    readonly timeoutMs?: number;
    /** Whether each frame's bytes are printed too, as text. */
    readonly hasPayload?: boolean;
  },
  act: () => Promise<unknown>,
): Promise<string> {
  const { namespace, device, filter, count = 1, timeoutMs = 10_000, hasPayload = false } = at;
  const format = ["-l", "-nn", "-e", ...(hasPayload ? ["-A"] : [])];
  const words = ["tcpdump", ...format, "--immediate-mode", "-i", device, "-c", String(count), filter];
  const dump = spawn("nsenter", [`--net=/run/netns/${namespace}`, ...words], { stdio: ["ignore", "pipe", "pipe"] });
  let frames = "";
  let said = "";
  dump.stdout.on("data", (chunk: Buffer) => (frames += String(chunk)));
  const ended = new Promise<void>((resolve) => dump.on("close", () => resolve()));
  try {
    await new Promise<void>((resolve, reject) => {
      dump.on("error", reject);
      dump.on("exit", () => reject(new Error(`tcpdump ended early: ${said}`)));
      dump.stderr.on("data", (chunk: Buffer) => {
        said += String(chunk);
        if (said.includes("listening on")) resolve();
      });
    });
    await act();
    const timer = setTimeout(() => dump.kill(), timeoutMs);
    await ended;
    clearTimeout(timer);
  } finally {
    dump.kill("SIGKILL");
  }
  return frames;
}
