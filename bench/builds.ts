// `docker build` on both engines, as users have it: with buildx. `classic` is the builder without it.
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openPlugins } from "../test/support/buildx.ts";
import { type Engine, must } from "./engines.ts";
import type { Row } from "./figures.ts";
import { interleaved, timed } from "./measure.ts";

const largeFiles = 50;
const largeFileBytes = 10_000_000;

/** Two commands, twenty megabytes of results, and the sources last, as in most projects. */
const dockerfile = (word: string) => `FROM toolbox
ENV WORD=${word}
RUN echo $WORD > /word
RUN dd if=/dev/urandom of=/data bs=1M count=20
COPY source /source
`;

export async function builds(engines: readonly Engine[], runs: number): Promise<readonly Row[]> {
  await using plugins = await openPlugins();
  const directory = await mkdtemp(join(tmpdir(), "weft-bench-builds-"));
  try {
    const builders = { buildx: `DOCKER_CONFIG=${plugins.path}`, classic: "DOCKER_BUILDKIT=0" };
    const rows: Row[] = [];
    for (const [builder, setting] of Object.entries(builders)) {
      const build = (engine: Engine, context: string) => {
        const docker = ["env", setting, "docker", "-H", `unix://${engine.hosts[0]?.socket}`];
        return must([...docker, "build", "-t", "bench", join(directory, context)]);
      };
      const measure = async (
        what: string,
        prepare: (run: number) => Promise<string>,
        target?: number,
      ): Promise<void> => {
        const row = { name: `docker build, ${builder}: ${what}`, unit: "ms", better: "less" } as const;
        const withTarget = target === undefined ? row : { ...row, target };
        // Each first build of a large context leaves its files in both engines.
        const count = what.startsWith("500 MB") ? Math.min(runs, 3) : runs;
        rows.push(
          await interleaved(withTarget, engines, count, async (engine, run) => {
            const context = await prepare(run);
            return await timed(() => build(engine, context));
          }),
        );
      };
      const small = async (word: string, source: string) => {
        await mkdir(join(directory, "small"), { recursive: true });
        await ensureFile(join(directory, "small/Dockerfile"), dockerfile(`${builder}-${word}`));
        await ensureFile(join(directory, "small/source"), source);
        return "small";
      };
      await measure("two commands and 20 MB, first", (run) => small(`first${run}`, "same"), 0.9);
      await measure("the same again", () => small("again", "same"), 1);
      await measure("a change in the last COPY", (run) => small("again", `source ${run}`), 1);
      await measure("500 MB of context, first", (run) => large(directory, `${builder}${run}`));
      await measure("500 MB of context, the same again", async () => "large");
    }
    return rows;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Writes a file only if it has another content: a new time would count as a change. */
async function ensureFile(path: string, content: string): Promise<void> {
  if ((await readFile(path, "utf8").catch(() => undefined)) !== content) await writeFile(path, content);
}

/** A context of 500 MB in fifty files. Each begins with the word, so that no engine has seen it. */
async function large(directory: string, word: string): Promise<string> {
  await mkdir(join(directory, "large/files"), { recursive: true });
  await writeFile(join(directory, "large/Dockerfile"), "FROM toolbox\nCOPY files /files\n");
  const content = Buffer.alloc(largeFileBytes, "0123456789abcdef\n");
  for (let at = 0; at < largeFiles; at++) {
    content.write(`${word} ${at}\n`);
    await writeFile(join(directory, `large/files/${at}`), content);
  }
  return "large";
}
