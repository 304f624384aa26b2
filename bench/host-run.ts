// ./weft bench host: what one host does all day, on Weft and on Docker 28 in turn, both with runc.
import { loadavg } from "node:os";
import { parseArgs } from "node:util";
import * as z from "zod";
import { messageOf } from "../src/lib/base/errors.ts";
import { openDocker, openWefts } from "./engines.ts";
import { table } from "./figures.ts";
import { execs, idleHost, logs, namesDuringStarts, outsideNames } from "./host-containers.ts";
import { images } from "./host-images.ts";
import { Samples } from "./host-samples.ts";

const { values: options } = parseArgs({
  options: {
    runs: { type: "string", default: "5" },
    "image-mb": { type: "string", default: "342" },
    engine: { type: "string" },
    "slow-link": { type: "boolean", default: false },
    "no-dns-cache": { type: "boolean", default: false },
    parts: { type: "string" },
  },
});
const count = z.coerce.number().int().positive();
const image = { sizeBytes: count.parse(options["image-mb"]) * 1e6, hasSlowLink: options["slow-link"] };

const parts = new Map<string, (samples: Samples) => Promise<void>>([
  ["images", (samples) => images(samples, image)],
  ["build", (samples) => images(samples, { ...image, isBuildOnly: true })],
  ["exec", execs],
  ["logs", logs],
  ["names", outsideNames],
  ["starts", namesDuringStarts],
  ["idle", idleHost],
]);

async function main(signal: AbortSignal): Promise<void> {
  const wanted = options.parts?.split(",") ?? [...parts.keys()].filter((name) => name !== "build");
  const unknown = wanted.find((name) => !parts.has(name));
  if (unknown !== undefined) throw new RangeError(`no part "${unknown}": expected ${[...parts.keys()].join(", ")}`);
  await using stack = new AsyncDisposableStack();
  const cache = options["no-dns-cache"] ? [] : ["--dns-cache"];
  const engines = [
    ...(options.engine === "docker" ? [] : await openWefts(stack, 1, ["--default-runtime", "runc", ...cache])),
    ...(options.engine === "weft" ? [] : [stack.use(await openDocker(1))]),
  ];
  const samples = new Samples(engines, count.parse(options.runs), signal);
  try {
    for (const name of wanted) await parts.get(name)?.(samples);
  } finally {
    console.log(table(samples.rows()));
    console.log(`\nLoad in the last five minutes: ${loadavg()[1]?.toFixed(1)}`);
  }
}

const interrupted = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupted.abort());
try {
  await main(interrupted.signal);
} catch (error) {
  console.error(`weft bench host: ${messageOf(error)}`);
  process.exitCode = 1;
}
