// Tests what `weft doctor` says of two containers when something on the wire disturbs IPsec.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { between, findingsOn, onTheWire } from "../../support/doctor.ts";
import { eventually, withLab } from "../support.ts";

test("IPsec that is blocked, and IPsec that no key opens", async (t) => {
  await withLab("wdocesp", 2, async (lab) => {
    const [one] = lab.hosts;
    assert.ok(one !== undefined);
    await lab.ok(1, "swarm", "init", "--advertise-addr", one.address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    // Under emulation a busy machine may need more than one attempt.
    await eventually("host 2 is in the swarm", async () => {
      const state = await lab.ok(2, "info", "-f", "{{.Swarm.LocalNodeState}}");
      if (state === "inactive") await lab.docker(2, "swarm", "join", "--token", token, `${one.address}:2377`);
      return state === "active";
    });
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted", "sealed");
    const serving = ["--network", "sealed", "toolbox:latest", "busybox", "httpd", "-f", "-p", "80"];
    // An engine gives up on an attachment after 20 s, which may be too soon here.
    const run = (number: number, name: string) =>
      eventually(`${name} runs`, async () => {
        await lab.docker(number, "rm", "-f", name);
        return (await lab.docker(number, "run", "-d", "--name", name, ...serving)).code === 0;
      });
    await run(1, "near");
    await run(2, "far");
    const first = async () => (await between(lab, "near", "far")).findings[0];
    const finding = (code: string) =>
      eventually(`${code} is found`, async () => {
        const found = await first();
        return found?.code === code ? found : undefined;
      });
    const isWell = () => eventually("all is well", async () => (await first()) === undefined);
    await isWell();

    await t.test("blocked between the hosts", () =>
      onTheWire(lab, [`ip saddr ${one.address} meta l4proto esp`], async () => {
        const { what, remedy } = await finding("WEFT501");
        assert.match(what, /leave host1 but never arrive at host2/);
        assert.match(remedy, /IP protocol 50/);
      }),
    );
    await isWell();

    await t.test("with a number that the other host does not know", () =>
      onTheWire(lab, [`ip saddr ${one.address} meta l4proto esp @th,0,32 set 0x11111111`], async () => {
        const { what } = await finding("WEFT502");
        assert.match(what, /^host2 cannot decrypt packets from host1/);
      }),
    );
    await isWell();

    /** Acts like a program on the host that does this again and again. weftd repairs it each time, but cannot win. */
    const whileRepeated = async (number: number, script: string, code: string, says: RegExp) => {
      const inHost = [`--net=/run/netns/${lab.host(number).namespace}`, "bash", "-c"];
      const program = spawn("nsenter", [...inHost, `while :; do ${script}; sleep 0.3; done`], { stdio: "ignore" });
      try {
        const { what } = await eventually(`${code} is found`, async () => {
          return (await findingsOn(lab, number)).find((one) => one.code === code);
        });
        assert.match(what, says);
      } finally {
        program.kill("SIGKILL");
      }
    };
    const network = (await lab.ok(1, "network", "inspect", "-f", "{{json .Options}}", "sealed")).trim();
    const vni = Number(/vxlanid_list":"(\d+)/.exec(network)?.[1]);

    await t.test("associations that another program removes", () =>
      whileRepeated(2, "ip xfrm state flush", "WEFT504", /^sealed: no traffic to or from .*missing/),
    );
    await t.test("a guard that another program removes", () =>
      whileRepeated(
        2,
        "nft delete table ip weft-encrypted",
        "WEFT507",
        /^sealed: the firewall table weft-encrypted is missing/,
      ),
    );
    await isWell();

    await t.test("frames that would leave in clear", () => {
      // The frame has a VXLAN header with the network's number, and goes to a machine that has no part in the network.
      const header = [8, 0, 0, 0, vni >> 16, (vni >> 8) & 255, vni & 255, 0];
      const frame = header.map((byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
      const send = `printf '${frame}%60s' '' >/dev/udp/10.30.10.1/4789`;
      return whileRepeated(2, send, "WEFT508", /instead of sent unencrypted/);
    });
  });
});
