// Explains a slow overlay. Pure.
//
// | overlay's share of the plain rate | with a cause that costs processor time | without one        |
// |-----------------------------------|----------------------------------------|--------------------|
// | half or more                      | nothing                                | nothing            |
// | less than half                    | names it                               | says it is unknown |
// | unknown                           | mentions a card, without a remedy      | nothing            |
import type { DirectPathReport } from "../../core/network/mod.ts";
import type { Card } from "./model.ts";

export interface ThroughputFacts {
  readonly sender: string;
  readonly card: Card | undefined;
  readonly plainBitsPerSecond: number | undefined;
  readonly overlayBitsPerSecond: number | undefined;
  readonly direct: DirectPathReport | undefined;
  readonly encryption: "IPsec" | "WireGuard" | undefined;
}

/** With a card that segments tunnels an overlay reaches about 0.7, and with one that does not, 0.1 to 0.3. */
const slowShare = 0.5;
/** Even a small processor segments or encrypts faster than this, so a lower rate has another cause. */
const minProcessorBitsPerSecond = 200e6;

export function adviceFor(facts: ThroughputFacts): string | undefined {
  const { sender, plainBitsPerSecond: plain, overlayBitsPerSecond: overlay, encryption } = facts;
  if (overlay === undefined) return undefined;

  const mayBeProcessor = overlay >= minProcessorBitsPerSecond;
  const card = mayBeProcessor ? limitingCard(facts) : undefined;
  const cardFact = card && `The card ${card.name} of ${sender} segments TCP, but not TCP inside VXLAN.`;

  if (plain === undefined)
    return cardFact && `${cardFact} Only the plain rate shows whether that slows the overlay down.`;
  if (overlay >= plain * slowShare) return undefined;

  const finding = "The overlay has less than half of the plain rate.";
  if (cardFact !== undefined) {
    return [finding, cardFact, "That is the likely cause.", remedyFor(facts.direct)].join(" ");
  }
  if (mayBeProcessor && encryption !== undefined) {
    return `${finding} It is encrypted with ${encryption}, which takes processor time.`;
  }
  return `${finding} The cause is not known. Measure again while the hosts are idle, and see 'weft doctor --links'.`;
}

/** Encrypted packets are segmented by the host with any card, and the direct path has no tunnel. */
function limitingCard({ card, direct, encryption }: ThroughputFacts): Card | undefined {
  const isPlainVxlan = encryption === undefined && direct?.state !== "used";
  const segmentsOnlyTcp = card?.segmentsTcp === true && !card.segmentsTunnels;
  return isPlainVxlan && segmentsOnlyTcp ? card : undefined;
}

function remedyFor(direct: DirectPathReport | undefined): string {
  if (direct?.state === "possible") {
    return [
      "If you trust the hosts' link, try TCP without VXLAN:",
      "run 'docker network create -d overlay -o weft.direct=true NAME', start a task on it at both nodes,",
      "and measure with --network NAME. If that says (direct) and is faster, move your services there.",
    ].join(" ");
  }

  const otherCard = "Use a card or a type of virtual machine with tx-udp_tnl-segmentation ('ethtool -k' shows it).";
  return direct === undefined ? otherCard : `The option weft.direct cannot help: ${direct.reason}. ${otherCard}`;
}
