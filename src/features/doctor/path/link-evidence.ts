// Reads the figures of the link that a path crosses.

import { nameOfNode } from "../../../swarm/shared/mod.ts";
import type { Suspect } from "../host/address-causes.ts";
import type { Freshness, LinkSources } from "../links/examine.ts";
import type { LinkProblem } from "../links/judge.ts";
import { suspectsOf } from "../links/suspect-addresses.ts";
import type { Finding } from "../model.ts";
import { isWorking, type LinkView, readLinkView, summaryOf } from "../nodes/link-view.ts";

export interface LinkEvidence {
  /** Set if its own probes pass. A firewall may pass one kind of packets and not the other. */
  readonly carries: "plain" | "encrypted" | undefined;
  readonly summary: string;
  readonly fault: LinkFault | undefined;
  /** If it is silent: the ends whose advertised addresses may be the cause. */
  readonly suspects?: readonly Suspect[];
}

export interface LinkFault {
  readonly kind: LinkProblem["kind"];
  readonly finding: Finding;
}

/** Undefined within one host, and if the link is not known. */
export type ReadLink = (freshness: Freshness) => Promise<LinkEvidence | undefined>;

/** A host with its data path address. */
interface LinkEnd {
  readonly node: string;
  readonly dataPath: string | null;
}

/** The paths of one examination share what is read and measured. */
export class LinkReader {
  readonly #sources: LinkSources;
  readonly #signal: AbortSignal;
  readonly #known = new Map<string, Promise<LinkView>>();
  #measured: Promise<LinkView> | undefined;

  constructor(sources: LinkSources, signal: AbortSignal) {
    this.#sources = sources;
    this.#signal = signal;
  }

  /** Only all links together show whether a link or a host is at fault. */
  measureAll(): Promise<LinkView> {
    this.#measured ??= readLinkView(this.#sources, "measure", this.#signal);
    return this.#measured;
  }

  between(from: LinkEnd, to: LinkEnd): ReadLink {
    return async (freshness) => {
      if (from.dataPath === to.dataPath) return undefined;
      const view = await (freshness === "measure" ? this.measureAll() : this.#readEnds([from.node, to.node]));
      return evidenceOf(view, [from.dataPath, to.dataPath]);
    };
  }

  #readEnds(names: readonly string[]): Promise<LinkView> {
    const { swarm } = this.#sources;
    const ends: LinkSources["swarm"] = {
      info: () => swarm.info(),
      askNodes: (question, signal) => swarm.askNodes(question, signal),
      nodes: async () => (await swarm.nodes()).filter((node) => names.includes(nameOfNode(node))),
    };
    const read = () => readLinkView({ ...this.#sources, swarm: ends }, "read", this.#signal);
    return this.#known.getOrInsertComputed(JSON.stringify(names.toSorted()), read);
  }
}

function evidenceOf({ links }: LinkView, addresses: readonly (string | null)[]): LinkEvidence | undefined {
  const link = links.find(({ ends }) => ends.every(({ address }) => addresses.includes(address)));
  if (link === undefined) return undefined;

  const { problem, finding, readings } = link;
  const probed = readings.some(({ isIngressEncrypted }) => isIngressEncrypted) ? "encrypted" : "plain";
  return {
    carries: isWorking(link) ? probed : undefined,
    summary: summaryOf(link),
    fault: problem && finding && { kind: problem.kind, finding },
    suspects: suspectsOf(link),
  };
}
