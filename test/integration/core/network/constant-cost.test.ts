// Tests that one more container or network costs the same however many the host has, by counting requests to the
// kernel. CPU time is only compared roughly (at most twice as much), since it depends on other work on the machine;
// bench/full-host-run.ts measures it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Measure, measureScale } from "../../../../bench/full-host.ts";
import { inOwnMachine } from "../../../support/network-world.ts";

const few = { endpoints: 10, networks: 2 };
const many = { endpoints: 1000, networks: 200 };

inOwnMachine(import.meta.filename, () => {
  test("at 1,000 endpoints and 200 networks every act asks the kernel as much as at ten", async (t) => {
    const { measures, descriptorsPerEndpoint } = await measureScale([few, many], { samples: 7, restarts: false });
    const of = (size: { readonly endpoints: number }) =>
      new Map(measures.filter(({ endpoints }) => endpoints === size.endpoints).map((one) => [one.act, one]));
    const atFew = of(few);
    for (const [act, large] of of(many)) {
      const small = atFew.get(act);
      assert.ok(small);
      const allowedMs = 2 * small.medianCpuMs + 1;
      t.diagnostic(`${act}: CPU ms ${small.medianCpuMs.toFixed(1)} and ${large.medianCpuMs.toFixed(1)}`);
      assert.ok(large.medianCpuMs <= allowedMs, `${act}: ${large.medianCpuMs} ms with many, ${allowedMs} allowed`);
      for (const [what, count] of Object.entries(asked(large))) {
        const limit: number = (asked(small)[what as Asked] ?? 0) * 1.5 + slack[what as Asked];
        t.diagnostic(`${act}: ${what} ${asked(small)[what as Asked]} and ${count}`);
        assert.ok(count <= limit, `${act}: ${what} ${count} with many, ${limit} allowed`);
      }
    }
    assert.ok(descriptorsPerEndpoint < 12, `${descriptorsPerEndpoint} descriptors an endpoint`);
  });
});

type Asked = keyof ReturnType<typeof asked>;

/**
 * Small differences that are allowed: names and numbers have a few digits more if there are many, and notifications of
 * earlier removals may come at any time.
 */
const slack = { requests: 2, messages: 2, transactions: 0, listings: 0, bytes: 40, sysctls: 0, events: 20 };

function asked({ operations }: Measure) {
  const { netlinkRequests, netlinkMessages, nftTransactions, nftListings, nftBytes, sysctls, waits, events } =
    operations;
  return {
    requests: netlinkRequests - waits,
    messages: netlinkMessages - waits,
    transactions: nftTransactions,
    listings: nftListings,
    bytes: nftBytes,
    sysctls,
    events,
  };
}
