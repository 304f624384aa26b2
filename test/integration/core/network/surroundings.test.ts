// Generated surroundings of two hosts (test/surroundings). Weft does all that works with dockerd 28, and all that the
// surroundings allow; otherwise the doctor names the cause. With WEFT_ASK_DOCKERD=1, dockerd takes the same steps instead.
import assert from "node:assert/strict";
import { test } from "node:test";
import { searchOf } from "../../../../src/lib/base/testing-search.ts";
import { isDockerdAlwaysAsked, referenceVersion } from "../../../support/dockerd-reference.ts";
import { formatTable, readAnswers, writeAnswers } from "../../../surroundings/answers.ts";
import { dockerd, weft } from "../../../surroundings/engines.ts";
import { examine } from "../../../surroundings/examine.ts";
import { fixedSites, furtherSites, nameOf } from "../../../surroundings/sites.ts";
import { runTrial, type Trial } from "../../../surroundings/trial.ts";

/** A check that works takes about a second. */
const waitMs = { forSuccess: 60_000, forDockerd: 10_000, forFailure: 3000 };

const search = searchOf({ sample: 0, round: 4 });

for (const site of search.count === 0 ? fixedSites : furtherSites(search)) {
  const name = nameOf(site);
  if (isDockerdAlwaysAsked) {
    if (site.hasTunnels) continue;
    test(`dockerd: ${name}`, async () => {
      const { table } = await runTrial({ name: "wsurd", engine: dockerd, site, timeoutMs: () => waitMs.forDockerd });
      writeAnswers(name, table, await referenceVersion());
    });
    continue;
  }

  test(site.hasTunnels ? `${name}, with tunnels` : name, async (t) => {
    const answers = readAnswers().get(name);
    if (answers === undefined)
      t.diagnostic("dockerd has not been asked about this site: run this with WEFT_ASK_DOCKERD=1");
    const worksWithDockerd = (check: string, moment: number) => answers?.get(check)?.[moment] === "+";
    const timeoutMs: Trial["timeoutMs"] = ({ check, moment, isPossible }) =>
      isPossible || worksWithDockerd(check, moment) ? waitMs.forSuccess : waitMs.forFailure;

    const onEnd: Trial["onEnd"] = async ({ table, failures, ...ended }) => {
      for (const line of formatTable(table)) t.diagnostic(line);
      const worse = [...table].filter(([check, signs]) =>
        signs.some((sign, moment) => sign !== "+" && worksWithDockerd(check, moment)),
      );
      assert.deepEqual(failures, []);
      assert.deepEqual(formatTable(new Map(worse)), []);
      await examine(site, ended);
    };
    await runTrial({ name: "wsur", engine: weft, site, timeoutMs, onEnd });
  });
}
