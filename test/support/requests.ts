// Load on services while something happens to them: how many requests were answered, and what happened to the others.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { eventually } from "./lab.ts";

export interface RequestReport {
  readonly answered: number;
  readonly failed: number;
  /** How many of the failed requests had no accepted connection yet, so that no task had them. */
  readonly failedOpening: number;
  readonly slowestMs: number;
  /** When the first answer came, in milliseconds since 1970; 0 if there was none. */
  readonly firstAnswerAt: number;
  /** When the first and the last failed request began; 0 if none failed. */
  readonly firstFailedSentAt: number;
  readonly lastFailedSentAt: number;
  /** The first failures, each with its time and reason. */
  readonly failures: readonly string[];
  /** How often each answer came. */
  readonly bodies: Readonly<Record<string, number>>;
}

type Act = (more: (count: number) => Promise<unknown>) => Promise<unknown>;

interface Load {
  readonly from: string;
  readonly urls: readonly string[];
  readonly concurrency: number;
  /** Each client waits for so long after each response. */
  readonly pauseMs: number;
}

/**
 * Sends requests from inside a network namespace (a path below /proc or /run/netns) while `act` runs. `more` waits
 * until this many more requests have ended, successful or not. The container's own resolver resolves a host name in a
 * URL for every request. Several URLs take turns.
 */
export function underLoad(from: string, urls: readonly string[], act: Act, concurrency = 8): Promise<RequestReport> {
  return sendDuring(act, { from, urls, concurrency, pauseMs: 10 });
}

/** Like `underLoad` with about twenty requests a second, for an action that takes minutes. */
export function underLightLoad(from: string, urls: readonly string[], act: Act): Promise<RequestReport> {
  return sendDuring(act, { from, urls, concurrency: 1, pauseMs: 40 });
}

async function sendDuring(act: Act, { from, urls, concurrency, pauseMs }: Load): Promise<RequestReport> {
  const script = fileURLToPath(new URL("requests-child.ts", import.meta.url));
  const words = [`--net=${from}`, process.execPath, script, String(concurrency), String(pauseMs), ...urls];
  const child = spawn("nsenter", words, { stdio: ["pipe", "pipe", "inherit"] });
  let last = "";
  let ended = 0;
  const running = new Promise<void>((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (code) => reject(new Error(`the client ended with ${code}`)));
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (line === "") ended += 1;
      else last = line;
      if (line === "running") resolve();
    });
  });
  const closed = new Promise<void>((resolve) => child.on("close", () => resolve()));
  const more = (count: number) => {
    const wanted = ended + count;
    return eventually(`${count} more requests`, async () => ended >= wanted);
  };
  try {
    await running;
    await act(more);
    child.stdin.end();
    await closed;
  } finally {
    child.kill("SIGKILL");
  }
  return JSON.parse(last) as RequestReport;
}
