// Tests a real dockerd (Debian's 20.10) that joins our swarm, to prove that we speak its protocols.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutDebian } from "../../../support/debian.ts";
import { plugIn, withDockerd } from "../../../support/dockerd.ts";
import { eventually, withLab } from "../../../support/lab.ts";
import { linksOf } from "../../../support/network-map.ts";

const name = "wpeerdk";

test("a real dockerd joins our manager, and its containers and ours reach each other by name", {
  skip: withoutDebian,
}, async () => {
  await withLab("wpeer", 2, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    await withDockerd({ name, version: "20" }, async (dockerd) => {
      const address = await plugIn(lab, dockerd);
      const docker = dockerd.ok;
      assert.match(
        await docker("swarm", "join", "--token", token, `${lab.host(1).address}:2377`),
        /joined a swarm as a worker/,
      );
      await eventually("node ls shows it Ready with its engine version", async () => {
        const rows = await lab.ok(1, "node", "ls", "--format", "{{.Hostname}} {{.Status}} {{.EngineVersion}}");
        return rows.split("\n").some((row) => row.startsWith(`${name} Ready 20.10.`));
      });
      const { hosts, links } = await linksOf(lab);
      const foreign = hosts.find((host) => host.name === name);
      assert.match(foreign?.unchecked ?? "", /it runs dockerd/);
      assert.ok(links.every(({ from, to, state }) => state !== "ok" || (from !== foreign?.id && to !== foreign?.id)));
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "mixed");
      await lab.ok(1, "run", "-d", "--name", "ours", "--network", "mixed", "toolbox", "sleep", "1000");
      await lab.ok(2, "run", "-d", "--name", "ours2", "--network", "mixed", "toolbox", "sleep", "1000");
      await docker("run", "-d", "--name", "theirs", "--network", "mixed", "toolbox", "sleep", "1000");
      const ping = (name: string) => ["ping", "-c", "1", "-W", "2", name];
      await eventually("dockerd's container pings ours by name", async () =>
        docker("exec", "theirs", ...ping("ours")).then(
          (out) => out.includes(" 0% packet loss"),
          () => false,
        ),
      );
      await eventually("ours pings dockerd's by name", async () =>
        (await lab.docker(1, "exec", "ours", ...ping("theirs"))).output.includes(" 0% packet loss"),
      );
      await eventually("host 2's pings dockerd's by name", async () =>
        (await lab.docker(2, "exec", "ours2", ...ping("theirs"))).output.includes(" 0% packet loss"),
      );
      const peers = await docker("network", "inspect", "-f", "{{range .Peers}}{{.IP}} {{end}}", "mixed");
      for (const wanted of [lab.host(1).address, lab.host(2).address, address])
        assert.ok(peers.includes(wanted), `peers ${peers} lack ${wanted}`);
      // When the container goes, its name and its peer entry disappear everywhere.
      await docker("rm", "-f", "theirs");
      await eventually("the name is gone here", async () =>
        (await lab.docker(1, "exec", "ours", ...ping("theirs"))).output.includes("bad address 'theirs'"),
      );
      // dockerd's leave waits for tasks that it is removing, and sometimes hangs (moby/moby#35337).
      await eventually("our manager has ended the attachment, and dockerd has removed the network", async () => {
        return (await docker("network", "ls", "-q", "--filter", "name=mixed")) === "";
      });
      await docker("swarm", "leave");
      await eventually("node ls shows it Down", async () => {
        return (await lab.ok(1, "node", "ls", "--format", "{{.Hostname}} {{.Status}}")).includes(`${name} Down`);
      });
    });
  });
});
