// With `node --import`, this lets a process that runs the sources, such as a unit test or `weft`, run the instrumented
// copy. The modules keep their addresses. It imports no source, because that would be loaded without counters.
import { existsSync, readFileSync } from "node:fs";
import { registerHooks } from "node:module";

const sources = new URL("../../src/", import.meta.url).href;
const copies = `${process.env["WEFT_COVERAGE"]}/src`;

registerHooks({
  load(url, context, next) {
    const copy = url.startsWith(sources) ? `${copies}/${url.slice(sources.length)}` : undefined;
    if (copy === undefined || !existsSync(copy)) return next(url, context);
    return { format: "module-typescript", source: readFileSync(copy, "utf8"), shortCircuit: true };
  },
});
