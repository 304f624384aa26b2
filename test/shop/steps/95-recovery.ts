import assert from "node:assert/strict";
import type { SwarmBackupsStatus } from "../../../src/server/api/mod.ts";
import { callDocker } from "../../support/call-docker.ts";
import { eventually } from "../../support/lab.ts";
import { runPrinted } from "../../support/remedies.ts";
import type { Step } from "../scenario.ts";

export const step: Step = {
  title: "all hosts are lost right after a migration, and the shop comes back from its backups",
  outage: "no host runs the shop",
  async run(shop) {
    const { lab, visitor } = shop;
    const { storage, passwordFile } = await shop.backups();
    await shop.weft("backups", "run");
    await shop.checkout.addMigration();
    const savedOrders = visitor.ledger.size;
    await shop.deploy();
    const releases = await lab.ok(shop.manager, "config", "ls", "-q", "--filter=label=weft.release");
    const configs: readonly { UpdatedAt: string }[] = JSON.parse(
      await lab.ok(shop.manager, "config", "inspect", ...releases.split("\n")),
    );
    const deployedMs = Math.max(...configs.map(({ UpdatedAt }) => Date.parse(UpdatedAt)));
    const isSaved = async () => {
      const { status: code, body } = await callDocker(lab.host(shop.manager), "GET", "/weft/backups");
      if (code !== 200) return false;
      const { volumes, records } = body as SwarmBackupsStatus;
      return [records, ...volumes.map(({ status }) => status)].every(
        ({ savedAt }) => Date.parse(savedAt ?? "") >= deployedMs,
      );
    };
    await eventually("the release is saved without a command", isSaved, { timeoutMs: 300_000 });

    const spare = lab.host(lab.hosts.length);
    for (const { number } of lab.hosts.slice(0, -1)) await lab.powerOff(number);
    const erase =
      "docker swarm leave --force; docker system prune -af; docker volume ls -q | xargs -r docker volume rm";
    await runPrinted(lab, erase, { host: spare.number });
    visitor.ledger.truncate(savedOrders);
    visitor.entries = [`http://${spare.address}`];
    shop.manager = spare.number;
    const options = ["--advertise-addr", spare.address, "--password-file", passwordFile];
    assert.doesNotMatch(await shop.weft("backups", "recover", storage.location, ...options), /warning/);
    await eventually("an order is read with the new column", async () => {
      const [reply] = await visitor.get(`/orders/${visitor.ledger.pick(0)}`);
      return reply?.status === 200 && reply.version === shop.checkout.version;
    });
  },
};
