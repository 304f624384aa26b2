// Ansible removes a network like this: it disconnects by force every name that `inspect` lists, and then the network.
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../support/doctor.ts";
import { assertRefused, lan, untilPage, webService } from "../../../support/edge.ts";
import { command, eventually, withLab } from "../../../support/lab.ts";

test("every name that a network lists can be disconnected by force", async (t) => {
  await withLab("disconnect", 1, async (lab) => {
    const namesOn = async (network: string) => {
      const listed = await lab.ok(1, "network", "inspect", "-f", "{{range .Containers}}{{.Name}} {{end}}", network);
      return listed.split(" ").filter((name) => name !== "");
    };
    const disconnect = async (network: string, names: readonly string[]) => {
      for (const name of names) await lab.ok(1, "network", "disconnect", "-f", network, name);
    };
    const remove = async (network: string) => {
      await must(command(["sh", "-c", `echo y | docker -H unix://${lab.host(1).socket} network rm ${network}`]));
      await eventually("it is gone", async () =>
        /not found|no such network/i.test((await lab.docker(1, "network", "inspect", network)).stderr),
      );
    };
    const startService = async () => {
      await lab.ok(1, "network", "create", "-d", "overlay", "cloth");
      await lab.ok(1, ...webService("web", "--network", "cloth", "--replicas", "2", "-p", "8080:80"));
      await untilPage(lan(lab), url, /host1/);
      await eventually("all are listed", async () => (await namesOn("cloth")).length === 3);
    };
    const url = `http://${lab.host(1).address}:8080/`;
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);

    await t.test("the node's own endpoints keep working, and other names are refused as with dockerd", async () => {
      await startService();
      await disconnect("cloth", ["cloth-endpoint"]);
      await disconnect("ingress", ["ingress-endpoint"]);
      await untilPage(lan(lab), url, /host1/);
      const refused = (...words: readonly string[]) => lab.docker(1, "network", "disconnect", ...words);
      await assertRefused(refused("ingress", "ingress-endpoint"), /No such container: ingress-endpoint/);
      await assertRefused(refused("-f", "cloth", "ingress-endpoint"), /endpoint ingress-endpoint not found/);
    });

    await t.test("an overlay whose endpoints have gone since they were listed", async () => {
      const names = await namesOn("cloth");
      await lab.ok(1, "service", "rm", "web");
      await eventually("all have gone", async () => (await namesOn("cloth")).length === 0);
      await disconnect("cloth", names);
      await remove("cloth");
    });

    await t.test("an overlay right after its service, nine times", async () => {
      for (let round = 0; round < 9; round++) {
        await startService();
        await lab.ok(1, "service", "rm", "web");
        await disconnect("cloth", await namesOn("cloth"));
        await remove("cloth");
      }
    });

    await t.test("docker_gwbridge is replaced while the mesh has a port", async () => {
      await startService();
      const names = await namesOn("docker_gwbridge");
      assert.ok(names.includes("gateway_ingress-sbox"));
      await disconnect("docker_gwbridge", names);
      await remove("docker_gwbridge");
      const bridge = ["-o", "com.docker.network.bridge.name=docker_gwbridge", "--subnet", "10.12.0.0/16"];
      await lab.ok(1, "network", "create", ...bridge, "docker_gwbridge");
      await untilPage(lan(lab), url, /host1/);
      await lab.ok(1, "service", "rm", "web");
    });

    await t.test("ingress", async () => {
      const names = await namesOn("ingress");
      assert.ok(names.includes("ingress-endpoint"));
      await disconnect("ingress", names);
      await remove("ingress");
    });
  });
});
