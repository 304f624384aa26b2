// Follows docs/tutorial-shop.md from a laptop to three servers. They have no internet, so Pebble stands in for
// Let's Encrypt, rclone for S3, and images made of Debian's packages for Docker Hub's. `setup-readme` has bare servers.
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { namespacePath } from "../../src/clients/lab/model.ts";
import { home } from "../../src/lib/base/installation.ts";
import { checkOut } from "../shop/checkout.ts";
import { openStorage, withoutS3 } from "../support/backup-storage.ts";
import { BootedHosts } from "../support/booted-host.ts";
import { followTutorial, readTutorial } from "../support/tutorial.ts";
import { checkBans } from "./bans.ts";
import { codeBlocksOf } from "./manual.ts";
import {
  bootLaptop,
  bootServerWithEngine,
  gatewayAddress,
  installClient,
  loadShopImages,
  startAuthority,
} from "./ssh-hosts.ts";

const page = "docs/tutorial-shop.md";

test("the tutorial quotes the shop's Compose file", () => {
  const { services } = parse(readFileSync(`${home}/examples/shop/compose.yaml`, "utf8"));
  const excerpt = codeBlocksOf(page).find((code) => code.includes("depends_on")) ?? assert.fail("no excerpt");
  assert.partialDeepStrictEqual(services, parse(excerpt));
});

test("a new user follows the tutorial of the shop", { skip: withoutS3 }, async (t) => {
  await using group = await BootedHosts.open("tutorial");
  const a = await bootServerWithEngine(group, { name: "a", suite: "bookworm" });
  const b = await bootServerWithEngine(group, { name: "b", suite: "trixie" });
  const c = await bootServerWithEngine(group, { name: "c", suite: "bookworm" });
  const laptop = await bootLaptop(group, [a, b, c]);
  await laptop.apt("install --no-install-recommends openssl iproute2");
  await using stack = new AsyncDisposableStack();
  const authority = await startAuthority({ laptop, named: b }, stack);
  await using storage = await openStorage("s3", {
    namespace: namespacePath(await laptop.router()),
    address: gatewayAddress,
  });
  await checkOut(laptop.path("/root/examples/shop"));
  laptop.write("/root/.curlrc", "silent\nshow-error\nmax-time 20\ncacert /root/root.pem\n");
  appendFileSync(laptop.path("/etc/hosts"), [a, b, c].map(({ address }) => `${address} shop.example.com\n`).join(""));

  // The laptop has no npm.
  const [npmInstall = ""] = /^npm install .*/m.exec(readTutorial(page)) ?? [];
  await installClient(laptop, npmInstall);
  const text = readTutorial(page, {
    [npmInstall]: "",
    "--email me@example.com": `--email me@example.com ${authority.options} <<<y`,
    "AWS_ACCESS_KEY_ID=YOUR_KEY AWS_SECRET_ACCESS_KEY=YOUR_SECRET": storage.variables.join(" "),
    "s3:https://s3.example.com/backups/shop": storage.location,
  });
  const deleteServer = async () => {
    await c.destroy();
    await laptop.ok(`sed -i '/^${c.address} shop/d' /etc/hosts`);
  };

  await followTutorial(t, text, {
    run: (script) => laptop.run(script),
    stateFile: "/root/.shell",
    mayRepeat: /^(curl https|docker node ls)/,
    after: new Map([
      ["Set up the servers", () => loadShopImages(a)],
      ["Lose a server", deleteServer],
    ]),
  });

  await t.test("fail2ban bans a visitor of the shop at every node", () => checkBans({ laptop, manager: a, worker: b }));
});
