// Tests every way to mount something into a container.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { command, type TestLab } from "../../../../support/lab.ts";
import { withSharedLab } from "../../../../support/shared-lab.ts";
import { once, refused } from "./calls.ts";

interface Mount {
  readonly Destination: string;
  readonly Name?: string;
  readonly Source: string;
}

async function mountsOf(lab: TestLab, options: readonly string[]): Promise<readonly Mount[]> {
  await lab.docker(1, "rm", "-f", "-v", "inspected");
  await lab.ok(1, "create", "--name", "inspected", ...options, "toolbox");
  const mounts = JSON.parse(await lab.ok(1, "inspect", "-f", "{{json .Mounts}}", "inspected")) as Mount[];
  return mounts.sort((a, b) => (a.Destination < b.Destination ? -1 : 1));
}

test("mounts", async (t) => {
  const scratch = await mkdtemp(join(tmpdir(), "weft-mounts-"));
  const at = (name: string) => join(scratch, name);
  try {
    await withSharedLab("host", async (lab) => {
      const root = `${lab.host(1).dataRoot}/volumes`;

      await t.test("inspect shows each mount as Docker does", async () => {
        const volume = { Type: "volume", Driver: "local", RW: true, Propagation: "" };
        const bind = { Type: "bind", Source: scratch, Destination: "/a", Mode: "", RW: true, Propagation: "rprivate" };
        const named = { ...volume, Name: "vx", Source: `${root}/vx/_data`, Destination: "/a", Mode: "z" };
        for (const [options, expected] of [
          [["-v", "vx:/a"], named],
          [["-v", "vx:/a:ro"], { ...named, Mode: "ro", RW: false }],
          [["-v", "vx:/a/../b/:nocopy"], { ...named, Destination: "/b", Mode: "nocopy" }],
          [["--mount", "type=volume,src=vx,dst=/a,readonly"], { ...named, RW: false }],
          [["-v", `${scratch}:/a`], bind],
          [["-v", `${scratch}:/a:ro,z`], { ...bind, Mode: "ro,z", RW: false }],
          [["-v", `${scratch}:/a:cached`], { ...bind, Mode: "cached" }],
          [["-v", `${scratch}:/a:rslave`], { ...bind, Mode: "rslave", Propagation: "rslave" }],
          [["--mount", `type=bind,src=${scratch},dst=/a,readonly`], { ...bind, RW: false }],
          [
            ["--mount", "type=tmpfs,dst=/a,tmpfs-size=1m"],
            { Type: "tmpfs", Source: "", Destination: "/a", Mode: "", RW: true, Propagation: "" },
          ],
        ] as const) {
          assert.deepEqual(await mountsOf(lab, options), [expected], options.join(" "));
        }
        const [anonymous] = await mountsOf(lab, ["-v", "/a"]);
        const name = anonymous?.Name ?? "";
        assert.match(name, /^[0-9a-f]{64}$/);
        assert.deepEqual(anonymous, {
          ...volume,
          Name: name,
          Source: `${root}/${name}/_data`,
          Destination: "/a",
          Mode: "",
        });
        assert.deepEqual(await mountsOf(lab, ["--tmpfs", "/a:size=1m"]), []);
        await lab.ok(1, "rm", "-v", "inspected");
      });

      await t.test("invalid mounts are refused in Docker's words and leave nothing", async () => {
        const before = await lab.ok(1, "volume", "ls", "-q");
        for (const [text, ...options] of [
          [/invalid mode: xx/, "-v", "vn:/a:xx"],
          [/invalid mode: ro,rw/, "-v", "/tmp:/a:ro,rw"],
          [/invalid volume specification: 'vn:\/': .*destination can't be '\/'/, "-v", "vn:/"],
          [/invalid volume specification: 'vn:a': .*'a' mount path must be absolute/, "-v", "vn:a"],
          [/invalid volume specification: 'vn:ro'/, "-v", "vn:ro"],
          [/field BindOptions must not be specified/, "-v", "vn:/a:rshared"],
          [/Duplicate mount point: \/a/, "-v", "/tmp:/a", "-v", "vn:/a"],
          [/Duplicate mount point: \/a/, "-v", "/tmp:/a", "--tmpfs", "/a/"],
          [/bind source path does not exist: \/nope/, "--mount", "type=bind,src=/nope,dst=/a"],
          [/must not set ReadOnly mode when using anonymous volumes/, "--mount", "type=volume,dst=/a,readonly"],
          [/invalid mount config for type "npipe": mount type unknown/, "--mount", "type=npipe,src=x,dst=/a"],
          [/type "image": subpath must be/, "--mount", "type=image,src=toolbox,dst=/a,image-subpath=/bin"],
          [/mounts of type cluster are not supported/, "--mount", "type=cluster,src=x,dst=/a"],
          [
            /subpath must be a relative path within the volume/,
            "--mount",
            "type=volume,src=vn,dst=/a,volume-subpath=../x",
          ],
          [/No such container: nocont/, "--volumes-from", "nocont"],
          // dockerd answers 404 here, which the CLI takes for a missing image unless it may not pull.
          [/plugin "foo" not found/, "--pull=never", "-v", "vn:/a", "--volume-driver", "foo"],
          [/plugin "foo" not found/, "--pull=never", "--mount", "type=volume,src=vn,dst=/a,volume-driver=foo"],
          [/invalid option: "foo"/, "--mount", "type=volume,src=vn,dst=/a,volume-opt=foo=bar"],
          [/invalid tmpfs option \["foo" "1"\]/, "--tmpfs", "/a:foo=1"],
        ] as const) {
          await refused(lab, text, "run", "--rm", ...options, "toolbox", "true");
        }
        const path = scratch;
        await refused(
          lab,
          /is mounted on .* but it is not a shared mount/,
          "run",
          "--rm",
          "-v",
          `${path}:/a:rshared`,
          "toolbox",
          "true",
        );
        assert.equal(await lab.ok(1, "volume", "ls", "-q"), before);
        assert.equal(await lab.ok(1, "ps", "-aq"), "");
      });

      await t.test("bind sources: -v and bind-create-src make a missing one", async () => {
        await once(lab, ["-v", `${at("new/deep")}:/a`], "touch /a/f");
        const body = {
          Image: "toolbox",
          HostConfig: {
            Mounts: [{ Type: "bind", Source: at("new2"), Target: "/a", BindOptions: { CreateMountpoint: true } }],
          },
        };
        const made = await command([
          ...["curl", "-s", "--unix-socket", lab.host(1).socket, "-H", "Content-Type: application/json"],
          ...["-d", JSON.stringify(body), "http://x/v1.47/containers/create?name=creates"],
        ]);
        assert.match(made.stdout, /"Id"/);
        await lab.ok(1, "rm", "creates");
        assert.ok((await stat(at("new/deep/f"))).isFile() && (await stat(at("new2"))).isDirectory());
        await writeFile(at("file"), "a file\n");
        assert.equal(
          await once(
            lab,
            ["-v", `${at("file")}:/not/there/file:ro`],
            "cat /not/there/file; echo x >>/not/there/file || true",
          ),
          "a file",
        );
      });

      await t.test("read-only is recursive unless told otherwise; propagation reaches the container", async () => {
        await mkdir(at("tree/below"), { recursive: true });
        await command(["mount", "-t", "tmpfs", "tmpfs", at("tree/below")]);
        try {
          const write = async (...options: readonly string[]) =>
            (
              await once(
                lab,
                options,
                "touch /a/below/f 2>/dev/null && echo wrote; ls /a; grep -q ' /a/below ' /proc/mounts && echo mounted || true",
              )
            )
              .split("\n")
              .join(" ");
          const mount = `type=bind,src=${at("tree")},dst=/a`;
          assert.equal(await write("-v", `${at("tree")}:/a:ro`), "below mounted");
          assert.equal(await write("--mount", `${mount},readonly,bind-recursive=writable`), "wrote below mounted");
          assert.equal(
            await write("--mount", `${mount},readonly,bind-recursive=readonly,bind-propagation=rprivate`),
            "below mounted",
          );
          assert.equal(await write("--mount", `${mount},bind-recursive=disabled`), "wrote below");
        } finally {
          await command(["umount", at("tree/below")]);
        }
        /** Mounts something in a shared directory, as most are on a host, and reports whether a container sees it. */
        const seesLater = async (shared: string, option: string) => {
          await mkdir(`${shared}/late`, { recursive: true });
          await command(["mount", "--bind", shared, shared]);
          await command(["mount", "--make-shared", shared]);
          try {
            await lab.ok(1, "run", "-d", "--name", "sees", "-v", option, "toolbox", "sleep", "1000");
            await command(["mount", "-t", "tmpfs", "tmpfs", `${shared}/late`]);
            return (await lab.ok(1, "exec", "sees", "cat", "/proc/mounts")).includes(" /a/late tmpfs ");
          } finally {
            await lab.ok(1, "rm", "-f", "sees");
            await command(["umount", `${shared}/late`]);
            await command(["umount", shared]);
          }
        };
        assert.equal(await seesLater(at("shared"), `${at("shared")}:/a:rslave`), true);
        assert.equal(await seesLater(at("shared"), `${at("shared")}:/a`), false);
        await lab.ok(1, "volume", "create", "follows");
        assert.equal(await seesLater(`${root}/follows/_data`, "follows:/a"), true);
        await lab.ok(1, "volume", "rm", "follows");
      });

      await t.test("new volumes get what the image has there, with owners and links; nocopy does not", async () => {
        await lab.ok(
          1,
          "run",
          "--name",
          "maker",
          "toolbox",
          "sh",
          "-c",
          "mkdir -p /data/d; echo x >/data/d/f; ln /data/d/f /data/h; ln -s d/f /data/l; chown -R 12:34 /data; chmod 2750 /data; chmod 4711 /data/d/f; ln -s /data /alias",
        );
        await command([
          "sh",
          "-c",
          `docker -H unix://${lab.host(1).socket} export maker | docker -H unix://${lab.host(1).socket} import -c 'VOLUME /data' -c 'CMD ["sh"]' - filled`,
        ]);
        const look = "stat -c '%a %u:%g %h' . d/f l";
        const run = async (options: readonly string[], script: string) =>
          lab.ok(1, "run", "--rm", ...options, "filled", "sh", "-c", script);
        const seen = await run(["-v", "copied:/data"], `cd /data; ${look}`);
        assert.equal(seen.split("\n").join("|"), "2750 12:34 3|4711 12:34 2|777 12:34 1");
        assert.equal(await run(["-v", "viaalias:/alias"], "ls /alias | tr '\\n' ' '"), "d h l");
        assert.equal(await run(["-v", "bare:/data:nocopy"], "ls -A /data"), "");
        await run(["-v", "copied:/data"], "rm -rf /data/*; touch /data/own");
        assert.equal(await run(["-v", "copied:/data"], "ls /data"), "own");
        // The image has a VOLUME. Its volume has no name, and is removed with --rm and rm -v.
        const before = await lab.ok(1, "volume", "ls", "-q");
        assert.equal(await run([], "ls /data | tr '\\n' ' '"), "d h l");
        await lab.ok(1, "run", "--name", "kept", "-v", "/extra", "filled", "true");
        assert.equal((await lab.ok(1, "volume", "ls", "-q")).split("\n").length, before.split("\n").length + 2);
        await lab.ok(1, "rm", "-v", "kept");
        assert.equal(await lab.ok(1, "volume", "ls", "-q"), before);
        await lab.ok(1, "rm", "maker");
      });

      await t.test("--volumes-from, several, read-only, with all kinds of mounts", async () => {
        await lab.ok(
          1,
          "create",
          "--name",
          "from1",
          "-v",
          "shared1:/s",
          "-v",
          `${scratch}:/host:ro`,
          "-v",
          "/anon",
          "toolbox",
        );
        await lab.ok(1, "create", "--name", "from2", "-v", "shared2:/s2", "-v", "other:/anon", "toolbox");
        const mounts = await mountsOf(lab, ["--volumes-from", "from1:ro", "--volumes-from", "from2", "-v", "mine:/s2"]);
        assert.deepEqual(
          mounts.map((mount) => `${mount.Destination} ${mount.Name ?? ""} ${(mount as unknown as { RW: boolean }).RW}`),
          ["/anon other true", "/host  false", "/s shared1 false", "/s2 mine true"],
        );
        await once(lab, ["--volumes-from", "from1"], "echo x >/s/f; echo x >/anon/f; ! touch /host/f 2>/dev/null");
        assert.equal(
          await once(lab, ["--volumes-from", "from1:ro"], "cat /s/f /anon/f; touch /s/g 2>/dev/null || echo locked"),
          "x\nx\nlocked",
        );
        await lab.ok(1, "rm", "-v", "inspected", "from1", "from2");
      });

      await t.test("tmpfs, --read-only, nested mounts in any order, a volume on /etc", async () => {
        const line = await once(
          lab,
          [
            "--mount",
            "type=tmpfs,dst=/a,tmpfs-size=1048576,tmpfs-mode=700",
            "--tmpfs",
            "/b:size=2m,exec,mode=0755,uid=9",
          ],
          "grep -E ' /(a|b) ' /proc/mounts; stat -c '%a %u' /a /b",
        );
        assert.match(line, /tmpfs \/a tmpfs rw,nosuid,nodev,noexec,relatime,size=1024k,mode=700/);
        assert.match(line, /tmpfs \/b tmpfs rw,nosuid,nodev,relatime,size=2048k,mode=755,uid=9/);
        assert.equal(
          await once(
            lab,
            ["--read-only", "--tmpfs", "/run", "-v", "rw:/data"],
            "touch /x 2>/dev/null || echo locked; touch /run/x /data/x && echo open",
          ),
          "locked\nopen",
        );
        await mkdir(at("inner"));
        await writeFile(at("inner/in"), "");
        assert.equal(
          await once(
            lab,
            ["-v", `${at("inner")}:/n/e/w`, "-v", "outer:/n", "--tmpfs", "/n/e"],
            "ls -R /n | grep . | tr '\\n' ' '",
          ),
          "/n: e /n/e: w /n/e/w: in",
        );
        assert.match(
          await once(
            lab,
            ["-v", "etc:/etc", "-h", "named"],
            "cat /etc/hostname; grep -c named /etc/hosts; grep -c root /etc/passwd",
          ),
          /^named\n1\n1$/,
        );
      });

      await t.test("parts of volumes, without a way out of them", async () => {
        await once(
          lab,
          ["-v", "parts:/p"],
          "mkdir -p /p/in/deep; echo part >/p/in/deep/f; echo one >/p/file; ln -s in/deep /p/inside; ln -s ../../../../../.. /p/out; ln -s /etc /p/abs",
        );
        const part = (subpath: string) => ["--mount", `type=volume,src=parts,dst=/a,volume-subpath=${subpath}`];
        assert.equal(await once(lab, part("in/deep"), "cat /a/f"), "part");
        assert.equal(await once(lab, part("inside"), "cat /a/f"), "part");
        assert.equal(await once(lab, part("file"), "cat /a"), "one");
        await refused(
          lab,
          /cannot access path ".*\/nope".*no such file or directory/,
          "run",
          "--rm",
          ...part("nope"),
          "toolbox",
          "true",
        );
        for (const out of ["out", "abs"])
          await refused(lab, /escapes the volume/, "run", "--rm", ...part(out), "toolbox", "true");
        const left = await command(["grep", "-c", `${lab.host(1).execRoot}/subpaths`, "/proc/mounts"]);
        assert.equal(left.stdout, "0\n");
      });

      await t.test("an image's files, whole or in part, read-only, as long as the container is there", async () => {
        await lab.ok(1, "tag", "toolbox", "tools:1");
        const part = "type=image,src=tools:1,dst=/bins,image-subpath=bin";
        await lab.ok(
          1,
          "create",
          "--name",
          "reader",
          "--mount",
          "type=image,src=tools:1,dst=/im",
          "--mount",
          part,
          ...["toolbox", "sh", "-c", "ls /im/bin/sh /bins/sh; touch /im/x 2>/dev/null || echo closed"],
        );
        await lab.ok(1, "rmi", "tools:1");
        for (let i = 0; i < 2; i++) {
          assert.equal(await lab.ok(1, "start", "-a", "reader"), "/bins/sh\n/im/bin/sh\nclosed");
        }
        const shown = JSON.parse(await lab.ok(1, "inspect", "-f", "{{json .Mounts}}", "reader"))[0];
        assert.deepEqual([shown.Type, shown.Name, shown.Destination, shown.RW], ["image", "tools:1", "/im", false]);
        assert.equal(
          await lab.ok(1, "run", "--rm", "--volumes-from", "reader", "toolbox", "ls", "/bins/sh"),
          "/bins/sh",
        );
        await command(["docker", "-H", `unix://${lab.host(1).socket}`, "cp", "-L", "reader:/im/bin/sh", at("sh")]);
        assert.ok((await stat(at("sh"))).size > 0);
        await lab.ok(1, "rm", "reader");
        assert.ok(!(await readFile("/proc/mounts", "utf8")).includes(`${lab.lab.runDirectory}/1/exec/subpaths/`));
        const missing = await lab.docker(
          1,
          "run",
          "--mount",
          "type=image,src=tools:1,dst=/a,image-subpath=no",
          "toolbox",
        );
        assert.match(missing.output, /Unable to find image/);
        await refused(
          lab,
          /cannot access path .*: no such file/,
          ...["run", "--rm", "--mount"],
          ...["type=image,src=toolbox,dst=/a,image-subpath=no", "toolbox"],
        );
      });
    });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
});
