import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { callDaemon } from "./daemon.ts";

test("requests over ssh share one login, and a failed login is not blamed on weftd", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "weft-ssh-"));
  const socket = join(directory.path, "docker.sock");
  let logins = 0;
  await using server = createServer((_request, response) => response.end("{}")).on("connection", () => logins++);
  await once(server.listen(socket), "listening");
  const dial = `process.stdin.pipe(require("net").connect("${socket}")).pipe(process.stdout)`;
  const ssh = `#!/bin/sh\ncase "$*" in *unknown*) exit 255;; esac\nexec ${process.execPath} -e '${dial}'\n`;
  await writeFile(join(directory.path, "ssh"), ssh, { mode: 0o755 });
  process.env["PATH"] = directory.path;
  const call = (user: string) =>
    callDaemon("/info", { DOCKER_HOST: `ssh://${user}@manager` }, new AbortController().signal);
  for (let count = 0; count < 3; count++) assert.deepEqual(await call("ann"), {});
  assert.equal(logins, 1);
  await assert.rejects(call("unknown"), /ssh has ended; check that you can log in/);
});
