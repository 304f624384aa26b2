// A port that the administrator has closed in Docker's chain stays closed for a client on another host.
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolboxArchive } from "../../../../src/clients/lab/mod.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { eventually } from "../../../support/lab.ts";
import { addClient, dockerTools, startDockerd, WholeHost } from "../../../support/whole-host.ts";

test("weft take-over does not open what DOCKER-USER or the top of FORWARD has closed", async () => {
  await using host = await WholeHost.open(dockerTools);
  await host.ok(startDockerd);
  await host.ok(`${addClient}
    docker import ${await toolboxArchive()} toolbox
    docker run -d --stop-signal KILL -p 8080:80 -p 8081:80 -p 8082:80 toolbox httpd -f
    iptables -I DOCKER-USER -p tcp -m conntrack --ctorigdstport 8080 -j DROP
    iptables -I FORWARD -p tcp -m conntrack --ctorigdstport 8082 -j DROP`);
  const isOpen = (port: number) =>
    getsThrough("curl", host.run(`nsenter --net=/run/netns/client curl -s -m 2 http://198.51.100.1:${port}/`));
  const checkPorts = async () => {
    await eventually("the other port answers", () => isOpen(8081));
    assert.equal(await isOpen(8080), false);
    assert.equal(await isOpen(8082), false);
  };
  await checkPorts();

  assert.doesNotMatch(await host.ok("weft take-over --dry-run"), /--allow-exposure/);
  await host.ok("weft take-over");
  await host.ok("docker version -f '{{.Server.Platform.Name}}' | grep -q Weft");
  await checkPorts();

  await host.ok("weft take-over --back");
  await eventually("Docker serves again", () => isOpen(8081));
  assert.equal(await isOpen(8080), false);
});
