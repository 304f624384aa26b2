// Tests where a build's results and its cache can go: a registry, an OCI archive, and images for several platforms.
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { openPlugins } from "../../../../support/buildx.ts";
import { command, succeeds } from "../../../../support/lab.ts";
import { withLabRegistry } from "../../../../support/lab-registry.ts";
import { withSharedLab } from "../../../../support/shared-lab.ts";

const ownArchitecture = process.arch === "x64" ? "amd64" : process.arch;

interface Index {
  readonly manifests: readonly {
    readonly digest: string;
    readonly platform?: { readonly os: string; readonly architecture: string; readonly variant?: string };
  }[];
}

function platformsIn(index: string): readonly string[] {
  return (JSON.parse(index) as Index).manifests.map(({ platform }) =>
    [platform?.os, platform?.architecture, ...(platform?.variant === undefined ? [] : [platform.variant])].join("/"),
  );
}

test("what becomes of a build", { timeout: 900_000 }, async (t) => {
  await using plugins = await openPlugins();
  const context = await mkdtemp(join(tmpdir(), "weft-outputs-"));
  t.after(() => rm(context, { recursive: true, force: true }));
  await withSharedLab("host", async (lab) => {
    const env = [`DOCKER_CONFIG=${plugins.path}`, `DOCKER_HOST=unix://${lab.host(1).socket}`];
    const run = (...args: readonly string[]) => command(["env", "-C", context, ...env, "docker", ...args]);
    const docker = (...args: readonly string[]) => succeeds(`docker ${args.join(" ")}`, () => run(...args));
    await writeFile(join(context, "file"), "content");
    const write = (text: string) => writeFile(join(context, "Dockerfile"), text);
    const platforms = ["--platform", `linux/${ownArchitecture},linux/arm/v7`];
    const labelOf = (image: string) => lab.ok(1, "image", "inspect", "--format", "{{.Config.Labels.for}}", image);
    const once = "FROM toolbox\nRUN cat /proc/sys/kernel/random/uuid > /once\n";

    await withLabRegistry(lab, { port: 5000 }, async (registry) => {
      const name = `${registry.host}/app`;
      const onceIn = (image: string) => docker("run", "--rm", "--network", "none", image, "cat", "/once");
      const caches: Readonly<Record<string, readonly [to: string, from: string]>> = {
        inline: ["type=inline", `type=registry,ref=${name}`],
        "a registry": [`type=registry,ref=${name}:cache,mode=max`, `type=registry,ref=${name}:cache`],
      };
      for (const [kind, [to, from]] of Object.entries(caches)) {
        await t.test(`the cache goes to ${kind}, and comes back`, async () => {
          await write(`${once}LABEL kind="${kind}"\n`);
          await docker("build", "-t", name, "--push", "--cache-to", to, ".");
          const first = await onceIn(name);
          await docker("rmi", "-f", name);
          await docker("builder", "prune", "-af");
          const again = await run("build", "-t", "again", "--cache-from", from, ".");
          assert.equal(again.code, 0, again.output);
          assert.equal(await onceIn("again"), first);
        });
      }

      await t.test("the metadata of a pushed image have the digest of its manifest", async () => {
        await write("FROM scratch\nCOPY file /\n");
        await docker("build", "-t", `${name}:one`, "--push", "--metadata-file", "about", ".");
        const accept = ["-H", "Accept: application/vnd.oci.image.manifest.v1+json"];
        const manifest = await registry.curl(...accept, `http://${registry.host}/v2/app/manifests/one`);
        assert.match(
          await readFile(join(context, "about"), "utf8"),
          new RegExp(`"containerimage.digest": "sha256:${hash("sha256", manifest)}"`),
        );
      });

      await t.test("images for several platforms are pushed as one, and only this host's stays", async () => {
        await write("FROM scratch\nARG TARGETARCH\nLABEL for=$TARGETARCH\nCOPY file /for-$TARGETARCH\n");
        const before = await lab.ok(1, "images", "-qa", "--filter", "dangling=true");
        await docker("build", ...platforms, "-t", `${name}:both`, "--push", "--metadata-file", "about", ".");
        const accept = ["-H", "Accept: application/vnd.oci.image.index.v1+json"];
        const index = await registry.curl(...accept, `http://${registry.host}/v2/app/manifests/both`);
        assert.deepEqual(platformsIn(index), [`linux/${ownArchitecture}`, "linux/arm/v7"]);
        const about = JSON.parse(await readFile(join(context, "about"), "utf8")) as Record<string, string>;
        assert.equal(about["containerimage.digest"], `sha256:${hash("sha256", index)}`);
        assert.equal(await labelOf(`${name}:both`), ownArchitecture);
        assert.equal(await lab.ok(1, "images", "-qa", "--filter", "dangling=true"), before);
        await lab.ok(1, "pull", "--platform", "linux/arm/v7", `${name}:both`);
        assert.equal(await labelOf(`${name}:both`), "arm");
      });

      await t.test(
        "the index stays when Debian 13's buildx pushes again, and this host's image has its digest",
        async () => {
          await using stable = await openPlugins("stable");
          await docker(`--config=${stable.path}`, "build", ...platforms, "-t", `${name}:again`, "--push", ".");
          const accept = ["-H", "Accept: application/vnd.oci.image.index.v1+json"];
          const index = await registry.curl(...accept, `http://${registry.host}/v2/app/manifests/again`);
          assert.deepEqual(platformsIn(index), [`linux/${ownArchitecture}`, "linux/arm/v7"]);
          const digests = await docker("image", "inspect", "--format", "{{.RepoDigests}}", `${name}:again`);
          assert.ok(digests.includes(`${name}@sha256:${hash("sha256", index)}`), digests);

          await docker("tag", "toolbox", `${name}:again`);
          assert.doesNotMatch(await docker("push", `${name}:again`), new RegExp(hash("sha256", index)));
        },
      );

      await t.test("each platform begins with its own base image, whose name ends up on this host's", async () => {
        await write(`FROM ${name}:both\nCOPY file /more\n`);
        await docker("build", ...platforms, "-t", `${name}:above`, "--push", ".");
        assert.equal(await labelOf(`${name}:both`), ownArchitecture);
        assert.equal(await labelOf(`${name}:above`), ownArchitecture);
        await lab.ok(1, "pull", "--platform", "linux/arm/v7", `${name}:above`);
        assert.equal(await labelOf(`${name}:above`), "arm");
      });

      await t.test("if one platform fails, nothing is pushed and nothing stays", async () => {
        await write("FROM scratch\nARG TARGETARCH\nCOPY only-$TARGETARCH /\n");
        await writeFile(join(context, "only-arm"), "");
        const before = await lab.ok(1, "images", "-qa");
        const failed = await run("build", ...platforms, "-t", `${name}:half`, "--push", ".");
        assert.match(failed.output, new RegExp(`only-${ownArchitecture}": not found`));
        assert.doesNotMatch(await registry.curl(`http://${registry.host}/v2/app/tags/list`), /half/);
        assert.equal(await lab.ok(1, "images", "-qa"), before);
      });
    });

    await t.test("an OCI archive for several platforms has one index, from which the engine loads each", async () => {
      await write("FROM scratch\nARG TARGETARCH\nLABEL for=$TARGETARCH in=archive\nCOPY file /\n");
      await docker("build", ...platforms, "--output", "type=oci,dest=both.tar", ".");
      const read = async (path: string) => (await command(["tar", "-xOf", join(context, "both.tar"), path])).stdout;
      const { manifests } = JSON.parse(await read("index.json")) as Index;
      assert.equal(manifests.length, 1);
      const index = await read(`blobs/${manifests[0]?.digest.replace(":", "/")}`);
      assert.deepEqual(platformsIn(index), [`linux/${ownArchitecture}`, "linux/arm/v7"]);
      assert.equal(await lab.ok(1, "images", "-qa", "--filter", "label=in=archive"), "");
      const loaded = await docker("load", "--platform", "linux/arm/v7", "-i", "both.tar");
      assert.equal(await labelOf(loaded.replace(/.* /s, "")), "arm");
    });

    await t.test("an OCI archive, which the engine loads", async () => {
      await write(once);
      await docker("build", "-t", "archived:1", "--output", "type=oci,dest=image.tar", ".");
      assert.match((await command(["tar", "-tf", join(context, "image.tar")])).stdout, /^oci-layout$/m);
      await docker("load", "-i", "image.tar");
    });

    await t.test("an image for another platform needs no emulation if no command runs", async () => {
      await write("FROM scratch\nCOPY file /\n");
      await docker("build", "-t", "foreign", "--platform", "linux/s390x", ".");
      assert.equal(await docker("image", "inspect", "--format", "{{.Architecture}}", "foreign"), "s390x");
    });

    await t.test("files for several platforms, each in a directory of its own", async () => {
      await write("FROM scratch\nARG TARGETARCH\nCOPY file /for-$TARGETARCH\n");
      await docker("build", "--platform", "linux/amd64,linux/s390x", "--output", "type=local,dest=several", ".");
      const written = await command(["find", join(context, "several"), "-type", "f", "-printf", "%P\n"]);
      assert.deepEqual(written.stdout.trim().split("\n").sort(), ["linux_amd64/for-amd64", "linux_s390x/for-s390x"]);
      const refused = await run("build", ...platforms, ".");
      assert.match(refused.output, /an image here has one platform: use --push, --output type=oci/);
    });

    await t.test("a platform that the kernel cannot run is refused by name", async () => {
      await write("FROM scratch AS files\nCOPY file /\nFROM files\nRUN true\n");
      const refused = await run("build", "--platform", "linux/s390x", ".");
      assert.notEqual(refused.code, 0);
      assert.match(refused.output, /linux\/s390x/);
      assert.match(refused.output, /binfmt|emulat/i);
    });

    await t.test("--check tells mistakes without building", async () => {
      await write("FROM toolbox as one\nRUN exit 1\nCMD echo x\n");
      const checked = await run("build", "--check", ".");
      assert.match(checked.output, /FromAsCasing/);
      assert.match(checked.output, /JSONArgsRecommended/);
    });
  });
});
