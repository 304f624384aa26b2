// Tests published ports by the docker command: every form of -p, conflicts, ranges, and a weftd that dies.
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { weftOk, weftOn } from "../../../../support/edge.ts";
import { eventually, type TestLab, withLab } from "../../../../support/lab.ts";

const byText = (a: string, b: string) => (a < b ? -1 : 1);

/** The output of `docker port`, sorted by line. */
async function ports(lab: TestLab, container: string): Promise<readonly string[]> {
  return (await lab.ok(1, "port", container)).split("\n").sort(byText);
}

async function run(lab: TestLab, name: string, ...options: readonly string[]): Promise<void> {
  await lab.ok(1, "run", "-d", "--name", name, ...options, "toolbox", "sh", "-c", "httpd -p 80 -h /etc; sleep 1000");
}

/** Asks a web server inside the host's namespace. Returns `ok`, or the client's exit code. */
async function get(lab: TestLab, url: string): Promise<string> {
  const { code } = await lab.inHost(1, "curl", "-gsf", "-m", "2", "-o", "/dev/null", url);
  return code === 0 ? "ok" : `curl ${code}`;
}

test("published ports", async (t) => {
  await withLab("wprt", 1, async (lab) => {
    await t.test("every form of -p, as docker port, ps and inspect show them", async () => {
      const options = [
        ...["-p", "18080:80", "-p", "127.0.0.1:18081:80/tcp", "-p", "18053:53/udp", "-p", "127.0.0.1::81"],
        ...["-p", "[::1]:18082:80", "-p", "18100-18102:100-102", "-p", "18200-18210:90", "--expose", "7000-7001"],
        ...["-p", "18300:300/sctp", "-p", "18053:53"],
      ];
      await run(lab, "forms", ...options);
      const shown = await ports(lab, "forms");
      const open = shown.find((line) => line.startsWith("81/tcp"));
      const free = Number(/^81\/tcp -> 127\.0\.0\.1:(\d+)$/.exec(open ?? "")?.[1]);
      assert.ok(free >= 32768 && free <= 60999, `${open}`);
      const both = (container: string, host: number) => [
        `${container} -> 0.0.0.0:${host}`,
        `${container} -> [::]:${host}`,
      ];
      assert.deepEqual(
        shown.filter((line) => line !== open),
        [
          ...[...both("80/tcp", 18080), "80/tcp -> 127.0.0.1:18081", "80/tcp -> [::1]:18082"],
          ...[...both("53/udp", 18053), ...both("53/tcp", 18053), ...both("90/tcp", 18200), ...both("300/sctp", 18300)],
          ...[100, 101, 102].flatMap((port) => both(`${port}/tcp`, 18000 + port)),
        ].sort(byText),
      );
      assert.equal(await lab.ok(1, "port", "forms", "90"), "0.0.0.0:18200\n[::]:18200");
      const line = await lab.ok(1, "ps", "--filter", "name=forms", "--format", "{{.Ports}}");
      for (const part of ["0.0.0.0:18100->100/tcp", "127.0.0.1:18081->80/tcp", "7000-7001/tcp", "53/udp"]) {
        assert.ok(line.includes(part), `${part} in ${line}`);
      }
      const inspected = JSON.parse(await lab.ok(1, "inspect", "-f", "{{json .NetworkSettings.Ports}}", "forms"));
      assert.equal(inspected["7000/tcp"], null);
      assert.deepEqual(inspected["53/udp"], [
        { HostIp: "0.0.0.0", HostPort: "18053" },
        { HostIp: "::", HostPort: "18053" },
      ]);
      for (const url of [
        "127.0.0.1:18080",
        "127.0.0.1:18081",
        "[::1]:18082",
        "[::1]:18080",
        `${lab.host(1).address}:18080`,
      ]) {
        assert.equal(await get(lab, `http://${url}/hostname`), "ok", url);
      }
      assert.equal(await get(lab, `http://${lab.host(1).address}:18081/hostname`), "curl 7", "on loopback alone");
      await lab.ok(1, "stop", "-t", "0", "forms");
      assert.equal(await lab.ok(1, "port", "forms"), "");
      assert.equal(await lab.ok(1, "inspect", "-f", "{{json .NetworkSettings.Ports}}", "forms"), "{}");
      const kept = await lab.ok(1, "inspect", "-f", '{{json (index .HostConfig.PortBindings "90/tcp")}}', "forms");
      assert.deepEqual(JSON.parse(kept), [{ HostIp: "", HostPort: "18200-18210" }], "what was asked for stays");
      await lab.ok(1, "start", "forms");
      const again = (await ports(lab, "forms")).find((line) => line.startsWith("81/tcp"));
      assert.notEqual(again, open, "a free port is not given out again at once");
      // Single ports are taken first, then ranges, then any free ones, whatever their order on the command line.
      await run(lab, "order", "-p", "18400-18401:1", "-p", "18400:2");
      assert.deepEqual(await ports(lab, "order"), [...both("1/tcp", 18401), ...both("2/tcp", 18400)].sort(byText));
      await run(lab, "all", "-P", "--expose", "80", "--expose", "53/udp");
      assert.match((await ports(lab, "all")).join(), /^53\/udp -> 0\.0\.0\.0:\d+,53\/udp -> \[::\]:\d+,80\/tcp -> 0/);
      await lab.ok(1, "rm", "-f", "forms", "order", "all");
    });

    await t.test("a conflict is found before anything changes, and said in Docker's words", async () => {
      await run(lab, "first", "-p", "18080:80");
      const second = await lab.docker(
        1,
        "run",
        "-d",
        "--name",
        "second",
        "-p",
        "18090:80",
        "-p",
        "18080:81",
        "toolbox",
      );
      assert.match(
        second.stderr,
        /driver failed programming external connectivity on endpoint second \([0-9a-f]{64}\): Bind for 0\.0\.0\.0:18080 failed: port is already allocated/,
      );
      assert.equal(second.code, 125);
      assert.equal(await lab.ok(1, "inspect", "-f", "{{.State.Status}}", "second"), "created");
      await run(lab, "third", "-p", "18090:80");
      await lab.ok(1, "rm", "-f", "first", "second", "third");
      // Another program has this port, and a container's port cannot be taken by another program.
      const other = listen(lab, 18085);
      try {
        await eventually("the other program listens", async () =>
          (await lab.inHost(1, "ss", "-ltnH", "sport = :18085")).stdout.includes("18085"),
        );
        const refused = await lab.docker(
          1,
          "run",
          "-d",
          "--name",
          "late",
          "-p",
          "18085:80",
          "toolbox",
          "sleep",
          "1000",
        );
        assert.match(
          refused.stderr,
          /failed to bind host port for 0\.0\.0\.0:18085:172\.17\.0\.\d+:80\/tcp: address already in use/,
        );
      } finally {
        other.kill("SIGKILL");
      }
      await eventually("the other program is gone", async () => (await lab.docker(1, "start", "late")).code === 0);
      const taken = await lab.inHost(1, "busybox", "nc", "-l", "-p", "18085");
      assert.match(taken.output, /Address already in use/);
      await lab.ok(1, "rm", "-f", "late");
    });

    await t.test("a thousand ports by one container: no process each, and all of them answer", async () => {
      // Other tests start processes too, but none in this host's network namespace.
      const processes = `ip netns pids ${lab.host(1).namespace} | wc -l`;
      const count = () => Number(execFileSync("sh", ["-c", processes], { encoding: "utf8" }));
      await run(lab, "one", "-p", "18080:80");
      const before = count();
      assert.ok(before > 0, "weftd is counted");
      await run(lab, "thousand", "-p", "20000-20999:20000-20999", "-p", "20000-20999:20000-20999/udp");
      assert.ok(count() - before < 20, "processes");
      assert.equal((await ports(lab, "thousand")).length, 4000);
      await lab.ok(1, "exec", "-d", "thousand", "httpd", "-p", "20999", "-h", "/etc");
      await eventually(
        "the last port answers",
        async () => (await get(lab, "http://127.0.0.1:20999/hostname")) === "ok",
      );
      assert.equal(await get(lab, "http://[::1]:20999/hostname"), "ok");
      await lab.ok(1, "rm", "-f", "thousand", "one");
      await run(lab, "thousand", "-p", "20000-20999:20000-20999");
      await lab.ok(1, "rm", "-f", "thousand");
    });

    await t.test("weft firewall reports every published port, as text and as JSON", async () => {
      await run(lab, "told", "-p", "18080:80", "-p", "127.0.0.1:18081:80");
      const text = await weftOk(lab, "firewall");
      assert.match(text, /^0\.0\.0\.0:18080\/tcp -> told \(bridge\) 172\.17\.0\.\d+:80\n {2}other machines {2}yes/m);
      assert.match(
        text,
        /^\[::\]:18080\/tcp -> told \(bridge\) no IPv6 address\n {2}other machines {2}yes .*through weftd/m,
      );
      assert.match(text, /^127\.0\.0\.1:18081\/tcp .*\n {2}other machines {2}no /m);
      const report = JSON.parse(await weftOk(lab, "firewall", "--json"));
      assert.equal(report.ports.length, 3);
      const refused = await weftOn(lab, 1, "firewall", "--now");
      assert.match(refused.stderr, /unknown option "--now"/);
      await lab.ok(1, "rm", "-f", "told");
    });

    await t.test(
      "connections through published ports outlive a killed weftd, and the ports are held again",
      async () => {
        const echo = "nc -ll -p 90 -e cat & nc -ll -u -p 91 -e cat & sleep 1000";
        await lab.ok(1, "run", "-d", "--name", "echo", "-p", "18080:90", "toolbox", "sh", "-c", echo);
        await run(lab, "several", "-p", "18081:80", "-p", "80", "-p", "18081-18090:80");
        const several = await ports(lab, "several");
        assert.equal(several.length, 6, several.join());
        await eventually("it listens", async () => {
          return (await lab.docker(1, "exec", "echo", "netstat", "-ltn")).stdout.includes(":90 ");
        });
        const { address } = lab.host(1);
        const client = spawn("nsenter", [
          `--net=/run/netns/${lab.host(1).namespace}`,
          "busybox",
          "nc",
          address,
          "18080",
        ]);
        let heard = "";
        client.stdout.on("data", (chunk: Buffer) => (heard += String(chunk)));
        const says = async (word: string) => {
          client.stdin.write(`${word}\n`);
          await eventually(`${word} comes back`, async () => heard.includes(word));
        };
        try {
          await says("before");
          const pid = Number(await readFile(lab.host(1).pidFile, "utf8"));
          process.kill(pid, "SIGKILL");
          await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
          await says("while it is down");
          await startHost(lab.host(1), () => {});
          await says("after");
          assert.deepEqual(await ports(lab, "echo"), ["90/tcp -> 0.0.0.0:18080", "90/tcp -> [::]:18080"]);
          assert.deepEqual(await ports(lab, "several"), several);
          const taken = await lab.inHost(1, "busybox", "nc", "-l", "-p", "18080");
          assert.match(taken.output, /Address already in use/);
          await lab.ok(1, "rm", "-f", "echo", "several");
          await run(lab, "next", "-p", "18080:80");
          await eventually("the next one answers", async () => {
            return (await get(lab, "http://127.0.0.1:18080/hostname")) === "ok";
          });
        } finally {
          client.kill("SIGKILL");
        }
      },
    );
  });
});

function listen(lab: TestLab, port: number): ChildProcess {
  const words = [`--net=/run/netns/${lab.host(1).namespace}`, "busybox", "nc", "-ll", "-p", String(port)];
  return spawn("nsenter", words, { stdio: "ignore" });
}
