import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { home } from "../../src/lib/base/installation.ts";
import { ifMissing } from "../../src/lib/base/missing.ts";
import { lan } from "./edge.ts";
import { eventually, type TestLab } from "./lab.ts";

/** The shortest lease that dnsmasq gives. */
export const leaseS = 120;

/** The server of the lab's LAN. It keeps its leases from one start to the next. */
export function openDhcpServer(lab: Pick<TestLab, "lab">) {
  const leaseFile = `${lab.lab.dataDirectory}/dnsmasq.leases`;
  let stop = async () => {};
  const serve = async ({ first, last }: Readonly<Record<"first" | "last", string>>) => {
    await stop();
    const options = [
      ...["--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=br0", "--no-ping", "--dhcp-authoritative"],
      ...[`--dhcp-range=${first},${last},${leaseS}`, `--dhcp-leasefile=${leaseFile}`],
    ];
    const program = `${home}/.weft/tools/dnsmasq/usr/sbin/dnsmasq`;
    const child = spawn("nsenter", [`--net=${lan(lab)}`, program, ...options]);
    const ended = once(child, "exit");
    stop = async () => {
      child.kill("SIGKILL");
      await ended;
    };
    let log = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
    await eventually("dnsmasq has started", () => log.includes("IP range") || child.exitCode !== null);
    assert.equal(child.exitCode, null, log);
  };
  return {
    serve,
    start: (first: number, last: number) => serve({ first: `10.30.10.${first}`, last: `10.30.10.${last}` }),
    async leaseOf(name: string) {
      const lines = (await readFile(leaseFile, "utf8").catch(ifMissing(""))).split("\n");
      const fields = lines.map((line) => line.split(" ")).find((words) => words[3] === name);
      const [endsAt = "", mac = "", address = ""] = fields ?? [];
      return fields && { endsAtMs: Number(endsAt) * 1000, mac, address };
    },
    stop: () => stop(),
    [Symbol.asyncDispose]: () => stop(),
  };
}
