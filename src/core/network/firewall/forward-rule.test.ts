import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  type ForwardChain,
  type ForwardStep,
  type ListedRule,
  planForwardRules,
  planRemoval,
  rulesAfter,
} from "./forward-rule.ts";

const ourKinds = ["user-jump", "isolate", "accept", "close"] as const;

/** Any other word is a rule of the operator's. */
function chainOf(words: readonly string[], userChain: ForwardChain["userChain"] = "empty"): ForwardChain {
  const rules = words.map((text, handle): ListedRule => {
    return { kind: ourKinds.find((kind) => kind === text) ?? "foreign", text, handle };
  });
  return { via: "nft", family: "ip", table: "filter", chain: "FORWARD", exists: true, rules, userChain };
}

/** Applies the steps as nftables does, by handles, and as the legacy tables do, by positions and texts. */
function applied(chain: ForwardChain, steps: readonly ForwardStep[]): readonly string[] {
  const byHandle: { text: string; handle?: number | undefined }[] = [...chain.rules];
  const byPosition = chain.rules.map(({ text }) => text);
  const indexOf = (handle: number | undefined) => byHandle.findIndex((rule) => rule.handle === handle);

  for (const step of steps) {
    if (step.kind === "forward-rule.ensure") {
      const at = step.before === undefined ? byHandle.length : indexOf(step.before.handle);
      byHandle.splice(at, 0, { text: step.rule });
      byPosition.splice(step.position, 0, step.rule);
    }
    if (step.kind === "forward-rule.remove") {
      byHandle.splice(indexOf(step.handle), 1);
      byPosition.splice(byPosition.indexOf(step.rule), 1);
    }
  }

  assert.deepEqual(
    byHandle.map(({ text }) => text),
    byPosition,
  );
  return byPosition;
}

function settled(before: string, userChain?: ForwardChain["userChain"], isClosed = false): string {
  const chain = chainOf(before.split(" ").filter(Boolean), userChain);
  return applied(chain, planForwardRules(chain, { isClosed })).join(" ");
}

test("planForwardRules() puts our rules where dockerd has its own", () => {
  assert.equal(settled("", "missing", true), "user-jump accept");
  assert.equal(settled("reject"), "user-jump isolate accept reject");
  assert.equal(settled("user-jump accept", "has-rules"), "user-jump isolate accept");
  assert.equal(settled("user-jump accept vpn", "empty", true), "user-jump isolate accept vpn close");
  assert.equal(settled("user-jump isolate accept close vpn", "empty", true), "user-jump isolate accept vpn close");
  assert.equal(settled("reject", "unsupported"), "accept reject");
});

test("planForwardRules() leaves the operator's rules above ours", () => {
  assert.equal(settled("ban user-jump accept"), "ban user-jump isolate accept");
  assert.equal(settled("ban accept"), "ban user-jump isolate accept");
  assert.equal(settled("ban accept reject", "unsupported"), "ban accept reject");
  assert.equal(settled("ban user-jump dockers"), "ban user-jump isolate accept dockers", "after a take-over");
  assert.equal(settled("accept ban user-jump dockers"), "ban user-jump isolate accept dockers", "after Weft 0.6");
});

test("planForwardRules() repeats our rules above those that a dockerd has left", () => {
  const chain = chainOf(["ban", "user-jump", "jump DOCKER-FORWARD", "isolate", "accept"]);
  const after = applied(chain, planForwardRules(chain, { isClosed: false }));
  assert.deepEqual(after.slice(0, 5), ["ban", "user-jump", "isolate", "accept", "jump DOCKER-FORWARD"]);
  assert.deepEqual(planForwardRules(chainOf(after), { isClosed: false }), []);
});

test("planForwardRules() settles any chain in one round, and lifts no rule that stood above ours", async () => {
  const anyWords = fc.array(fc.constantFrom<string>(...ourKinds, "foreign"), { maxLength: 8 });
  await fc.assert(
    fc.property(anyWords, fc.boolean(), (kinds, isClosed) => {
      const words = kinds.map((kind, at) => (kind === "foreign" ? `foreign${at}` : kind));
      const chain = chainOf(words);
      const steps = planForwardRules(chain, { isClosed });
      const after = applied(chain, steps);
      const foreign = (rules: readonly string[]) => rules.filter((word) => word.startsWith("foreign"));
      const above = (rules: readonly string[]) => {
        const ourFirst = rules.findIndex((word) => ["user-jump", "isolate", "accept"].includes(word));
        return foreign(rules.slice(0, Math.max(ourFirst, 0)));
      };

      assert.deepEqual(planForwardRules(chainOf(after), { isClosed }), []);
      assert.deepEqual(foreign(after), foreign(words));
      assert.ok(above(words).every((word) => above(after).includes(word)));
      assert.ok(after.indexOf("user-jump") < after.indexOf("accept"));
      assert.deepEqual(rulesAfter(chain, steps), new Set(after.filter((word) => !word.startsWith("foreign"))));
    }),
    { numRuns: 2000 },
  );
});

test("planRemoval() keeps the jump to a DOCKER-USER that has rules", () => {
  const rules = ["ban", "user-jump", "isolate", "accept", "vpn", "close"];
  const withBans = chainOf(rules, "has-rules");
  assert.deepEqual(applied(withBans, planRemoval(withBans)), ["ban", "user-jump", "vpn"]);

  const unused = chainOf(rules, "empty");
  assert.deepEqual(applied(unused, planRemoval(unused)), ["ban", "vpn"]);
  assert.deepEqual(planRemoval(unused).at(-1), { kind: "user-chain.remove" });
});
