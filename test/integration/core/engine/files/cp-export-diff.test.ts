// Tests docker cp, export and diff on containers that run, are stopped or never ran.
import assert from "node:assert/strict";
import { chmod, chown, mkdir, mkdtemp, readFile, readlink, rm, stat, symlink, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { getXattr, setXattr } from "../../../../../src/core/kernel/files/mod.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";

function inside(lab: TestLab, container: string, script: string): Promise<string> {
  return lab.ok(1, "exec", container, "sh", "-c", script);
}

interface Response {
  readonly status: number;
  readonly stat: Readonly<Record<string, unknown>> | undefined;
  readonly body: string;
}

function ask(lab: TestLab, method: string, path: string, body?: Uint8Array): Promise<Response> {
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath: lab.host(1).socket, method, path: `/v1.47${path}` }, (response) => {
      const header = response.headers["x-docker-container-path-stat"];
      const text = header === undefined ? undefined : Buffer.from(String(header), "base64").toString();
      const parts: Buffer[] = [];
      response.on("data", (part: Buffer) => parts.push(part));
      response.on("end", () =>
        resolve({
          status: response.statusCode ?? 0,
          stat: text === undefined ? undefined : JSON.parse(text),
          body: Buffer.concat(parts).toString(),
        }),
      );
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

/** Runs `docker …` and lists its output with `tar`, in one shell. */
async function listing(lab: TestLab, words: string): Promise<readonly string[]> {
  const result = await command([
    "sh",
    "-c",
    `docker -H unix://${lab.host(1).socket} ${words} | tar tv --numeric-owner --full-time | sed 's/ 20[0-9-]* [0-9:.]* / /'`,
  ]);
  return result.stdout
    .trimEnd()
    .split("\n")
    .map((line) => line.replace(/ +/g, " "));
}

test("files of containers", async (t) => {
  const scratch = await mkdtemp(join(tmpdir(), "weft-files-"));
  const at = (name: string) => join(scratch, name);
  try {
    await withLab("wvof", 1, async (lab) => {
      const docker = `docker -H unix://${lab.host(1).socket}`;
      await mkdir(at("src/sub"), { recursive: true });
      await writeFile(at("src/a"), "one\n");
      await symlink("a", at("src/l"));
      for (const name of ["src", "src/a", "src/sub"]) await chown(at(name), 1234, 2345);
      await chmod(at("src/a"), 0o4755);
      await writeFile(at("single"), "single\n");
      await chmod(at("single"), 0o640);
      await lab.ok(
        1,
        "run",
        "-d",
        "--name",
        "run1",
        "-v",
        "vol:/vol",
        "-v",
        `${scratch}:/host:ro`,
        "toolbox",
        "sleep",
        "10000",
      );
      await inside(
        lab,
        "run1",
        "mkdir -p /w/d; echo hi >/w/f; ln -s f /w/l; ln -s /etc /w/abs; ln -s d /w/ld; ln -s nope /w/broken; ln /w/f /w/hard; mkfifo /w/fifo; touch -d @1000000000 /w/f; chown 7:8 /w/f",
      );

      await t.test("the stat header tells name, size, mode, time and where a link leads", async () => {
        const statOf = async (path: string) => (await ask(lab, "HEAD", `/containers/run1/archive?path=${path}`)).stat;
        assert.deepEqual(await statOf("/w/f"), {
          name: "f",
          size: 3,
          mode: 0o644,
          mtime: "2001-09-09T01:46:40Z",
          linkTarget: "",
        });
        const link = 2 ** 27 + 0o777;
        for (const [path, mode, target] of [
          ["/w/l", link, "/w/f"],
          ["/w/abs", link, "/etc"],
          ["/w/broken", link, "/w/nope"],
          ["/w/ld/", 2 ** 31 + 0o755, ""],
          ["/w/fifo", 2 ** 25 + 0o644, ""],
          ["/", 2 ** 31 + 0o755, ""],
        ] as const) {
          const found = await statOf(path);
          assert.deepEqual([found?.["mode"], found?.["linkTarget"]], [mode, target], path);
        }
        assert.equal((await statOf("/w/."))?.["name"], ".");
        const missing = await ask(lab, "GET", "/containers/run1/archive?path=/nope");
        assert.equal(missing.status, 404);
        assert.equal(JSON.parse(missing.body).message, "Could not find the file /nope in container run1");
        assert.equal((await ask(lab, "HEAD", "/containers/run1/archive?path=/nope")).status, 404);
      });

      await t.test("archives keep links, hard links, owners, modes and times", async () => {
        const lines = await listing(lab, "cp run1:/w -");
        assert.ok(lines.includes("-rw-r--r-- 7/8 3 w/f"), lines.join("\n"));
        assert.ok(lines.includes("hrw-r--r-- 7/8 0 w/hard link to w/f"), lines.join("\n"));
        assert.ok(lines.includes("lrwxrwxrwx 0/0 0 w/abs -> /etc"), lines.join("\n"));
        assert.ok(lines.includes("prw-r--r-- 0/0 0 w/fifo"), lines.join("\n"));
        assert.equal((await listing(lab, "cp run1:/w/. -"))[0], "drwxr-xr-x 0/0 0 ./");
        await lab.ok(1, "cp", "run1:/w", at("out"));
        assert.equal((await stat(at("out/f"))).mtimeMs, 1e12);
        assert.equal((await stat(at("out/f"))).ino, (await stat(at("out/hard"))).ino);
      });

      await t.test(
        "cp into a container: files, directories, their contents, links, other names, tar streams",
        async () => {
          await lab.ok(1, "cp", at("single"), "run1:/w/d");
          await lab.ok(1, "cp", at("src"), "run1:/w/ld");
          await lab.ok(1, "cp", `${at("src")}/.`, "run1:/w/made");
          await lab.ok(1, "cp", at("single"), "run1:/w/l");
          await lab.ok(1, "cp", "-a", at("src/sub"), "run1:/w/other");
          const packed = await command(["sh", "-c", `tar cz -C ${scratch} src | ${docker} cp - run1:/vol`]);
          assert.equal(packed.code, 0, packed.output);
          const found = await inside(
            lab,
            "run1",
            "cd /w; ls -ln d/single d/src/a d/src/l made/a; cat l; ls -d other /vol/src/a",
          );
          assert.match(found, /^-rw-r----- +1 0 +0 .* d\/single\n/);
          assert.match(found, /-rwsr-xr-x +1 1234 +2345 .* d\/src\/a\n/);
          assert.match(found, /d\/src\/l -> a\n-rwsr-xr-x +1 1234 +2345 .* made\/a\nsingle\n/);
          assert.match(found, /\/vol\/src\/a\nother$/);
        },
      );

      await t.test("-L follows links, otherwise they are copied", async () => {
        await lab.ok(1, "cp", "run1:/w/abs", at("link"));
        assert.equal(await readlink(at("link")), "/etc");
        await lab.ok(1, "cp", "-L", "run1:/w/abs", at("followed"));
        assert.match(await readFile(at("followed/passwd"), "utf8"), /root/);
      });

      await t.test("refusals have Docker's words and change nothing", async () => {
        await lab.ok(1, "create", "--name", "ro1", "--read-only", "-v", "vol:/vol", "-v", "vol:/rov:ro", "toolbox");
        for (const [text, ...words] of [
          [/Could not find the file \/nope in container run1/, "cp", "run1:/nope", at("x")],
          [/Could not find the file \/nope in container run1/, "cp", at("single"), "run1:/nope/x"],
          [/container rootfs is marked read-only/, "cp", at("single"), "ro1:/tmp/"],
          [/mounted volume is marked read-only/, "cp", at("single"), "ro1:/rov/"],
          [/mounted volume is marked read-only/, "cp", at("single"), "run1:/host/"],
          [/No such container: ghost/, "cp", "ghost:/x", at("x")],
        ] as const) {
          const result = await lab.docker(1, ...(words as readonly string[]));
          assert.match(result.output, text, words.join(" "));
          assert.notEqual(result.code, 0);
        }
        await lab.ok(1, "cp", at("single"), "ro1:/vol/");
        await mkdir(at("kinds/f"), { recursive: true });
        await writeFile(at("kinds/d"), "");
        const put = async (name: string, flags: string) => {
          const { stdout } = await command(["sh", "-c", `tar c -C ${at("kinds")} ${name} | base64 -w0`]);
          return await ask(lab, "PUT", `/containers/run1/archive?path=/w${flags}`, Buffer.from(stdout, "base64"));
        };
        const keeps = "&noOverwriteDirNonDir=true";
        assert.match((await put("d", keeps)).body, /cannot overwrite directory .*\/w\/d.* with non-directory/);
        assert.match((await put("f", keeps)).body, /cannot overwrite non-directory .*\/w\/f.* with directory/);
        assert.match(
          (await ask(lab, "PUT", "/containers/run1/archive?path=/w/f", Buffer.alloc(1024))).body,
          /extraction point is not a directory/,
        );
        assert.equal((await ask(lab, "PUT", "/containers/run1/archive?path=/w", Buffer.from("garbage"))).status, 400);
        const out = await command(["sh", "-c", `tar cP -C ${scratch} --transform 's#^#../../#' single | base64 -w0`]);
        const outside = await ask(lab, "PUT", "/containers/run1/archive?path=/w", Buffer.from(out.stdout, "base64"));
        assert.equal(outside.status, 400);
        assert.match(outside.body, /is outside of/);
        assert.equal(await inside(lab, "run1", "cat /w/f; ls -d /w/d /single 2>/dev/null; true"), "single\n/w/d");
      });

      await t.test("a container that never ran, and one that stopped; through volumes too", async () => {
        await lab.ok(1, "create", "--name", "made", "-v", "vol:/deep/er", "toolbox", "cat", "/deep/er/via", "/etc/via");
        await lab.ok(1, "cp", at("single"), "made:/deep/er/via");
        await lab.ok(1, "cp", at("single"), "made:/etc/via");
        assert.equal(await lab.ok(1, "start", "-a", "made"), "single\nsingle");
        assert.equal(await inside(lab, "run1", "cat /vol/via"), "single");
        assert.ok((await listing(lab, "cp made:/deep -")).includes("-rw-r----- 0/0 7 deep/er/via"));
        // With `-a` and a user, everything belongs to the container's user.
        await lab.ok(1, "create", "--name", "owned", "--user", "1:5", "toolbox");
        await lab.ok(1, "cp", "-a", at("src"), "owned:/tmp/");
        assert.ok((await listing(lab, "cp owned:/tmp/src -")).includes("-rwsr-xr-x 1/5 4 src/a"));
      });

      await t.test("attributes that are no text survive the way out and in", async () => {
        const program = `import("${new URL("../../../../../src/core/kernel/files/mod.ts", import.meta.url).pathname}").then((m) => `;
        const value = "[1,0,0,2,0,4,0,0,0,0,0,0,0,0,0,0,0,0,0,255]";
        await writeFile(at("capable"), "x");
        const set = await command([
          process.execPath,
          "-e",
          `${program} m.setXattr("${at("capable")}", "user.raw", Buffer.from(${value})))`,
        ]);
        assert.equal(set.code, 0, set.output);
        // GNU tar writes extended attributes into pax records. The archive must come back with the same.
        const way = `tar c --xattrs --xattrs-include='*' -C ${scratch} capable | ${docker} cp - made:/tmp && ${docker} cp made:/tmp/capable - | tar x --xattrs --xattrs-include='*' -C ${at("out")}`;
        const moved = await command(["sh", "-c", way]);
        assert.equal(moved.code, 0, moved.output);
        const got = await command([
          process.execPath,
          "-e",
          `${program} console.log(JSON.stringify([...m.getXattr("${at("out/capable")}", "user.raw")])))`,
        ]);
        assert.equal(got.stdout.trim(), value, got.output);
      });

      await t.test("names that are not UTF-8 stay what they are, wherever files go", async () => {
        // These are two names that would be equal as text, a directory, links to both, and a name that goes on after
        // its 100th byte.
        const make = `mkdir /l && cd /l && e=$(printf '\\351') && f=$(printf '\\350') && mkdir d$e && echo 1 >d$e/caf$e && echo 2 >d$e/caf$f &&
          ln d$e/caf$e hard$e && ln -s d$e/caf$f soft$f && p=$(printf '%099d' 0) && mkdir $p && echo 3 >$p/x`;
        await inside(lab, "run1", make);
        const root = `/proc/${await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "run1")}/root`;
        const long = `l/${"0".repeat(99)}/x`;
        setXattr(`${root}/${long}`, "user.\udce9", Buffer.from("kept"));
        const print = `{ find . | LC_ALL=C sort; cat d*/*; readlink soft*; stat -c %h hard*; } | od -An -v -tx1 | tr -d ' \\n'`;
        const made = await inside(lab, "run1", `cd /l && ${print}`);
        assert.match(made, /636166e8.*636166e9/);
        const onHost = async (script: string) => {
          const result = await command([
            "sh",
            "-c",
            `mkdir "$0" && cd "$0" && ${script}`,
            at(`names-${Math.random()}`),
          ]);
          return result.stdout;
        };
        assert.equal(await onHost(`${docker} cp run1:/l - | tar x && cd l && ${print}`), made, "cp to the host");
        assert.equal(await onHost(`${docker} export run1 | tar x l && cd l && ${print}`), made, "export");
        const one = `${docker} cp "run1:/l/$(printf 'd\\351/caf\\350')" - | tar xO`;
        assert.equal(await onHost(one), "2\n", "one of them by its name");
        await onHost(`${docker} cp run1:/l - | ${docker} cp - run1:/tmp`);
        assert.equal(await inside(lab, "run1", `cd /tmp/l && ${print}`), made, "cp into the container");
        assert.equal(String(Buffer.from(getXattr(`${root}/tmp/${long}`, "user.\udce9") ?? [])), "kept");
        const changes = JSON.parse((await ask(lab, "GET", "/containers/run1/changes")).body) as {
          readonly Path: string;
        }[];
        assert.equal(changes.filter(({ Path }) => /^\/l\/d.\/caf.$/.test(Path)).length, 2, "diff");
        await lab.ok(1, "commit", "run1", "latin");
        const run = (...options: readonly string[]) =>
          lab.ok(1, "run", "--rm", ...options, "latin", "sh", "-c", `cd /l && ${print}`);
        assert.equal(await run(), made, "commit");
        assert.equal(await run("-v", "latin:/l"), made, "a volume is filled");
        await lab.ok(1, "volume", "rm", "latin");
        await lab.ok(1, "rmi", "latin");
        await inside(lab, "run1", "rm -r /l /tmp/l");
      });

      await t.test("diff reports what was changed, added and deleted", async () => {
        await lab.ok(
          1,
          "run",
          "--name",
          "differs",
          "-v",
          "vol:/vol",
          "toolbox",
          "sh",
          "-c",
          "echo x >>/etc/passwd; rm -rf /lib64 /var; mkdir /var; touch /var/zz /bin/new; chmod 700 /root; touch /vol/unseen; cat /etc/hosts; mkdir -p /n/e/w",
        );
        const expected =
          "C /bin|A /bin/new|C /etc|C /etc/passwd|D /lib64|A /n|A /n/e|A /n/e/w|C /root|C /var|D /var/www|A /var/zz|A /vol";
        assert.equal((await lab.ok(1, "diff", "differs")).split("\n").join("|"), expected);
        await lab.ok(1, "create", "--name", "same", "toolbox");
        assert.equal(await lab.ok(1, "diff", "same"), "");
        assert.match(await lab.ok(1, "diff", "run1"), /^A \/w\/f$/m);
      });

      await t.test("export is the root file system without its mounts, running or not", async () => {
        await inside(lab, "run1", "echo secret >/vol/in-volume");
        for (const name of ["run1", "differs"]) {
          const lines = (await listing(lab, `export ${name}`)).map((line) => line.split(" ").slice(3).join(" "));
          assert.ok(
            lines.includes("etc/passwd") && lines.includes("vol/") && lines.includes("proc/"),
            lines.slice(0, 20).join("\n"),
          );
          assert.ok(!lines.some((line) => /^(vol|proc|dev|sys|host)\/./.test(line)), "nothing of what is mounted");
        }
        await command(["sh", "-c", `${docker} export differs | ${docker} import - again:latest`]);
        assert.equal(await lab.ok(1, "run", "--rm", "again", "ls", "/var"), "zz");
      });

      await t.test("large files pass through without being held in memory", async () => {
        await inside(lab, "run1", "truncate -s 200M /w/large; echo end >>/w/large");
        const pid = (await readFile(lab.host(1).pidFile, "utf8")).trim();
        const before = await peakKb(pid);
        const began = performance.now();
        const sum = await command(["sh", "-c", `${docker} cp run1:/w/large - | ${docker} cp - made:/tmp`]);
        assert.equal(sum.code, 0, sum.output);
        console.log(
          `200 MiB out and in: ${Math.round(performance.now() - began)} ms; weftd grew by ${(await peakKb(pid)) - before} KiB`,
        );
        assert.ok((await peakKb(pid)) - before < 150_000, "weftd's memory stays small");
        const large = await ask(lab, "HEAD", "/containers/made/archive?path=/tmp/large");
        assert.equal(large.stat?.["size"], 200 * 2 ** 20 + 4);
        await inside(lab, "run1", "rm /w/large");
        await lab.ok(1, "rm", "made");
      });

      await t.test(
        "a container cannot lead cp to the host's files, by links, by proc, nor by swapping them meanwhile",
        async () => {
          await mkdir(at("host-only"));
          await writeFile(at("host-only/secret"), "the host's secret\n");
          await lab.ok(
            1,
            "run",
            "-d",
            "--name",
            "evil",
            "-v",
            "/proc:/hp",
            "toolbox",
            "sh",
            "-c",
            `mkdir -p /race; ln -s /hp/1/root /out1; ln -s /proc/1/root /out2; ln -s /hp/${process.pid}/cwd /out3; ln -s ../../../../../../.. /out4; ` +
              `ln -s /hp/1/root${at("host-only")}/secret /out5; ` +
              `while true; do rm -rf /race/x; ln -s /out4 /race/x; rm /race/x; ln -s ${at("host-only")} /race/x; rm /race/x; ln -s /hp/1/root${at("host-only")} /race/x; rm -f /race/x; mkdir /race/x; echo own >/race/x/secret; done`,
          );
          for (const out of ["/out1", "/out2", "/out3", "/out4"]) {
            const stolen = await lab.docker(1, "cp", `evil:${out}${at("host-only")}/secret`, "-");
            assert.doesNotMatch(stolen.output, /the host's secret/, out);
            assert.notEqual(stolen.code, 0, `${out}: ${stolen.output}`);
            assert.match(stolen.stderr, /Error response from daemon/, out);
            const planted = await lab.docker(1, "cp", at("single"), `evil:${out}${at("host-only")}/planted`);
            assert.notEqual(planted.code, 0, `${out}: ${planted.output}`);
            assert.match(planted.stderr, /Error response from daemon/, out);
          }
          assert.doesNotMatch((await lab.docker(1, "cp", "-L", "evil:/out5", "-")).output, /the host's secret/);
          const paths = ["/race/x/secret", `/race/x${at("host-only")}/secret`, "/race"];
          const began = performance.now();
          for (let round = 0; performance.now() - began < 2500; round++) {
            const path = paths[round % paths.length] as string;
            const got = await command([
              "sh",
              "-c",
              `${docker} cp evil:${path} - 2>&1; ${docker} cp ${at("single")} evil:/race/x/planted 2>&1`,
            ]);
            assert.doesNotMatch(got.output, /the host's secret/);
          }
          assert.deepEqual((await command(["ls", at("host-only")])).stdout.trim(), "secret");
          assert.equal(await readFile(at("host-only/secret"), "utf8"), "the host's secret\n");
          await lab.ok(1, "rm", "-f", "evil");
        },
      );

      await t.test("nothing is left mounted, and a client that goes away ends its copy", async () => {
        await inside(lab, "run1", "truncate -s 2G /w/huge");
        await command(["sh", "-c", `${docker} cp run1:/w/huge - | head -c 1000 >/dev/null`]);
        const left = [
          "sh",
          "-c",
          `pgrep -af engine/files/[h]elper.ts | grep -c '${lab.host(1).execRoot}'; grep -c '${lab.host(1).execRoot}/files' /proc/mounts`,
        ];
        await eventually("no helper and no mount is left", async () => {
          return (await command(left)).stdout === "0\n0\n";
        });
      });
    });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
});

async function peakKb(pid: string): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, "utf8");
  return Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? 0);
}
