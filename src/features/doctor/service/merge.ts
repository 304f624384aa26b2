// Makes one list of the findings of a service's paths and of the links that they cross, with each cause once. Pure.
import type { CauseCode } from "../causes.ts";
import type { Finding } from "../model.ts";
import type { LinkWithFinding } from "../nodes/link-view.ts";
import { concludedFromSilence } from "../path/diagnose.ts";

/** These say why a host's links fail, which the links' figures cannot show. */
const explainingLinks: ReadonlySet<string> = new Set<CauseCode>([
  "WEFT205",
  "WEFT206",
  "WEFT207",
  "WEFT211",
  "WEFT304",
  "WEFT411",
  "WEFT502",
]);

/** A path's finding that explains a link stands for it. Otherwise the link's finding stands for the paths' symptoms. */
export function mergeWithLinks(ofPaths: readonly Finding[], links: readonly LinkWithFinding[]): readonly Finding[] {
  const faulty = links.filter(({ finding }) => finding !== undefined);
  const affectedHosts = new Set(faulty.flatMap(({ ends }) => ends.map(({ name }) => name)));
  const linkCodes = new Set(faulty.map(({ finding }) => finding?.code));

  const { explaining = [], others = [] } = Object.groupBy(ofPaths, ({ code }) =>
    explainingLinks.has(code) ? "explaining" : "others",
  );
  const unexplained = faulty.filter(
    ({ ends }) => !explaining.some(({ node }) => ends.some(({ name }) => name === node)),
  );
  const isSymptom = ({ code, node }: Finding) =>
    affectedHosts.has(node) && (linkCodes.has(code) || concludedFromSilence.has(code));

  return [
    ...explaining,
    ...new Set(unexplained.flatMap(({ finding }) => finding ?? [])),
    ...others.filter((finding) => !isSymptom(finding)),
  ];
}
