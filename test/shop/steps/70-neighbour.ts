import assert from "node:assert/strict";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "another stack's db and redis on a shared network get none of the shop's connections",
  async run(shop) {
    const docker = (...words: readonly string[]) => shop.lab.ok(shop.manager, ...words);
    // Docker searches a container's networks in the order of their names.
    await docker("network", "create", "--driver=overlay", "a-shared");
    await docker(
      ...["service", "create", "--name=blog_db", "--label=com.docker.stack.namespace=blog", "--stop-signal=KILL"],
      ...["--network=name=a-shared,alias=db,alias=redis", "--no-resolve-image", "toolbox", "sleep", "1d"],
    );
    const revert = await shop.checkout.set(["networks"], { "a-shared": { external: true } });
    await shop.checkout.set(["services", "web", "networks"], ["default", "a-shared"]);
    await shop.deploy();
    const lookUp = "import socket; print(*map(socket.gethostbyname, ['db', 'shop_db', 'blog_db']))";
    const [short, own, foreign] = (await shop.weft("exec", "shop_web", "python3", "-c", lookUp)).trim().split(" ");
    assert.equal(short, own);
    assert.notEqual(short, foreign);

    await revert();
    await shop.deploy();
    await docker("service", "rm", "blog_db");
  },
};
