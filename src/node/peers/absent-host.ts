import type { Clock } from "../../base/clock.ts";
import type { IpAddress } from "../../base/ip.ts";

// Gossip only knows whether a host's daemon runs. Containers outlive their daemon, so the records of a host that has
// left gossip stay until something says that its containers are gone:
//
//   the host's kernel   the manager       names and backends   overlay peers and connections
//   answers             expects it back   stay, or come back   stay
//   answers             says down         are hidden           stay
//   is silent           expects it back   are hidden           stay for `silentHostGraceMs`
//   is silent           says down         are hidden           go

const checkIntervalMs = 1000;
/** Probes in a row without a response after which a host is silent. One may time out while we are busy. */
const missesForSilence = 3;
/** Without a manager's verdict, a host is given up after this much silence. */
export const silentHostGraceMs = 40_000;
/**
 * Checks in a row that must find the host in gossip again before the records that it has not repeated are hidden, and
 * before they go. A stalled daemon repeats nothing, and remains a member for a minute.
 */
const checksAfterReturn = { hide: 5, release: 70 } as const;
/** A host that is down is given up after this time although it answers. Gossip forgets its entries then too. */
const maxDownMs = 1_800_000;

export interface AbsentHostDeps {
  readonly clock: Clock;
  /** Whether the host's kernel answers. Never rejects. */
  readonly probe: (host: IpAddress, signal: AbortSignal) => Promise<boolean>;
  /** Whether the swarm has given up the tasks of a host that has been absent for this long. */
  readonly isDown: (host: IpAddress, absentMs: number) => boolean;
  /** Whether a live member of gossip has the address. */
  readonly isMember: (host: IpAddress) => boolean;
}

/** `outdated`: the containers behind the host's names have probably ended. Otherwise only its kernel's response counts. */
export type AbsentHostState = "answering" | "silent" | "outdated";

/** Yields the host's state after each check, and ends when its remaining records should go. */
export async function* watchAbsentHost(
  host: IpAddress,
  { clock, probe, isDown, isMember }: AbsentHostDeps,
  signal: AbortSignal,
): AsyncGenerator<AbsentHostState> {
  const absentSince = clock.now();
  let answeredAt = absentSince;
  const answers = async () => {
    for (let attempt = 0; attempt < missesForSilence; attempt++) if (await probe(host, signal)) return true;
    return false;
  };
  for (let memberChecks = 0; ; await clock.sleep(checkIntervalMs, signal)) {
    memberChecks = isMember(host) ? memberChecks + 1 : 0;
    if (memberChecks > checksAfterReturn.release) return;
    const isRunning = memberChecks > 0 || (await answers());
    signal.throwIfAborted();
    const now = clock.now();
    if (isRunning) answeredAt = now;
    const isGivenUp = isDown(host, now - absentSince);
    if (isGivenUp && (!isRunning || now - absentSince >= maxDownMs)) return;
    if (now - answeredAt >= silentHostGraceMs) return;
    if (isGivenUp || memberChecks > checksAfterReturn.hide) yield "outdated";
    // A daemon that is back repeats the names that are still right.
    else if (memberChecks === 0) yield isRunning ? "answering" : "silent";
  }
}
