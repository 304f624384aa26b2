// Tests a published SCTP port: packets of a neighbour's association reach the container, and another program cannot
// take the port.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gatewayOf } from "../../../../../src/clients/lab/subnets.ts";
import { inNamespace, lan } from "../../../../support/edge.ts";
import { command, eventually, scaledTimeout, withLab } from "../../../support.ts";

/**
 * Linux has SCTP sockets in the kernel; the tools that use them are Python's, whose socket module knows the protocol
 * number.
 */
const server = `import socket
s = socket.socket(socket.AF_INET, socket.SOCK_STREAM, 132)
s.bind(("0.0.0.0", 3868)); s.listen(5); print("listening", flush=True)
while True:
    c, a = s.accept(); c.send(("hello " + a[0]).encode()); c.close()`;
const client = (address: string, port: number) => `import socket
s = socket.socket(socket.AF_INET, socket.SOCK_STREAM, 132); s.settimeout(${scaledTimeout(2)})
s.connect(("${address}", ${port})); print(s.recv(99).decode())`;
const holder = (port: number) => `import socket
socket.socket(socket.AF_INET, socket.SOCK_STREAM, 132).bind(("0.0.0.0", ${port})); print("bound")`;

test("a published SCTP port leads to the container", async () => {
  assert.equal((await command(["modprobe", "sctp"])).code, 0);
  await withLab("wptk", 1, async (lab) => {
    await lab.ok(1, "run", "-d", "--name", "diameter", "-p", "13868:3868/sctp", "toolbox", "sleep", "10000");
    assert.match(await lab.ok(1, "port", "diameter"), /^3868\/sctp -> 0\.0\.0\.0:13868$/m);
    const pid = await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "diameter");
    // The image has no SCTP tools, so this machine's Python runs in the container's network.
    const background = `nsenter -t ${pid} -n python3 -c '${server}' > /tmp/sctp.log 2>&1 & echo $! > /tmp/sctp.pid`;
    await command(["sh", "-c", background]);
    try {
      await eventually("the server listens", async () =>
        (await command(["cat", "/tmp/sctp.log"])).stdout.includes("listening"),
      );
      const { address } = lab.host(1);
      const answer = await inNamespace(lan(lab), "python3", "-c", client(address, 13868));
      assert.equal(answer.stdout.trim(), `hello ${gatewayOf(lab.lab.subnet)}`, answer.output);
      const taken = await lab.inHost(1, "python3", "-c", holder(13868));
      assert.match(taken.output, /Address already in use/);
      const second = await lab.docker(1, "run", "-d", "--name", "second", "-p", "13868:1/sctp", "toolbox", "true");
      assert.match(second.stderr, /Bind for 0\.0\.0\.0:13868 failed: port is already allocated/);
      await lab.ok(1, "rm", "-f", "diameter");
      assert.equal((await lab.inHost(1, "python3", "-c", holder(13868))).stdout.trim(), "bound");
    } finally {
      await command(["sh", "-c", "kill $(cat /tmp/sctp.pid)"]);
    }
  });
});
