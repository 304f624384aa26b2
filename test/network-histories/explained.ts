// The differences from dockerd that are no faults. Those that users can notice are in docs/docker-differences.md, or in
// the table of rare sequences to which it links. That the engines choose other subnets and addresses needs no rule,
// because facts name them by their owners (symbols.ts).
import { commandRules } from "./explained/commands.ts";
import { endpointRules } from "./explained/endpoints.ts";
import { nameRules } from "./explained/names.ts";
import { portRules } from "./explained/ports.ts";
import type { Circumstances, Difference, Rule } from "./explained/rule.ts";
import { statusRules } from "./explained/statuses.ts";

const rules: readonly Rule[] = [...commandRules, ...endpointRules, ...nameRules, ...portRules, ...statusRules];

export function ruleFor(difference: Difference, circumstances: Circumstances): Rule | undefined {
  const matches = (pattern: RegExp | undefined, text = "absent") => pattern?.test(text) ?? true;
  return rules.find(
    (rule) =>
      rule.key.test(difference.key) &&
      matches(rule.step, circumstances.steps.at(-1)?.line) &&
      matches(rule.ours, difference.ours) &&
      matches(rule.theirs, difference.theirs) &&
      (rule.when?.(difference, circumstances) ?? true),
  );
}
