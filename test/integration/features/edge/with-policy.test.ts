// Network policy knows WireGuard peers by name, and judges what leaves through an egress gateway.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startNameServer } from "../../../../src/clients/lab/name-server.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { lan, openMirror, pageAt, taskNamespace, untilPage, webService, weftOk } from "../../../support/edge.ts";
import { pageOf } from "../../../support/gets-through.ts";
import { eventually, withLab } from "../../../support/lab.ts";
import { openLaptop } from "../../../support/laptop.ts";
import { shell } from "../../../support/network-world.ts";

const floating = "10.30.10.50";

test("the edges of the network under a policy", { timeout: 600_000 }, async (t) => {
  await withLab("edgepolicy", 2, async (lab) => {
    await formSwarm(lab);
    await lab.ok(1, "network", "create", "-d", "overlay", "back");
    const onManager = ["--network", "back", "--constraint", "node.role==manager"];
    const setLabel = (service: string, label: string) =>
      lab.ok(1, "service", "update", "-d", "--label-add", label, service);
    const untilLogged = (service: string, line: RegExp) =>
      eventually(`the flow log has ${line}`, async () => line.test(await weftOk(lab, "flows", service)));

    await t.test("a peer is a named source in rules and in the flow log", async () => {
      await using laptop = await openLaptop(lab);
      await lab.ok(1, ...webService("db", ...onManager, "--label", "weft.allow.from=peer:alice:80"));
      await laptop.connect(await weftOk(lab, "peer", "add", "alice", "--network", "back", "--via", "host2"));
      await eventually("db answers", async () => (await laptop.get("http://db.back.weft/")) === "host1");
      await untilLogged("db", /peer:alice +db +80\/tcp +\d+ +allowed/);
      assert.match(await weftOk(lab, "flows", "peer:alice"), /peer:alice +db/);
      assert.match(await weftOk(lab, "policy", "check", "peer:alice", "db:80"), /ok {2}peer:alice has no/);
      await setLabel("db", "weft.allow.from=peer:bob:80");
      assert.equal(await laptop.get("http://db.back.weft/"), undefined);
      await untilLogged("db", /peer:alice +db +80\/tcp +\d+ +refused/);
    });

    await t.test("outbound rules hold for a service with a fixed outgoing address", async () => {
      await using _mirror = await openMirror(lan(lab));
      startNameServer(lab.lab, "partner.example");
      const others = `chain input { type filter hook input priority 0; udp dport 53 ip saddr != ${floating} reject; }`;
      shell(`nsenter --net=${lan(lab)} nft 'table ip partner { ${others}; }'`);
      // The address goes to the other node, so that the packets cross the wire.
      await lab.ok(1, "node", "update", "--availability", "drain", "host1");
      await weftOk(lab, "address", "add", floating);
      await lab.ok(1, "node", "update", "--availability", "active", "host1");
      const labels = [`weft.egress=${floating}`, "weft.allow.to=partner.example:8000"].flatMap((one) => [
        "--label",
        one,
      ]);
      await lab.ok(1, ...webService("mail", ...onManager, "--dns", "10.30.10.1", ...labels));
      const task = await taskNamespace(lab, 1, "mail");
      const container = await lab.ok(1, "ps", "-q", "--filter", "name=mail");
      const call = (url: string) => pageOf(lab.docker(1, "exec", container, "curl", "-sm2", url));
      await eventually("the partner sees the address", async () => (await call("partner.example:8000")) === floating);
      assert.equal(await call("partner.example:80"), undefined);
      await untilLogged("mail", /mail +partner\.example +80\/tcp +\d+ +refused/);
      await setLabel("mail", "weft.allow.to=10.30.10.1:80");
      await untilPage(task, "http://10.30.10.1/", /^paid$/);
      assert.equal(await pageAt(task, "http://10.30.10.1:8000/"), undefined);
    });

    await t.test("weft.egress and weft.address are refused where they would have no effect", async () => {
      for (const label of [`weft.egress=${floating}`, `weft.address=${floating}`]) {
        // `weft.address` also works as a label of a service's containers.
        const onContainers = label.startsWith("weft.egress") ? [["--container-label", label]] : [];
        for (const command of [
          ...onContainers.map((words) => webService("misplaced", ...onManager, ...words)),
          ["create", "--label", label, "unused"],
          ["network", "create", "--label", label, "misplaced"],
        ]) {
          assert.match((await lab.docker(1, ...command)).stderr, /has no effect on a container or network/);
        }
      }
    });

    await t.test("a list beyond the limit is refused", async () => {
      const label = `weft.allow.from=${"app,".repeat(10_001)}`;
      for (const command of [
        webService("long", ...onManager, "--label", label),
        ["service", "update", "--label-add", label, "db"],
        ["create", "--label", label, "unused"],
        ["network", "create", "--label", label, "long"],
      ]) {
        assert.match((await lab.docker(1, ...command)).stderr, /more than 10000 entries/);
      }
    });

    await t.test("large packets reach a port with rules between hosts with a small MTU", async () => {
      await lab.ok(1, ...webService("store", ...onManager, "--label", "weft.allow.from=app:80"));
      await lab.ok(1, ...webService("app", "--network", "back", "--constraint", "node.role==worker"));
      const app = await taskNamespace(lab, 2, "app");
      await lab.ok(1, "service", "update", "-d", "--label-add", "weft.allow.to=store:80", "app");
      const virtualIp = await lab.ok(1, "service", "inspect", "-f", "{{(index .Endpoint.VirtualIPs 0).Addr}}", "store");
      const url = `http://${virtualIp.split("/")[0]}/`;
      await untilPage(app, url, /^host1$/);
      for (const host of [1, 2]) await lab.inHost(host, "ip", "link", "set", "eth0", "mtu", "1450");
      await untilPage(app, `${url}?${"x".repeat(3000)}`, /^host1$/);
      assert.match(shell(`nsenter --net=${app} ip route show cache`), /mtu 1400/);
    });

    await t.test("rules for clients hold at a floating address", async () => {
      await lab.ok(1, ...webService("web", ...onManager, "-p", "8080:80", "--label", "weft.allow.clients=10.30.10.1"));
      await untilPage(lan(lab), `http://${floating}:8080/`, /^host1$/);
      await setLabel("web", "weft.allow.clients=192.0.2.0/24");
      assert.equal(await pageAt(lan(lab), `http://${floating}:8080/`), undefined);
    });
  });
});
