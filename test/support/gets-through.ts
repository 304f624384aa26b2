// A probe that has crashed fails too, and would pass for a closed path. So only a failure of the network counts as one.
import type { Result } from "./lab.ts";

/** The exit codes of curl for what a resolver, the network or the server has done. */
const curlFailures = {
  unresolved: 6,
  notConnected: 7,
  cutShort: 18,
  errorStatus: 22,
  timedOut: 28,
  noHandshake: 35,
  emptyReply: 52,
  resetWhileSending: 55,
  resetWhileReceiving: 56,
} as const;

type Outcome = Pick<Result, "code" | "output">;

const wasStopped = {
  curl: ({ code }) => Object.values<number>(curlFailures).includes(code),
  // The messages are those of busybox and of iputils.
  ping: ({ output }) => /, 0 (packets )?received|ping: (sendto|sendmsg|connect): /.test(output),
} satisfies Record<string, (result: Outcome) => boolean>;

/**
 * Whether a probe was answered. A test that expects `false` also shows a path on which the same probe gives `true`.
 *
 * @throws if the probe has not come as far as the network, for example because its container is missing.
 */
export async function getsThrough(program: keyof typeof wasStopped, probe: Promise<Result>): Promise<boolean> {
  return hasGotThrough(program, await probe);
}

/** Like `getsThrough`, for a probe that has ended. */
export function hasGotThrough(program: keyof typeof wasStopped, result: Outcome): boolean {
  if (result.code === 0) return true;
  if (wasStopped[program](result)) return false;
  throw new Error(
    `cannot tell whether the path is open, because ${program} ended with ${result.code}: ${result.output}`,
  );
}

/** The page that a curl has fetched; undefined if it did not get through. */
export async function pageOf(curl: Promise<Result>): Promise<string | undefined> {
  return (await getsThrough("curl", curl)) ? (await curl).stdout.trim() : undefined;
}
