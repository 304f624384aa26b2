// The part of `./weft bench host` about images: one is built, pushed, saved, loaded and pulled, each for the first time.
import { copyFile, mkdir, mkdtempDisposable, readdir, rm, stat, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as z from "zod";
import { openPlugins } from "../test/support/buildx.ts";
import { type LabRegistry, withRegistryIn } from "../test/support/lab-registry.ts";
import { docker, home, must } from "./engines.ts";
import { runContainers, sleeper, whileResolving } from "./host-containers.ts";
import type { Samples } from "./host-samples.ts";
import { withServer } from "./measure.ts";

const dockerPrograms = `${home}/.weft/tools/docker-28/usr`;
const node = `${home}/node_modules/node-linux-${process.arch}`;
/** Where the files of each layer come from: two have large programs, one has thousands of header files. */
const layerSources = [`${node}/bin`, dockerPrograms, `${node}/include`];

const Manifest = z.object({ layers: z.array(z.object({ size: z.number() })) });

interface ImageOptions {
  readonly sizeBytes: number;
  readonly hasSlowLink: boolean;
  readonly isBuildOnly?: boolean;
}

export async function images(samples: Samples, { sizeBytes, hasSlowLink, isBuildOnly }: ImageOptions): Promise<void> {
  await using plugins = await openPlugins();
  await using directory = await mkdtempDisposable(join(tmpdir(), "weft-bench-"));
  await using _ = await runContainers(samples, ["client"], () => sleeper);
  const [context, archive] = [join(directory.path, "context"), join(directory.path, "image.tar")];
  await makeContext(context, sizeBytes);
  for (const turn of samples.turns()) {
    const { engine, run } = turn;
    const { namespace = "", socket = "" } = engine.hosts[0] ?? {};
    const cli = (...words: readonly string[]) =>
      must(["env", `DOCKER_CONFIG=${plugins.path}`, "docker", "-H", `unix://${socket}`, ...words]);
    const time = async (name: string, target: number, act: () => Promise<unknown>) => {
      // No act pays for what an earlier one has left to write.
      await must(["sync", "--file-system", directory.path]);
      await samples.time(turn, { name, target }, act);
    };
    // No engine has seen these layers.
    for (const at of layerSources.keys()) await writeFile(join(context, `${at}/run`), `${run}`);
    await withRegistry({ namespace, hasSlowLink }, async (registry, address) => {
      const name = `${address}/bench`;
      const forget = async () => {
        await docker(engine, 0, "rmi", name);
        await cli("builder", "prune", "--all", "--force");
      };
      await time("docker build", 0.9, async () => {
        const slowMs = await whileResolving(engine, () => cli("build", "-t", name, context));
        samples.add(turn, { name: "DNS during the build, 99th percentile", unit: "ms", target: 2 }, slowMs);
      });
      if (isBuildOnly) return await forget();
      await time("first docker push", 0.8, () => cli("push", name));
      const accepted =
        "application/vnd.oci.image.manifest.v1+json,application/vnd.docker.distribution.manifest.v2+json";
      const manifest = await registry.curl("-H", `Accept: ${accepted}`, `${registry.host}/v2/bench/manifests/latest`);
      const pushedBytes = Manifest.parse(JSON.parse(manifest)).layers.reduce((sum, { size }) => sum + size, 0);
      samples.add(turn, { name: "pushed layers", unit: "MB", target: 1.05 }, pushedBytes / 1e6);
      await time("docker save", 0.9, () => cli("save", "-o", archive, name));
      await forget();
      await time("docker load", 0.9, () => cli("load", "-i", archive));
      await rm(archive);
      await forget();
      await time("docker pull", 0.7, () => cli("pull", name));
      await forget();
    });
  }
}

/** A context with a directory for each layer. The sources are copied again and again until it has its size. */
export async function makeContext(context: string, sizeBytes: number): Promise<void> {
  for (const [at, source] of layerSources.entries()) {
    const entries = await readdir(source, { recursive: true, withFileTypes: true });
    const files = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
    if (files.length === 0) throw new Error(`${source} has no files`);
    for (let copy = 0, leftBytes = Math.floor(sizeBytes / layerSources.length); leftBytes > 0; copy++) {
      for (const file of files.sort()) {
        if (leftBytes <= 0) break;
        const target = join(context, `${at}/${copy}`, file.slice(source.length));
        await mkdir(dirname(target), { recursive: true });
        await copyFile(file, target);
        const { size } = await stat(target);
        if (size > leftBytes) await truncate(target, leftBytes);
        leftBytes -= size;
      }
    }
  }
  const copies = layerSources.map((_, at) => `COPY ${at} /${at}\n`);
  await writeFile(join(context, "Dockerfile"), `FROM scratch\n${copies.join("")}`);
}

/** Runs `body` with a registry on the host's loopback. The engine reaches it at `address`. */
function withRegistry(
  { namespace, hasSlowLink }: { readonly namespace: string; readonly hasSlowLink: boolean },
  body: (registry: LabRegistry, address: string) => Promise<void>,
): Promise<void> {
  return withRegistryIn(namespace, { port: 5000 }, async (registry) => {
    if (!hasSlowLink) return await body(registry, registry.host);
    const link = [process.execPath, `${home}/bench/slow-link.ts`, "5001", "5000"];
    await withServer(["nsenter", `--net=/run/netns/${namespace}`, ...link], () => body(registry, "127.0.0.1:5001"));
  });
}
