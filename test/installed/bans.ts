// Follows the recipe for fail2ban in docs/fail2ban.md, on two nodes that serve the shop.
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import type { BootedHost } from "../support/booted-host.ts";
import { eventually } from "../support/lab.ts";
import { codeBlockWith } from "./manual.ts";

const page = "docs/fail2ban.md";
const [scanner, ipv6Scanner] = ["10.77.0.200", "2001:db8::200"];

interface Hosts {
  readonly laptop: BootedHost;
  readonly manager: BootedHost;
  /** This node gets the steps for a worker, whatever its role is. */
  readonly worker: BootedHost;
}

export async function checkBans(hosts: Hosts): Promise<void> {
  const { laptop, manager, worker } = hosts;
  await followRecipe(hosts);

  await laptop.ok(`ip address add ${scanner}/24 dev eth0; ip address add ${ipv6Scanner}/64 dev eth0 nodad`);
  await manager.ok("ip address add 2001:db8::1/64 dev eth0 nodad");
  await worker.ok("ip address add 2001:db8::2/64 dev eth0 nodad");
  const visitors = [
    { address: scanner, nodes: [manager.address, worker.address] },
    { address: ipv6Scanner, nodes: ["[2001:db8::1]", "[2001:db8::2]"] },
  ] as const;

  const statusOf = (path: string, { from, node }: Record<"from" | "node", string>) => {
    const route = `--interface ${from} --resolve shop.example.com:443:${node}`;
    return laptop.ok(`curl -m 2 -o /dev/null -w '%{http_code}' ${route} https://shop.example.com${path} || true`);
  };
  const gets = (status: string, visit: Record<"from" | "node", string>) =>
    eventually(`${visit.from} gets ${status} at ${visit.node}`, async () => (await statusOf("/", visit)) === status);

  for (const { address: from, nodes } of visitors) {
    for (const node of nodes) await gets("200", { from, node });

    // The scanner only visits the worker, and the manager reads that in the swarm's log.
    await eventually("the scanner is banned", async () => {
      return (await statusOf("/wp-login.php", { from, node: nodes[1] })) === "000";
    });
    for (const node of nodes) await gets("000", { from, node });
  }

  for (const node of [manager, worker]) {
    await gets("200", { from: laptop.address, node: node.address });
    assert.match(await node.ok("fail2ban-client status weft-http"), /Currently banned:\s+2\b/);

    await node.ok(`fail2ban-client unban ${scanner}`);
    await gets("200", { from: scanner, node: node.address });
  }
}

async function followRecipe({ laptop, manager, worker }: Hosts): Promise<void> {
  await laptop.ok(codeBlockWith(page, "--log all"));

  const [installation = "", ...steps] = codeBlockWith(page, "weft-http-log.service").split("\n");
  for (const node of [manager, worker]) await node.apt(installation.replace("apt-get ", ""));
  await manager.ok(steps.join("\n"));
  await worker.ok(steps.filter((step) => step !== "systemctl enable --now weft-http-log").join("\n"));

  const key = await manager.ok("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub");
  const hostKey = readFileSync(worker.path("/etc/ssh/ssh_host_ed25519_key.pub"), "utf8");
  appendFileSync(worker.path("/root/.ssh/authorized_keys"), `${key}\n`);
  appendFileSync(manager.path("/root/.ssh/known_hosts"), `${worker.address} ${hostKey}`);
  await manager.ok(codeBlockWith(page, "workers.conf").replace("worker1 worker2", worker.address));
}
