import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const program = fileURLToPath(new URL("main.ts", import.meta.url));

test("help texts need no native module", () => {
  // The counters of a coverage run need one.
  const env = { ...process.env, NODE_OPTIONS: "" };
  const help = execFileSync(process.execPath, ["--no-addons", program, "up", "--help"], { encoding: "utf8", env });
  assert.match(help, /^Usage: {2}weft up/);
});

test("a command whose reader has gone ends without a word", async () => {
  const child = spawn(process.execPath, [program, "help"], { stdio: ["ignore", "pipe", "pipe"] });
  child.stdout.destroy();
  const [output, [code]] = await Promise.all([text(child.stderr), once(child, "exit")]);
  assert.deepEqual([output, code], ["", 141]);
});

test("an ignored option gets a warning, and the command does what it would without it", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "weft-cli-"));
  const [socket, file] = [join(directory.path, "sock"), join(directory.path, "backup")];
  await using server = createServer((request, response) => {
    request.resume().on("end", () => response.writeHead(409).end(JSON.stringify({ message: `got ${request.url}` })));
  });
  await once(server.listen(socket), "listening");
  await writeFile(file, "saved");
  const env = { DOCKER_HOST: `unix://${socket}` };
  const run = (...args: readonly string[]) => text(spawn(process.execPath, [program, ...args], { env }).stderr);
  assert.match(
    await run("doctor", "--port", "80"),
    /^warning: --port is ignored.*\n.*got \/weft\/doctor\?allNodes=\w+\n$/,
  );
  assert.match(
    await run("host", "backup", "--list", "--volumes", file),
    /^warning: --volumes is ignored.*\n.*got \/weft\/backup\/read\n$/,
  );
  assert.equal(await readFile(file, "utf8"), "saved");
});

test("no command's start loads Node's fetch library, TLS or HTTP/2", () => {
  const listModules = 'data:text/javascript,process.on("exit", () => console.log(process.moduleLoadList.join("\\n")))';
  const env = { ...process.env, NODE_OPTIONS: "" };
  // The overview loads all commands.
  const output = execFileSync(process.execPath, ["--import", listModules, program, "help"], { encoding: "utf8", env });
  assert.match(output, /^NativeModule http$/m);
  assert.doesNotMatch(output, /^NativeModule (https|http2|.*undici)$/m);
});
