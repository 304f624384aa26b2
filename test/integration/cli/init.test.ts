// `weft init` with the real Compose, which also says what the written file means. No daemon is needed.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are Compose's variables.
import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { home } from "../../../src/base/installation.ts";
import { openPlugins } from "../../support/buildx.ts";
import { weft } from "../../support/doctor.ts";
import { command, succeeds } from "../../support/lab.ts";

async function openFolder(t: TestContext, files: Readonly<Record<string, string>>, version?: "stable") {
  const plugins = await openPlugins(version);
  const root = await mkdtemp(`${tmpdir()}/weft-init-`);
  t.after(() => Promise.all([plugins[Symbol.asyncDispose](), rm(root, { recursive: true })]));
  const path = `${root}/app`;
  await mkdir(path);
  for (const [name, text] of Object.entries(files)) await writeFile(`${path}/${name}`, text);
  const inFolder = ["env", `--chdir=${path}`, `DOCKER_CONFIG=${plugins.path}`, `DOCKER_HOST=unix://${root}/none`];
  const tryInit = (words: readonly string[], input = "") =>
    command([...inFolder, ...weft, "init", ...words], { input });
  return {
    path,
    tryInit,
    init: (...given: Parameters<typeof tryInit>) => succeeds("weft init", () => tryInit(...given)),
    read: () => readFile(`${path}/compose.yaml`, "utf8"),
    config: async () =>
      JSON.parse(
        await succeeds("config", () => command([...inFolder, "docker", "compose", "config", "--format=json"])),
      ),
  };
}

const route = (port: string) => ({ "com.docker.lb.hosts": "a.example", "com.docker.lb.port": port });

const tracker = `# Our tracker
services:
    app:
        image: redmine   # pinned elsewhere
        ports:
        - \${WEB_PORT:-8080}:3000 # for the browser
        volumes: ['files:/files']
        depends_on: [db]

    db:
        image: mariadb
        ports: [3306]
        volumes: ['data:/var/lib/mysql']
volumes: {files: {}, data: {}}
`;

test("it asks, shows its lines, and changes no other", async (t) => {
  const folder = await openFolder(t, { "compose.yaml": tracker }, "stable");
  assert.equal(
    await folder.init([], "https://a.example/\nA.example\napp\ny\ny\ny\ny\n"),
    `Which host name do visitors use (empty for none)? https://a.example/
Expected a host name such as shop.example.com, without https:// or a path.
Which host name do visitors use (empty for none)? A.example
Which service gets their requests (app, db)? [app] app
Does files (/files) hold only files that two releases may use at once, and no database such as SQLite? [y/N] y
app publishes 8080:3000, which goes around HTTPS. Keep that only for 'docker compose up'? [Y/n] y
db publishes 3306, which goes around HTTPS. Keep that only for 'docker compose up'? [y/N] y
+ x-weft-defaults: 2027
  services:
      app:
          ports:
-         - \${WEB_PORT:-8080}:3000 # for the browser
+         - "127.0.0.1:\${WEB_PORT:-8080}:3000" # for the browser
+         labels:
+             com.docker.lb.hosts: "a.example"
+             com.docker.lb.port: "3000"
+             weft.volumes.shared: "/files"
      db:
-         ports: [3306]
+         ports: ["127.0.0.1::3306"]
Write this to compose.yaml? [y/N] y
Wrote compose.yaml. Run 'weft deploy'.`,
  );
  const written = await folder.read();
  assert.equal(written.replace(/^.*(weft|labels|docker\.lb).*\n/gm, "").replace(/"127.0.0.1:+(.*)"/g, "$1"), tracker);
  const app = {
    labels: { ...route("3000"), "weft.volumes.shared": "/files" },
    ports: [{ host_ip: "127.0.0.1", published: "8080" }],
  };
  assert.partialDeepStrictEqual(await folder.config(), { "x-weft-defaults": 2027, services: { app } });
  assert.equal(await folder.init([]), "compose.yaml is unchanged. Run 'weft deploy'.");
});

test("the shop has only what it writes", async (t) => {
  const folder = await openFolder(t, {});
  await cp(`${home}/examples/shop`, folder.path, { recursive: true });
  await writeFile(`${folder.path}/.env`, "DB_PASSWORD=example\n");
  const committed = await folder.config();
  const plain = (await folder.read()).replace(/^ *(x-weft|weft\.|com\.docker|labels:).*\n|127\.0\.0\.1:/gm, "");
  await writeFile(`${folder.path}/compose.yaml`, plain);
  await folder.init([], "shop.example.com\n\ny\n\ny\n");
  assert.deepEqual(await folder.config(), committed);
});

test("a Dockerfile is enough", async (t) => {
  const folder = await openFolder(t, { Dockerfile: "FROM node\nEXPOSE 3000\n" });
  assert.match((await folder.tryInit(["--host=a.example"], "n\n")).stdout, /^\+ {5}build: \.$/m);
  assert.deepEqual(await readdir(folder.path), ["Dockerfile"]);
  await folder.init(["--host=a.example", "--yes"]);
  assert.partialDeepStrictEqual((await folder.config()).services.web, {
    build: { context: folder.path },
    labels: route("3000"),
  });
});

test("a script shares and unpublishes only what is safe, and hears of the rest", async (t) => {
  const folder = await openFolder(t, {
    "compose.yaml": `services:
  git:
    image: gitea
    ports:
      - target: 3000
        published: 80
      - 2222:22
    volumes: [./uploads:/uploads, ./sqlite:/data]
    deploy: { labels: [team=a] }
  thumbnails:
    image: worker
    volumes: [./uploads:/uploads, ./settings.ini:/settings.ini]
`,
    "compose.override.yaml": "services: { git: { ports: ['3001:3000'] } }",
    "settings.ini": "",
  });
  const { stderr } = await folder.tryInit(["--host=a.example", "--port=3000", "--share=./uploads", "--yes"]);
  assert.match(stderr, /git stops before it is replaced, because it also writes to .\/sqlite/);
  assert.match(stderr, /git publishes 2222:22, 3001:3000 on every server/);
  const { git, thumbnails } = (await folder.config()).services;
  assert.deepEqual(
    [git.deploy.labels, thumbnails.labels],
    [{ team: "a", ...route("3000") }, { "weft.volumes.shared": "/uploads" }],
  );
  assert.equal(git.ports[0].host_ip, "127.0.0.1");
});

test("without a clear answer nothing changes", async (t) => {
  const text = "services:\n  web: { image: a }\n  worker: { extends: web }\n";
  const folder = await openFolder(t, { "compose.yaml": text });
  for (const [line, input, message] of [
    ["--host=a.example", "", /to run without questions, add --yes/],
    ["--keep-ports", "\nn\n", /to write it, answer y/],
    ["-y --host=a.example", "", /Say it with --service/],
    ["-y --host=a.example --service=web", "", /Say it with --port/],
    ["-y --host=a.example --service=web --port=80", "", /worker would get wrong labels/],
    ["-y --share=files", "", /has no writable volume "files"/],
  ] as const) {
    const { code, stderr } = await folder.tryInit(line.split(" "), input);
    assert.match(stderr, message);
    assert.deepEqual([code, await folder.read()], [1, text]);
  }
  assert.match((await (await openFolder(t, {})).tryInit([])).stderr, /neither a Compose file nor a Dockerfile/);
});
