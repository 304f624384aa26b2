// A port that the administrator has closed in Docker's chain stays closed for a client on another host.
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolboxArchive } from "../../../src/lab/mod.ts";
import { codeBlockWith } from "../../installed/manual.ts";
import { eventually } from "../../support/lab.ts";
import { addClient, dockerTools, startDockerd, WholeHost } from "../../support/whole-host.ts";

const userTable = codeBlockWith("docs/networks.md", "table inet user-weft");

test("weft take-over does not open what DOCKER-USER has closed", async () => {
  await using host = await WholeHost.open(dockerTools);
  await host.ok(startDockerd);
  await host.ok(`${addClient}
    docker import ${await toolboxArchive()} toolbox
    docker run -d --stop-signal KILL -p 8080:80 -p 8081:80 toolbox httpd -f
    iptables -I DOCKER-USER -p tcp -m conntrack --ctorigdstport 8080 -j DROP`);
  const isOpen = async (port: number) =>
    (await host.run(`nsenter --net=/run/netns/client curl -s -m 2 http://198.51.100.1:${port}/`)).code === 0;
  const checkPorts = async () => {
    await eventually("the other port answers", () => isOpen(8081));
    assert.equal(await isOpen(8080), false);
  };
  await checkPorts();

  const dryRun = await host.ok("weft take-over --check");
  assert.match(dryRun, /needs --accept-exposure\):\n {2}firewall: .*DOCKER-USER/);
  const refused = await host.run("weft take-over --leave");
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /DOCKER-USER .*inet user-weft.*--accept-exposure/);
  await checkPorts();

  await host.ok(`nft -f - <<'END'\n${userTable}\nEND`);
  const [, advised = ""] = /the host over with '(.*)'/.exec(dryRun) ?? [];
  assert.match(await host.ok(advised), /^Warning: the rules in the chain DOCKER-USER/m);
  await host.ok("docker version -f '{{.Server.Platform.Name}}' | grep -q Weft");
  await checkPorts();
  await host.ok(`ip -n client address add 203.0.113.2/32 dev eth0; ip route add 203.0.113.2 dev outside
    nsenter --net=/run/netns/client curl -s -m 60 --interface 203.0.113.2 http://198.51.100.1:8080/`);
});
