// Kills take-overs of a real dockerd 28, and makes Weft independent of Docker's directory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolboxArchive } from "../../../../src/clients/lab/mod.ts";
import { eventually } from "../../../support/lab.ts";
import { dockerTools, startDockerd, WholeHost, waits } from "../../../support/whole-host.ts";

async function killAt(host: WholeHost, point: string, words = ""): Promise<void> {
  const killed = await host.run(`WEFT_CRASH_AFTER=${point} weft take-over ${words}`);
  assert.equal(killed.code, 137, `${point}: ${killed.output}`);
}

/** Waits until what ran runs again, and checks its files. */
async function checkWhole(host: WholeHost, engine: "Docker" | "Weft"): Promise<void> {
  await eventually("what ran runs again", async () => {
    const { stdout } = await host.run("docker ps -f status=running --format '{{.Names}}' | sort | xargs");
    return stdout === "always web\n";
  });
  assert.equal(await host.ok("docker exec web cat /files/one /own"), "first\nfirst");
  assert.equal((await host.run("test -e /run/weft/weftd.pid")).code === 0, engine === "Weft");
}

test("a take-over is killed at each stage, and then finished", async (t) => {
  await using host = await WholeHost.open(dockerTools);
  await host.ok(startDockerd);
  await host.ok(`docker import --change 'CMD ["sh", "-c", "${waits}"]' ${await toolboxArchive()} toolbox:latest
    docker run -d --name web -v files:/files toolbox; docker run -d --name always --restart always toolbox
    docker create --name never toolbox; docker exec web sh -c 'echo first >/files/one; echo first >/own'`);

  await t.test("one that is killed while Docker is stopped can go back", async () => {
    await killAt(host, "take-over.staged");
    await host.ok("weft take-over --back");
    await checkWhole(host, "Docker");
  });

  await t.test("it can also go on, even if a boot has started Docker again", async () => {
    await killAt(host, "take-over.switched");
    await host.ok(startDockerd);
    await host.ok("weft take-over");
    await checkWhole(host, "Weft");
  });

  await t.test("finishing makes Docker's directory needless, also if it is killed first", async () => {
    await killAt(host, "link.exchanged", "--finish");
    await checkWhole(host, "Weft");
    await host.ok("weft take-over --finish && find /var/lib/docker -mindepth 1 -delete");
    assert.match((await host.run("weft take-over --back")).stderr, /cannot go back to Docker/);
    await host.ok("docker restart -t 1 web always && docker run --rm toolbox true");
    await checkWhole(host, "Weft");
  });

  // The image is saved only now, because later saves take the archives that the first one has made from the layers.
  await t.test("after finishing, the data root can be moved with the layers that were Docker's", async () => {
    await host.ok(
      "weft down --all; mv /var/lib/weft /var/lib/moved; weft up --data-root /var/lib/moved -H unix:///var/run/docker.sock",
    );
    await host.ok("docker start web && docker save toolbox | docker load && docker ps --size");
    await checkWhole(host, "Weft");
  });
});
