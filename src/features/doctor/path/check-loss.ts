import { advise, run } from "../remedy.ts";
import type { LinkEvidence, LinkFault } from "./link-evidence.ts";
import type { Connection, Reach } from "./responses.ts";
import { bad, ok, type Step, untested, warning } from "./step.ts";

interface ProbedPath {
  /** The two containers, each with its host. */
  readonly from: string;
  readonly to: string;
  /** The host of a finding whose cause is unknown. */
  readonly node: string;
  readonly link: LinkEvidence | undefined;
  readonly reach: Reach | undefined;
}

/** Any network loses a packet now and then. */
const lossesThatCount = 3;
/** A queue that the link's figures show is still there if probes take this long. */
const slowRoundTripMs = 20;

/**
 * Checks for a path that works only in part. Probes show that it does, and the link's figures show where.
 *
 * | the probes  | the link's figures | verdict                               |
 * |-------------|--------------------|---------------------------------------|
 * | suffer      | show that fault    | the link's finding                    |
 * | suffer      | do not             | what was seen, with an unknown cause  |
 * | are fine    | show a fault       | ok: it has ended, or spares this path |
 */
export function isSteady({ from, to, node, link, reach }: ProbedPath): Step {
  const name = "packet loss";
  if (reach === undefined) return untested(name);

  const symptoms = [...lostProbes(reach), ...reach.connections.flatMap(lostConnections)];
  const ofLink = link === undefined ? [] : [link.summary];

  if (link?.fault !== undefined && confirms(reach, link.fault)) {
    const { finding } = link.fault;
    return { name, seen: undefined, finding: { ...finding, evidence: [...symptoms, ...finding.evidence] } };
  }

  if (symptoms.length === 0) {
    return reach.answered.length === 0 ? untested(name) : ok(name, ["none now", ...ofLink].join("; "));
  }

  return warning(
    bad(name, "WEFT299", {
      what: `some packets between ${from} and ${to} get lost, and the doctor does not know why`,
      evidence: [...symptoms, ...ofLink],
      remedy: advise`run ${run`weft doctor`} in a minute, when the links have more figures`,
      node,
    }),
  );
}

/** A size that never comes back is too large, or the path is cut. Other checks report that. */
function lostProbes({ counts }: Reach): readonly string[] {
  return counts.sizes
    .filter(({ sent, answered, lost }) => answered > 0 && (lost >= lossesThatCount || answered < sent / 2))
    .map(({ bytes, sent, answered }) => `${sent - answered} of ${sent} probes of ${bytes} bytes got no reply`);
}

function lostConnections({ address, port, count }: Connection): readonly string[] {
  const answered = count.opened + count.refused;
  const silent = count.tried - answered - count.crowded;
  if (answered === 0 || silent < lossesThatCount) return [];
  return [`${silent} of ${count.tried} connections to ${address}:${port} got no answer`];
}

function confirms({ counts: { sizes }, connections }: Reach, { kind }: LinkFault): boolean {
  const losesProbes = sizes.some(({ answered, lost }) => answered > 0 && lost > 0);
  const isSlow = sizes.some(({ roundTripMs = 0 }) => roundTripMs >= slowRoundTripMs);
  const losesConnections = connections.some(
    ({ count }) => count.delayed > 0 || count.opened + count.refused + count.crowded < count.tried,
  );

  const hasConnected = connections.some(({ count }) => count.opened + count.refused > 0);

  // With network policy, connections are the only probes.
  const suffers = sizes.length === 0 ? losesConnections : losesProbes;

  switch (kind) {
    case "loss":
    case "large-loss":
      return suffers;
    case "tcp-loss":
      // The probes are one flow, which may be on a dead one of several paths.
      return sizes.every(({ answered }) => answered > 0) ? losesConnections : hasConnected;
    case "delay":
      // Replies that take seconds come after the probes have ended.
      return isSlow || suffers || (sizes.length > 0 && sizes.every(({ answered }) => answered === 0));
    // These lose packets only at times.
    case "flapping":
    case "duplicate-address":
      return true;
    // The other checks see these themselves, and know the direction.
    default:
      return false;
  }
}
