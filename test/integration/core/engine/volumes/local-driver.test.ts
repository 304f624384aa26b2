// Tests volumes: how they are made, listed and removed, and the options of the local driver.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fillVolume } from "../../../../../src/core/engine/volumes/fill.ts";
import { openDisk } from "../../../../support/disk.ts";
import type { TestLab } from "../../../../support/lab.ts";
import { withSharedLab } from "../../../../support/shared-lab.ts";
import { once, refused } from "./calls.ts";

/** The mounts in the data root's volumes. */
async function mountedVolumes(lab: TestLab): Promise<readonly string[]> {
  const mounts = await readFile("/proc/mounts", "utf8");
  const root = `${lab.host(1).dataRoot}/volumes/`;
  return mounts.split("\n").flatMap((line) => {
    const place = line.split(" ")[1] ?? "";
    return place.startsWith(root) ? [place.slice(root.length).split("/")[0] ?? ""] : [];
  });
}

test("volumes", async (t) => {
  const scratch = await mkdtemp(join(tmpdir(), "weft-volumes-"));
  const at = (name: string) => join(scratch, name);
  try {
    await withSharedLab("host", async (lab) => {
      const root = `${lab.host(1).dataRoot}/volumes`;

      await t.test("create, inspect, list and remove", async () => {
        await lab.ok(1, "volume", "create", "--label", "a=b", "--label", "c", "labelled");
        const found = JSON.parse(await lab.ok(1, "volume", "inspect", "labelled"))[0];
        const { CreatedAt: _at, ...rest } = found;
        assert.deepEqual(rest, {
          Driver: "local",
          Labels: { a: "b", c: "" },
          Mountpoint: `${root}/labelled/_data`,
          Name: "labelled",
          Options: null,
          Scope: "local",
        });
        assert.match(found.CreatedAt, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
        await lab.ok(1, "volume", "create", "plain");
        await lab.ok(1, "create", "--name", "user", "-v", "plain:/a", "toolbox");
        const list = async (...filter: readonly string[]) =>
          (await lab.ok(1, "volume", "ls", "-q", ...filter.flatMap((one) => ["-f", one]))).split("\n").join(" ");
        assert.equal(await list(), "labelled plain");
        assert.equal(await list("dangling=true"), "labelled");
        assert.equal(await list("dangling=false"), "plain");
        assert.equal(await list("label=a=b"), "labelled");
        assert.equal(await list("label=a=x"), "");
        assert.equal(await list("name=lai"), "plain");
        assert.equal(await list("driver=other"), "");
        const id = await lab.ok(1, "inspect", "-f", "{{.Id}}", "user");
        await refused(lab, new RegExp(`remove plain: volume is in use - \\[${id}\\]`), "volume", "rm", "plain");
        await lab.ok(1, "rm", "user");
        await lab.ok(1, "volume", "rm", "plain");
        await refused(lab, /get plain: no such volume/, "volume", "rm", "plain");
        await lab.ok(1, "volume", "rm", "-f", "plain");
        await refused(
          lab,
          /error looking up volume plugin foo: plugin "foo" not found/,
          "volume",
          "create",
          "-d",
          "foo",
          "x1",
        );
        await refused(lab, /volume name is too short/, "volume", "create", "x");
        await refused(lab, /includes invalid characters for a local volume name/, "volume", "create", "a b");
      });

      await t.test("prune takes nameless volumes, all with --all, by label", async () => {
        await lab.ok(1, "run", "--name", "anon", "-v", "/q", "toolbox", "sh", "-c", "head -c 5000 /dev/zero >/q/f");
        await lab.ok(1, "rm", "anon");
        const pruned = await lab.ok(1, "volume", "prune", "-f");
        assert.match(pruned, /[0-9a-f]{64}\n\nTotal reclaimed space: [5-9]\.?\d*kB/);
        assert.equal(await lab.ok(1, "volume", "ls", "-q"), "labelled");
        await lab.ok(1, "volume", "prune", "-af", "--filter", "label!=a");
        assert.equal(await lab.ok(1, "volume", "ls", "-q"), "labelled");
        await lab.ok(1, "volume", "prune", "-af");
        assert.equal(await lab.ok(1, "volume", "ls", "-q"), "");
      });

      await t.test("a volume created without a name outlives the containers that mount it, until prune", async () => {
        const name = await lab.ok(1, "volume", "create");
        await once(lab, ["-v", `${name}:/a`, "-v", "/own"], "echo x >/a/f");
        await lab.ok(1, "create", "--name", "reads", "-v", `${name}:/a`, "toolbox");
        await lab.ok(1, "rm", "-v", "reads");
        assert.equal(await lab.ok(1, "volume", "ls", "-q"), name);
        assert.equal(await once(lab, ["-v", `${name}:/a`], "cat /a/f"), "x");
        await lab.ok(1, "volume", "prune", "-f");
        assert.equal(await lab.ok(1, "volume", "ls", "-q"), "");
      });

      await t.test("options of the local driver: mounted for the first user, unmounted after the last", async () => {
        await mkdir(at("bound"));
        await lab.ok(
          1,
          "volume",
          "create",
          "-o",
          "type=tmpfs",
          "-o",
          "device=tmpfs",
          "-o",
          "o=size=1m,uid=1000",
          "ram",
        );
        await lab.ok(1, "volume", "create", "-o", "type=none", "-o", `device=${at("bound")}`, "-o", "o=bind", "tied");
        assert.deepEqual(await mountedVolumes(lab), []);
        for (const name of ["one", "two"]) {
          await lab.ok(
            1,
            "run",
            "-d",
            "--name",
            name,
            "-v",
            "ram:/ram",
            "-v",
            "tied:/tied",
            "toolbox",
            "sleep",
            "1000",
          );
        }
        assert.deepEqual(new Set(await mountedVolumes(lab)), new Set(["ram", "tied"]));
        await lab.ok(1, "exec", "one", "sh", "-c", "echo shared >/ram/f; echo kept >/tied/f");
        assert.equal(
          await lab.ok(1, "exec", "two", "sh", "-c", "cat /ram/f; stat -c %u /ram; df -k /ram | awk 'END{print $2}'"),
          "shared\n1000\n1024",
        );
        await lab.ok(1, "rm", "-f", "one");
        assert.equal((await mountedVolumes(lab)).length, 2);
        await lab.ok(1, "stop", "-t", "0", "two");
        assert.deepEqual(await mountedVolumes(lab), []);
        assert.equal(await readFile(at("bound/f"), "utf8"), "kept\n");
        await lab.ok(1, "rm", "two");
        await lab.ok(1, "volume", "rm", "ram", "tied");
        assert.equal(await readFile(at("bound/f"), "utf8"), "kept\n", "removing the volume leaves what it was tied to");
      });

      await t.test("what cannot be mounted says so; wrong options are refused", async () => {
        await lab.ok(1, "volume", "create", "-o", "type=none", "-o", "device=/nope", "-o", "o=bind", "gone");
        const place = `${root}/gone/_data`;
        const words = `error while mounting volume '${place}': failed to mount local volume: mount /nope:${place}, flags: 0x1000: no such file or directory`;
        await refused(lab, new RegExp(words), "run", "--rm", "-v", "gone:/a:nocopy", "toolbox", "true");
        await lab.ok(1, "volume", "create", "-o", "type=nofs", "-o", "device=x", "nofs");
        await refused(
          lab,
          /no such device \(this kernel has no file system "nofs"\)/,
          "run",
          "--rm",
          "-v",
          "nofs:/a",
          "toolbox",
          "true",
        );
        for (const [text, ...options] of [
          [/missing required option: "device"/, "type=tmpfs"],
          [/missing required option: "type"/, "device=x"],
          [/invalid option: "foo"/, "foo=x"],
          [/quota size requested but no quota support/, "size=1m"],
        ] as const) {
          await refused(lab, text, "volume", "create", ...options.flatMap((one) => ["-o", one]), "wrong");
        }
        await lab.ok(1, "volume", "rm", "gone", "nofs");
        assert.equal(await lab.ok(1, "ps", "-aq"), "");
      });

      await t.test("volume events: create, mount, unmount, destroy", async () => {
        const since = String(Math.floor(Date.now() / 1000) - 1);
        await lab.ok(1, "run", "--rm", "-v", "told:/a:ro", "toolbox", "true");
        await lab.ok(1, "volume", "rm", "told");
        const events = await lab.ok(
          1,
          "events",
          "--since",
          since,
          "--until",
          String(Math.floor(Date.now() / 1000) + 1),
          "--filter",
          "type=volume",
          "--filter",
          "volume=told",
          "--format",
          '{{.Action}} {{index .Actor.Attributes "driver"}} {{index .Actor.Attributes "read/write"}} {{index .Actor.Attributes "destination"}}',
        );
        assert.deepEqual(
          events.split("\n").map((line) => line.trim().replaceAll("<no value>", "").replace(/ +$/, "")),
          ["create local", "mount local false /a", "unmount local", "destroy local"],
        );
      });

      await t.test("volumes made by --mount have its driver options and labels", async () => {
        const options =
          "type=volume,src=made,dst=/a,volume-label=x=y,volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o=size=64k";
        assert.equal(await once(lab, ["--mount", options], "df -k /a | awk 'END{print $2}'"), "64");
        assert.equal(
          await lab.ok(1, "volume", "inspect", "-f", '{{index .Labels "x"}} {{.Options.o}}', "made"),
          "y size=64k",
        );
        assert.deepEqual(await mountedVolumes(lab), []);
      });
    });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
});

test("a volume that was filled from an image is whole after a power cut", async () => {
  using disk = openDisk();
  const at = (...names: readonly string[]) => join(disk.directory, ...names);
  const content = Buffer.alloc(1 << 20, "weft");
  await mkdir(at("image/files"), { recursive: true });
  await writeFile(at("image/files/file"), content, { flush: true });
  const volume = { directory: at("volume"), mountpoint: at("volume/_data") };
  await mkdir(volume.mountpoint, { recursive: true });
  const rootfs = [{ type: "bind", source: at("image"), options: ["rbind", "ro"] }];
  const places = { scratch: at("scratch"), mountDirectory: at("mounts") };
  await fillVolume({ rootfs, destination: "/files", volume, subpath: "", ...places }, new AbortController().signal);
  assert.ok((await readFile(join(disk.afterPowerCut(), "volume/_data/file"))).equals(content));
});
