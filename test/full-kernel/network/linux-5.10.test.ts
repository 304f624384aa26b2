// Debian 11's kernel stands in for those of RHEL 9 (5.14) and Ubuntu 22.04 (5.15). The file's name selects it.
import assert from "node:assert/strict";
import { release } from "node:os";
import { test } from "node:test";
import type { DoctorReport } from "../../../src/api/mod.ts";
import { marks } from "../../../src/kernel/mod.ts";
import { mostFeatures } from "../../connectivity/conditions.ts";
import { hostsOfLab, request, runIn } from "../../connectivity/hosts.ts";
import { testCombinations } from "../../connectivity/suite.ts";
import { runBox, untilAnswers } from "../../support/underlay.ts";
import { command, eventually, joinSwarm, scaledTimeout, withLab } from "../support.ts";

const onlyInTunnels = `table ip wire {
  chain out { type filter hook postrouting priority 0; oifname "eth0" meta l4proto esp drop; }
}`;

test("encrypted overlays in tunnels follow the model on Linux 5.10", async (t) => {
  assert.match(release(), /^5\.10\./);
  await withLab("woldlinux", 2, async (lab) => {
    const hosts = hostsOfLab(lab);
    for (const { namespace } of [hosts.manager, hosts.worker]) await runIn(namespace, "nft", onlyInTunnels);
    await lab.ok(1, "swarm", "init", "--advertise-addr", hosts.manager.address);
    await joinSwarm(lab.ok.bind(lab, 2), lab.ok.bind(lab, 1), hosts.manager.address);
    await testCombinations(t, hosts, [{ ...mostFeatures, event: "none", httpRoute: "off", encryption: "on" }]);

    await t.test("the doctor sees encrypted packets that miss the tunnel", async () => {
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted", "sealed");
      const [near, far] = [await runBox(lab, 1, "sealed"), await runBox(lab, 2, "sealed")];
      await untilAnswers(near, far.address);
      const mark = `${marks.encrypt.value}`;
      await runIn(hosts.manager.namespace, "ip", "rule", "add", "fwmark", mark, "goto", "32766", "priority", "1");
      await eventually("the doctor finds it", scaledTimeout(10_000), async () => {
        const [{ findings }] = await Promise.all([
          request<DoctorReport>(hosts.manager, "/weft/doctor"),
          command(["nsenter", `--net=${near.namespace}`, "ping", "-i", "0.2", "-w", "20", far.address]),
        ]);
        return findings.some(({ code }) => code === "WEFT704");
      });
    });
  });
});
