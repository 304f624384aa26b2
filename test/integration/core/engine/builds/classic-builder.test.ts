// Tests `docker build` by the unmodified command, and docker-compose's `build:`.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { globSync } from "node:fs";
import { mkdir, readdir, rm, statfs, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { toolboxArchive } from "../../../../../src/clients/lab/mod.ts";
import { DaemonHost, skipReason } from "../../../../support/daemon-host.ts";
import { eventually } from "../../../../support/lab.ts";

const run = promisify(execFile);

interface Ended {
  readonly code: number;
  readonly output: string;
}

test("images are built from Dockerfiles", { skip: skipReason, timeout: 600_000 }, async (t) => {
  await using host = await DaemonHost.open();
  const context = join(host.directory, "context");
  await mkdir(join(context, "files"), { recursive: true });
  await writeFile(join(host.directory, "daemon.json"), "{}");
  // Many Debian 12 hosts have a crun that does not work. This script stands for it.
  await writeFile(join(host.directory, "crun"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  host.environment = { PATH: `${host.directory}:${process.env["PATH"]}` };
  await host.start();
  await host.docker("import", await toolboxArchive(), "toolbox");
  const env = { ...process.env, DOCKER_BUILDKIT: "0", DOCKER_HOST: `unix://${join(host.directory, "sock")}` };
  const ask = (program: string, ...args: readonly string[]): Promise<Ended> =>
    run(program, [...args], { env, cwd: context, timeout: 120_000 }).then(
      ({ stdout, stderr }) => ({ code: 0, output: stdout + stderr }),
      (error: { readonly code: number; readonly stdout: string; readonly stderr: string }) => {
        return { code: error.code, output: error.stdout + error.stderr };
      },
    );
  const build = async (dockerfile: string, ...args: readonly string[]) => {
    await writeFile(join(context, "Dockerfile"), dockerfile);
    return await ask("docker", "build", ...args, ".");
  };
  const inspect = async (name: string, format: string) =>
    (await ask("docker", "image", "inspect", "--format", format, name)).output.trim();

  await t.test("stages, arguments, files, .dockerignore, labels and what runs in the end", async () => {
    await writeFile(join(context, "files/kept"), "kept");
    await writeFile(join(context, "files/left"), "left");
    await writeFile(join(context, ".dockerignore"), "**/left\n");
    const { code, output } = await build(
      `ARG BASE=nobody
FROM \${BASE} AS first
ARG WORD=none
RUN echo "$WORD" > /word
FROM toolbox
COPY --from=first /word /word
COPY files /files
ENV HOME=/files
WORKDIR /files
LABEL in=file
CMD ["sh", "-c", "cat /word; ls"]
`,
      ...[
        "-t",
        "built",
        "-t",
        "built:2",
        "--build-arg",
        "BASE=toolbox",
        "--build-arg",
        "WORD=hello",
        "--label",
        "by=me",
      ],
    );
    assert.equal(code, 0, output);
    assert.match(output, /Step \d+\/\d+ : FROM \$\{BASE\} AS first\n/);
    assert.match(output, /Successfully tagged built:2/);
    assert.equal((await ask("docker", "run", "--rm", "built")).output, "hello\nkept\n");
    assert.equal(
      await inspect("built:2", "{{.Config.WorkingDir}} {{.Config.Labels.in}} {{.Config.Labels.by}}"),
      "/files file me",
    );
  });

  await t.test("again, every step comes from the cache, and the image is the same", async () => {
    const dockerfile = "FROM toolbox\nRUN cat /proc/sys/kernel/random/uuid > /once\n";
    assert.equal((await build(dockerfile, "-t", "one")).code, 0);
    assert.match((await build(dockerfile, "-t", "two")).output, /Using cache/);
    assert.equal(await inspect("one", "{{.Id}}"), await inspect("two", "{{.Id}}"));
    assert.equal((await build(dockerfile, "-t", "three", "--no-cache")).code, 0);
    assert.notEqual(await inspect("one", "{{.Id}}"), await inspect("three", "{{.Id}}"));
  });

  await t.test("a failure says which command, and leaves no image and nothing behind", async () => {
    const before = (await ask("docker", "images", "-aq")).output;
    const failed = await build("FROM toolbox\nRUN exit 7\n", "-t", "failed");
    assert.equal(failed.code, 7);
    assert.match(failed.output, /The command '\/bin\/sh -c exit 7' returned a non-zero code: 7/);
    assert.match((await build("FROM toolbox\nNONSENSE\n")).output, /unknown instruction/i);
    await rm(join(context, "Dockerfile"));
    assert.match((await ask("docker", "build", "-f", "Missing", ".")).output, /Missing/);
    assert.equal((await ask("docker", "images", "-aq")).output, before);
    assert.deepEqual(await readdir(join(host.directory, "data/builds/work")), []);
  });

  await t.test("commands mount the context, other stages and caches", async () => {
    await writeFile(join(context, "files/kept"), "kept");
    const { code, output } = await build(`FROM toolbox AS one
RUN mkdir -p /out/real && echo staged > /out/real/file && ln -s real /out/link
FROM toolbox
ARG DIR=files
RUN --mount=type=cache,target=/cache,id=woven \\
  --mount=type=bind,source=$DIR,target=/files --mount=from=one,source=/out/link,target=/out \\
  --mount=type=tmpfs,target=/empty cat /files/kept /out/file && touch /cache/new
RUN --mount=type=cache,target=/cache,id=woven ls /cache && rm /cache/new
`);
    assert.equal(code, 0, output);
    assert.match(output, /^keptstaged\n/m);
    assert.match(output, /^new\n/m);
  });

  await t.test("no mount leads out of the build to this host's files", async () => {
    const outside = join(host.directory, "outside");
    await mkdir(outside);
    await writeFile(join(outside, "file"), "the host's");
    await symlink(outside, join(context, "link"));
    const refuses = async (dockerfile: string) => {
      const { code, output } = await build(dockerfile);
      assert.notEqual(code, 0, output);
      assert.doesNotMatch(output, /the host's/);
      assert.deepEqual(await readdir(outside), ["file"]);
      return output;
    };
    const missing = /cannot mount "\S+": not found in/;
    try {
      assert.match(await refuses("FROM toolbox\nRUN --mount=source=link,target=/x cat /x/file\n"), missing);
      const writing = "RUN --mount=source=$A,target=/x,rw \\\n  touch /x/new; cat /x/file\n";
      assert.match(await refuses(`FROM toolbox\nARG A=link\n${writing}`), missing);
      assert.match(await refuses("FROM toolbox\nCOPY link/file /x\nRUN cat /x\n"), /file does not exist/);
    } finally {
      await rm(join(context, "link"));
    }
    const stage = `FROM toolbox AS one\nRUN ln -s ${outside} /link\nFROM toolbox\n`;
    const staged = "RUN --mount=from=one,source=/link,target=/x,rw touch /x/new; cat /x/file\n";
    assert.match(await refuses(stage + staged), missing);
    assert.match(await refuses(`${stage}COPY --from=one /link/file /x\n`), /file does not exist/);
    const written = `FROM toolbox\nRUN --mount=target=/c,rw ln -s ${outside} /c/later\n`;
    assert.match(await refuses(`${written}RUN --mount=source=later,target=/x cat /x/file\n`), missing);
    const cached = `FROM toolbox\nRUN --mount=type=cache,id=../../..${outside},target=/x cat /x/file\n`;
    assert.match(await refuses(cached), /cat \/x\/file/);
    const linked = `FROM toolbox\nRUN ln -s ${outside} /out\nCOPY files/kept /out/\nRUN cat /out/file\n`;
    assert.match(await refuses(linked), /COPY files\/kept/);
  });

  await t.test("compose builds what it starts", async () => {
    await writeFile(join(context, "Dockerfile"), 'FROM toolbox\nCMD ["echo", "from compose"]\n');
    await writeFile(
      join(context, "docker-compose.yml"),
      "version: '3'\nservices:\n  app:\n    build: .\n    network_mode: none\n",
    );
    const { code, output } = await ask("docker-compose", "-p", "built", "up", "--build");
    assert.equal(code, 0, output);
    assert.match(output, /from compose/);
    await ask("docker-compose", "-p", "built", "down");
  });

  await t.test("commands are on the network that is named, with the hosts and limits that are requested", async () => {
    await ask("docker", "network", "create", "cloth");
    await ask("docker", "run", "-d", "--network", "cloth", "--name", "web", "toolbox", "sleep", "100000");
    const look = `FROM toolbox
RUN grep -q '^Seccomp:.2' /proc/self/status || echo unfiltered; curl -s http://web:1/; echo $?; grep -o far /etc/hosts; ls /sys/class/net; ulimit -n; nproc; ls /proc | grep -c '^[0-9]'
`;
    const seen = async (...args: readonly string[]) => {
      const { code, output } = await build(look, "--no-cache", ...args);
      assert.equal(code, 0, output);
      return /Step 2\/2 .*\n([\s\S]*?)(?: --->|Successfully)/.exec(output)?.[1]?.trim().split(/\s+/).join(" ");
    };
    const limits = ["--ulimit", "nofile=99", "--cpuset-cpus", "0", "--add-host", "far:192.0.2.7"];
    assert.match((await seen("--network", "cloth", ...limits)) ?? "", /^7 far eth0 lo 99 1 \d$/);
    assert.match((await seen("--network", "none")) ?? "", /^6 lo \d+ \d+ \d$/);
    assert.match((await seen()) ?? "", /^6 eth0 lo /);
    assert.match((await build(look, "--network", "nosuch")).output, /network nosuch not found/);
    await ask("docker", "rm", "-f", "web");
    await ask("docker", "network", "rm", "cloth");
  });

  await t.test("layers that are also in an image take no space twice", async () => {
    const { code, output } = await build("FROM toolbox\nRUN head -c 3000000 /dev/urandom > /large\n");
    assert.equal(code, 0, output);
    const layers = join(host.directory, "data/builds/layers");
    const { stdout } = await run("find", [layers, "-name", "large", "-printf", "%n "]);
    assert.equal(stdout.trim(), "2");
    await eventually("the cache counts only what it alone has", async () => {
      const usage = await ask("curl", "-s", "--unix-socket", join(host.directory, "sock"), "http://x/system/df");
      const { BuildCache: cache } = JSON.parse(usage.output) as { BuildCache: readonly { Size: number }[] };
      return (cache[0]?.Size ?? 0) < 1_000_000;
    });
  });

  await t.test("the cache is counted and pruned", async () => {
    assert.doesNotMatch(
      (await ask("docker", "system", "df", "--format", "{{.Type}} {{.Size}}")).output,
      /Build Cache 0B/,
    );
    assert.match((await ask("docker", "builder", "prune", "-af")).output, /Total reclaimed space: [1-9]/);
  });

  await t.test("on a disk that is nearly full the cache shrinks after a build", async () => {
    const builds = join(host.directory, "data/builds");
    await run("mount", ["-t", "tmpfs", "-o", "size=300m", "tmpfs", builds]);
    try {
      const dockerfile = "FROM toolbox\nRUN head -c 40000000 /dev/urandom > /large\n";
      const first = await build(dockerfile);
      assert.equal(first.code, 0, first.output);
      assert.equal(globSync(join(builds, "layers/*/large")).length, 1);
      const { bsize, blocks, bavail } = await statfs(builds);
      await writeFile(join(builds, "ballast"), Buffer.alloc((bavail - blocks * 0.15) * bsize));
      const again = await build(dockerfile);
      assert.match(again.output, /Using cache/);
      await eventually("the large layer is gone", () => globSync(join(builds, "layers/*/large")).length === 0);
      await rm(join(builds, "ballast"));
      const last = await build(dockerfile);
      assert.equal(last.code, 0, last.output);
      assert.doesNotMatch(last.output, /Using cache/);
    } finally {
      await run("umount", ["-l", builds]);
    }
  });
});
