// Tests where connections to a service go if a node cannot reach another one that the rest of the swarm still reaches.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, type TestLab, withLab } from "../../../support/lab.ts";

/** Cuts the way between two hosts, or opens it again. */
async function setWay(lab: TestLab, [one, other]: readonly [number, number], state: "open" | "cut"): Promise<void> {
  for (const [host, far] of [
    [one, other],
    [other, one],
  ] as const) {
    const rules = `table inet cut { chain in { type filter hook prerouting priority -500; ip saddr ${lab.host(far).address} drop; }; }`;
    const { code, output } = await lab.inHost(host, "nft", ...(state === "cut" ? [rules] : ["delete table inet cut"]));
    assert.equal(code, 0, output);
  }
}

test("a task that only this node cannot reach gets none of its connections", { timeout: 600_000 }, async (t) => {
  await withLab("wcutway", 3, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    for (const host of [2, 3]) await lab.ok(host, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    await lab.ok(2, "run", "-d", "--name", "asks", "--network", "cloth", "toolbox", "sleep", "1000");
    const answer = ["sh", "-c", "mkdir /w; hostname >/w/index.html; exec httpd -f -p 80 -h /w"];
    const service = ["service", "create", "-d", "--no-resolve-image", "--name", "web", "--network", "cloth"];
    const places = ["--mode", "global", "--constraint", "node.hostname!=host2", "--hostname", "{{.Node.Hostname}}"];
    await lab.ok(1, ...service, ...places, "-p", "8080:80", "toolbox", ...answer);

    /** Who answers ten requests to the virtual IP, and ten to this node's published port. Empty: nobody. */
    const answering = async () => {
      const ask = (url: string) => `for i in $(seq 10); do curl -s -m 1 ${url} || echo nobody; done`;
      const [inside, outside] = await Promise.all([
        lab.docker(2, "exec", "asks", "sh", "-c", ask("http://web/")),
        lab.inHost(2, "sh", "-c", ask(`http://${lab.host(2).address}:8080/`)),
      ]);
      return [inside, outside].map(({ stdout }) => {
        const heard = new Set(stdout.trim().split("\n"));
        return ["host1", "host3", "nobody"].filter((who) => heard.has(who)).join();
      });
    };
    const eventuallyBy = async (hosts: string) => {
      const start = performance.now();
      await eventually(`answers by ${hosts}`, async () => (await answering()).every((who) => who === hosts));
      return Math.round((performance.now() - start) / 100) / 10;
    };
    await eventuallyBy("host1,host3");
    await setWay(lab, [2, 3], "cut");
    t.diagnostic(`only reachable tasks after ${await eventuallyBy("host1")} s`);
    assert.match(await lab.ok(1, "node", "ls", "--filter", "name=host3", "--format", "{{.Status}}"), /Ready/);
    await setWay(lab, [2, 3], "open");
    t.diagnostic(`all tasks again after ${await eventuallyBy("host1,host3")} s`);
  });
});
