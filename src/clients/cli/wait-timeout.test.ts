import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposable } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseArguments } from "./command.ts";
import { allCommands } from "./commands.ts";

for (const line of ["drain host2", "volume move data host2", "backups run", "http enable"]) {
  test(`weft ${line} --timeout ends the wait for a manager that does not finish`, async (t) => {
    await using directory = await mkdtempDisposable(join(tmpdir(), "weft-cli-"));
    await using server = createServer((_request, response) => response.writeHead(200).flushHeaders());
    const path = join(directory.path, "sock");
    await once(server.listen(path), "listening");
    t.mock.property(process, "env", { ...process.env, DOCKER_HOST: `unix://${path}` });

    const { command, rest } = allCommands.find(`${line} --timeout 0.1`.split(" "));
    await assert.rejects(command.run(parseArguments(command, rest), t.signal), {
      message: new RegExp(`^weft ${command.name} has not finished within 100ms. Work that has begun continues: see `),
    });
  });
}
