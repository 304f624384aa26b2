// Follows the README on imitations of providers' networks: test/shapes/README.md.
import { test } from "node:test";
import { checks } from "../shapes/checks.ts";
import { openProvider } from "../shapes/provider.ts";
import { deploy, setUp } from "../shapes/readme.ts";
import { shapes } from "../shapes/shapes.ts";

for (const shape of shapes) {
  test(`an imitation of ${shape.name}`, async (t) => {
    await using stack = new AsyncDisposableStack();
    const provider = await openProvider(shape, stack);
    t.diagnostic(await setUp(provider, stack));
    await deploy(provider);
    for (const { name, appliesTo, run } of checks) {
      if (appliesTo?.(shape) ?? true) await t.test(name, (inner) => run(provider, inner));
    }
  });
}
