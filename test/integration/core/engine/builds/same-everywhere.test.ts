// Each way of making a layer is judged by what other engines unpack. Generated histories of files share one image, and the
// building host, a second weftd and a real dockerd 28 must all have the files of a model.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempDisposableSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { extract } from "tar-stream";
import { seedsOf } from "../../../../../src/lib/base/testing-search.ts";
import { openPlugins } from "../../../../support/buildx.ts";
import { withDockerd } from "../../../../support/dockerd.ts";
import { command, succeeds, withLab } from "../../../../support/lab.ts";
import { withLabRegistry } from "../../../../support/lab-registry.ts";
import { ask, json } from "./differential/result.ts";
import { FileHistory } from "./file-histories.ts";

const seeds = seedsOf({ sample: 15, round: 50 });

test(`images of ${seeds.length} histories have the same files everywhere`, { timeout: 1_800_000 }, async (t) => {
  await using plugins = await openPlugins();
  using work = mkdtempDisposableSync(join(tmpdir(), "weft-histories-"));
  const histories = seeds.map((seed) => new FileHistory(seed));
  const model = () => new Map(histories.flatMap(({ files }) => [...files]));
  const nextScript = () => histories.flatMap((history) => history.nextCommands()).join("\n");
  const contextOf = (dockerfile: string, context = mkdtempSync(join(work.path, "context-"))) => {
    writeFileSync(join(context, "Dockerfile"), dockerfile);
    return context;
  };
  const nextContext = (base: string, steps: readonly ("RUN" | "COPY")[]) => {
    const context = mkdtempSync(join(work.path, "context-"));
    const lines = steps.map((step, at) => {
      const path = join(context, String(at));
      if (step === "RUN") {
        writeFileSync(path, nextScript());
        return `RUN --mount=source=${at},target=/script sh -e /script`;
      }
      mkdirSync(path);
      for (const history of histories) history.nextCopy(path);
      return `COPY ${at} /`;
    });
    return contextOf([`FROM ${base}`, ...lines].join("\n"), context);
  };

  await withDockerd({ name: "wsamedk", version: "28" }, async (dockerd) => {
    await withLab("wsame", 2, async (lab) => {
      const { socket } = lab.host(1);
      const engines = { "the building host": socket, "a second weftd": lab.host(2).socket, dockerd: dockerd.socket };
      const docker = ["env", `DOCKER_CONFIG=${plugins.path}`, `DOCKER_HOST=unix://${socket}`, "docker"];
      const build = async (image: string, ...args: readonly string[]) => {
        const { code, output } = await command([...docker, "build", "--network=none", "-t", image, ...args]);
        assert.equal(code, 0, output);
        return output;
      };
      const commit = async (base: string, image: string, input: string) => {
        const run = [...docker, "run", "-i", "--network=none", "--name", image, base, "sh", "-e"];
        await succeeds("the script", () => command(run, { input }));
        await lab.ok(1, "commit", image, image);
      };
      const isEverywhere = async (image: string, expected = model()) => {
        const archive = join(work.path, "image.tar");
        await lab.ok(1, "save", "-o", archive, image);
        await Promise.all([lab.ok(2, "load", "-i", archive), dockerd.ok("load", "-i", archive)]);
        for (const [engine, socket] of Object.entries(engines)) {
          const found = await filesOf(socket, image);
          const wrong = [...new Set([...found.keys(), ...expected.keys()])]
            .filter((path) => found.get(path) !== expected.get(path))
            .map((path) => `${path} is ${found.get(path)}, expected ${expected.get(path)}`);
          assert.ok(wrong.length === 0, `${wrong.length} differences on ${engine}:\n${wrong.slice(0, 10).join("\n")}`);
        }
      };

      await t.test("RUN and COPY", async () => {
        await build("built", nextContext("toolbox", ["RUN", "COPY", "RUN", "RUN", "COPY", "RUN"]));
        await isEverywhere("built");
      });

      await t.test("docker commit, and the deletions in docker diff", async () => {
        const before = model();
        await commit("built", "committed", nextScript());
        await isEverywhere("committed");
        const after = model();
        const deleted = [...before.keys()].filter(
          (path) => !after.has(path) && after.get(join(path, ".."))?.startsWith("directory"),
        );
        const listed = (await lab.ok(1, "diff", "committed")).match(/(?<=^D \/).*/gm) ?? [];
        assert.deepEqual(new Set(listed), new Set(deleted));
      });

      await t.test("a squashed build", async () => {
        const context = nextContext("committed", ["RUN", "COPY", "RUN"]);
        const archive = execFileSync("tar", ["-cC", context, "."], { maxBuffer: 1 << 30 });
        const response = await ask(socket, "POST", "/build?t=squashed&squash=1&networkmode=none", archive);
        assert.match(await text(response), /Successfully tagged/);
        assert.match(await lab.ok(1, "history", "squashed"), /merge of all layers/);
        await isEverywhere("squashed");
      });

      await t.test("steps from a cache in a registry", async () => {
        await withLabRegistry(lab, { port: 5000 }, async ({ host }) => {
          const context = nextContext("squashed", ["RUN", "RUN"]);
          const cache = `type=registry,ref=${host}/cache`;
          await build("cached", "--cache-to", cache, context);
          await lab.ok(1, "rmi", "cached");
          await lab.ok(1, "builder", "prune", "-af");
          assert.match(await build("cached", "--cache-from", cache, context), /RUN .*source=1.*\n.*CACHED/);
          await isEverywhere("cached");
        });
      });

      await t.test("a name that means a deletion, and a file that replaces one of its size and time", async () => {
        const steps = [
          "FROM toolbox",
          "WORKDIR /histories",
          "RUN echo -n 1 >a; echo -n 2 >b; touch c; touch -r a a b",
          "RUN touch .wh.c",
        ];
        await build("odd", contextOf(steps.join("\n")));
        await commit("odd", "replaced", "mv a b");
        const expected = { histories: "directory 755 0", "histories/b": "file 644 0 1" };
        await isEverywhere("replaced", new Map(Object.entries(expected)));
      });
    });
  });
});

/** The files of an image's histories, as the model describes them. */
async function filesOf(socket: string, image: string): Promise<ReadonlyMap<string, string>> {
  const body = JSON.stringify({ Image: image });
  const { Id } = await json<{ readonly Id: string }>(await ask(socket, "POST", "/containers/create", body));
  const files = new Map<string, string>();
  for await (const entry of (await ask(socket, "GET", `/containers/${Id}/archive?path=/histories`)).pipe(extract())) {
    const { name, type, mode = 0, uid, linkname } = entry.header;
    const own = `${type} ${(mode & 0o7777).toString(8)} ${uid} ${(await text(entry)) || (linkname ?? "")}`.trim();
    files.set(name.replace(/\/$/, ""), type === "link" ? (files.get(linkname ?? "") ?? own) : own);
  }
  return files;
}
