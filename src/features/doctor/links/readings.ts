import type { GossipProblems } from "../../../core/gossip/mod.ts";
import type { LinkFigures } from "./figures.ts";
import type { LinkReading } from "./model.ts";

/** A host reports the last hour of so many links, because all links of a large swarm would have megabytes. */
const maxHistories = 8;

/** The part of a link's figures that managers of all releases read. Pure. */
export function readingOf(
  figures: LinkFigures | undefined,
  mtuBytes: number,
): Pick<LinkReading, "largestBytes" | "roundTripMs"> {
  if (figures === undefined || figures.rounds === 0 || figures.silence !== undefined) return { largestBytes: 0 };
  const { sizeLimit, roundTripMs } = figures;
  return { largestBytes: sizeLimit?.isExact ? sizeLimit.bytes : mtuBytes, roundTripMs };
}

/** Puts the links that have lost the most probes first, and leaves out the history of the others. Pure. */
export function worstFirst(all: readonly LinkFigures[]): LinkFigures[] {
  const lostOf = ({ history }: LinkFigures) => history.reduce((sum, { lost }) => sum + lost, 0);
  const isTroubled = ({ trouble, silence }: LinkFigures) => Number((trouble ?? silence) !== undefined);
  return all
    .toSorted((a, b) => isTroubled(b) - isTroubled(a) || lostOf(b) - lostOf(a))
    .map((figures, at) => (at < maxHistories ? figures : { ...figures, history: [] }));
}

/** Two hosts that both lack CPU time miss each other's gossip although UDP passes, so a late one reports nothing. Pure. */
export function withoutGossipUdp(problems: GossipProblems | undefined): readonly string[] {
  return problems === undefined || problems.late.times > 0 ? [] : problems.withoutUdp;
}
