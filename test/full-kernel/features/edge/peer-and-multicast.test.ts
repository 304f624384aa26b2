// The parts of the network's edges that need the kernel's WireGuard and ESP.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { must, onTheWire } from "../../../support/doctor.ts";
import { weftOk } from "../../../support/edge.ts";
import { openLaptop } from "../../../support/laptop.ts";
import { inBox, runBox } from "../../../support/underlay.ts";
import { eventually, withLab } from "../../support.ts";

test("an encrypted overlay with multicast", async (t) => {
  await withLab("wedge", 2, async (lab) => {
    await formSwarm(lab);
    await lab.ok(
      1,
      "network",
      "create",
      "-d",
      "overlay",
      "--attachable",
      "-o",
      "encrypted",
      "-o",
      "weft.multicast=true",
      "lan",
    );
    const [one, two] = [await runBox(lab, 1, "lan"), await runBox(lab, 2, "lan")];

    await t.test("carries a group while the wire drops VXLAN in clear", async () => {
      await must(inBox(two, "sysctl", "net.ipv4.icmp_echo_ignore_broadcasts=0"));
      await onTheWire(lab, ["udp dport 4789"], async () => {
        await eventually("the other host's container answers", async () => {
          return (await inBox(one, "ping", "-n", "-c1", "-W1", "224.0.0.1")).stdout.includes(`from ${two.address}:`);
        });
      });
    });

    await t.test("is reached by a peer through the kernel's WireGuard", async () => {
      await using laptop = await openLaptop(lab);
      await laptop.connect(await weftOk(lab, "peer", "add", "alice", "--network", "lan", "--via", "host1"));
      await eventually("the container answers", async () => (await laptop.get("http://lan2.lan.weft/")) === "host2");
      await eventually("so does its address", async () => (await laptop.get(`http://${two.address}/`)) === "host2");
      await weftOk(lab, "peer", "rm", "alice");
      assert.equal(await laptop.get(`http://${two.address}/`), undefined);
    });
  });
});
