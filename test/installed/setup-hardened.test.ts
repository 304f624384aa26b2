// Follows the README from set-up to HTTPS, on servers that are hardened by several guides at once (hardening.ts).
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolboxArchive } from "../../src/clients/lab/mod.ts";
import { quoteForShell } from "../../src/lib/base/ssh.ts";
import type { DoctorReport } from "../../src/server/api/mod.ts";
import { type BootedHost, BootedHosts } from "../support/booted-host.ts";
import type { Result } from "../support/lab.ts";
import { bootForHardening, guides, harden, password, user } from "./hardening.ts";
import { bootLaptop, installClient, listNodes, prefetchDependencies, startAuthority } from "./ssh-hosts.ts";

/** Each of these alone keeps a plain `apt-get install` from installing a package as the user's choice. */
const aptModes = ["Assume-No", "Trivial-Only", "Simulate", "Download-Only", "Print-URIs", "Only-Upgrade", "Mark-Auto"];

/** Runs a command at a terminal, and types each answer when its question has appeared. */
function atTerminal(command: string, answers: readonly (readonly [question: string, answer: string])[]): string {
  const waitFor = (text: string) => `until grep -qs -e ${quoteForShell(text)} -e ^ended typescript; do sleep 0.2; done`;
  const steps = answers.map(([question, answer]) => `${waitFor(question)}; echo ${quoteForShell(answer)}`);
  const typing = [...steps, waitFor("^ended")];
  const marked = quoteForShell(`${command}; code=$?; echo ended; exit $code`);
  // With a process substitution, script would have a second child, and would hang when one of the two has ended.
  return `rm -f typescript; { ${typing.join("\n")}; } | script -qfec ${marked}`;
}

const curl = "curl -sfm 10 --cacert root.pem https://shop.example.com/ --resolve shop.example.com:443:";

async function prepareShop(laptop: BootedHost): Promise<void> {
  const rootfs = laptop.copyIn(await toolboxArchive(), "/root/shop").replace("/root/shop/", "");
  const serve = '["sh", "-c", "cat /etc/resolv.conf && exec httpd -f -p 8080 -h /www"]';
  const lines = [
    "FROM scratch",
    `ADD ${rootfs} /`,
    "COPY index.html /www/",
    "USER 1000",
    "EXPOSE 8080",
    "STOPSIGNAL SIGKILL",
    `CMD ${serve}`,
  ];
  laptop.write("/root/shop/Dockerfile", lines.join("\n"));
  laptop.write("/root/shop/index.html", "<h1>The shop</h1>");
  const others = [1, 2, 3].map((number) => {
    laptop.write(`/root/shop/${number}/Dockerfile`, `FROM scratch\nCOPY Dockerfile /${number}\nCMD ["none"]`);
    return `  s${number}: { build: ./${number}, deploy: { replicas: 0 } }\n`;
  });
  laptop.write(
    "/root/shop/compose.yaml",
    `services:\n  web:\n    build: .\n    deploy: { replicas: 2 }\n${others.join("")}`,
  );

  await laptop.ok("cd shop; weft init --host shop.example.com --service web --port 8080 --yes");
}

test("a new user follows the README on hardened servers", async (t) => {
  await using group = await BootedHosts.open("hardened");
  const [a, b] = [await bootForHardening(group, "a"), await bootForHardening(group, "b")];
  const laptop = await bootLaptop(group, [a, b]);
  await installClient(laptop);
  await using stack = new AsyncDisposableStack();
  const { options } = await startAuthority({ laptop, named: a }, stack);
  await Promise.all([a, b].map((host) => harden(host, guides.withUfw)));
  b.write("/etc/apt/apt.conf.d/99-modes", aptModes.map((mode) => `APT::Get::${mode} "true";\n`).join(""));

  const setup = `weft setup ${user}@a ${user}@b --email me@example.com ${options}`;
  const countLogins = () =>
    Promise.all(
      [a, b].map(async (host) =>
        Number(await host.ok("journalctl --sync; journalctl | sed -n '/Accepted publickey/p' | wc -l")),
      ),
    );
  const runCounting = async (script: string, logins: readonly number[]): Promise<Result> => {
    const before = await countLogins();
    const result = await laptop.run(script);
    const after = await countLogins();
    assert.deepEqual(
      after.map((count, index) => count - (before[index] ?? 0)),
      logins,
      result.output,
    );
    return result;
  };

  await t.test("without a terminal, it says why it needs root, and changes nothing", async () => {
    const { code, output } = await runCounting(`setsid -w ${setup} --yes`, [1, 1]);
    assert.match(output, /a: sudo: a password is required; setup needs root to .*: run it at a terminal/);
    assert.equal(code, 1);
  });

  await t.test("it asks for the password, installs, and names the rules for both directions", async () => {
    const answers = [
      ["Continue", "y"],
      ["sudo on a", "wrong"],
      ["rejected", password],
      ["Enter for the same", ""],
    ] as const;
    const output = (await runCounting(atTerminal(setup, answers), [1, 1])).output.replaceAll("\r", "");
    assert.ok(!output.includes(password));
    assert.match(output, /a denies outgoing traffic, which closes published ports.*ufw allow out on weft-in0/);
    assert.match(output, new RegExp(`^    ufw allow out to ${a.address} port 2377 proto tcp$`, "m"));

    for (const [name, host] of Object.entries({ a, b })) {
      const blocks = output.matchAll(new RegExp(`^  ${name} .* Run there:\n((?:    .*\n)+)`, "gm"));
      await host.ok(Array.from(blocks, ([, commands]) => commands).join(""));
      assert.equal(await host.ok("apt-mark showmanual weft; systemctl is-active fail2ban"), "weft\nactive");
      assert.match(await host.ok("cat /etc/docker/daemon.json"), /"icc":false/);
    }
  });

  await t.test("after these rules the swarm forms, and the doctor names the last one", async () => {
    const answers = [
      ["sudo on b", password],
      ["Enter for the same", ""],
    ] as const;
    const { code, output } = await runCounting(atTerminal(`${setup} --yes`, answers), [1, 1]);
    assert.equal(code, 0, output);
    assert.match(output, /WEFT345.*ufw allow out on weft-in0/s);
    for (const host of [a, b]) {
      await host.ok("ufw allow out on weft-in0");
      assert.doesNotMatch((await host.run("weft doctor --local")).output, /WEFT345/);
    }
    assert.equal(await laptop.ok(listNodes), "a Ready Reachable\nb Ready");
  });

  await t.test("a project with several images is built and deployed with one login, and serves HTTPS", async () => {
    await prepareShop(laptop);
    const { code, output } = await runCounting("cd shop; weft deploy", [1, 0]);
    assert.equal(code, 0, output);
    for (const { address } of [a, b]) await laptop.until(`${curl}${address}`, /The shop/);
  });

  await t.test("on hosts that are ready, the group docker is enough", async () => {
    await b.ok(`usermod -aG docker ${user}`);
    const readSudoLogs = () => Promise.all([a, b].map((host) => host.ok("cat /var/log/sudo.log")));
    const before = await readSudoLogs();
    const { code, output } = await runCounting(`setsid -w ${setup}`, [1, 1]);
    assert.match(output, /^Nothing changes\.$/m);
    assert.equal(code, 0, output);
    assert.deepEqual(await readSudoLogs(), before);
    assert.match(await laptop.ok(`ssh ${user}@b weft status`), /^weftd runs as process/);
  });

  await t.test("it gives the reason why weftd cannot start", async () => {
    await b.ok(
      `echo '{"mtu": "large"}' >/etc/docker/daemon.json; systemctl stop weftd; systemctl start --no-block weftd`,
    );
    await b.until("journalctl -u weftd -o cat", /mtu/);
    const { output } = await laptop.run(atTerminal(`${setup} --yes`, [["sudo on b", password]]));
    assert.match(output, /b has Weft, but weftd does not run: .*mtu/);
  });

  await t.test("no file and no journal has the password, and fail2ban has banned nobody", async () => {
    const search = `{ journalctl --all -o cat; find /root /home /tmp /var/tmp /var/log -type f -size -1000k -exec cat {} +; } | sed -n '/$ecret/p'`;
    for (const host of [laptop, a, b]) assert.equal(await host.ok(search), "");
    for (const host of [a, b]) assert.match(await host.ok("fail2ban-client status sshd"), /Total banned:\s+0/);
  });
});

test("a new user follows the README on servers with plain iptables that answer no ping", async () => {
  await using group = await BootedHosts.open("hardened-iptables");
  const [a, b] = [await bootForHardening(group, "a"), await bootForHardening(group, "b")];
  const laptop = await bootLaptop(group, [a, b]);
  await installClient(laptop);
  await using stack = new AsyncDisposableStack();
  const { options } = await startAuthority({ laptop, named: a }, stack);
  // With these guides, apt still installs the recommended packages.
  for (const host of [a, b]) await prefetchDependencies(host);
  await Promise.all([a, b].map((host) => harden(host, guides.withIptables)));

  const setup = `weft setup ${user}@a ${user}@b --email me@example.com ${options} --yes`;
  const passwordOn = (name: string) =>
    [
      [`sudo on ${name}`, password],
      ["Enter for the same", ""],
    ] as const;
  const refused = (await laptop.run(atTerminal(setup, passwordOn("a")))).output;
  for (const host of [a, b]) {
    const advice = new RegExp(`\\(${host.address}\\) is not reachable .* allow (.*) from ([\\d.]+\\d)`);
    const [, ports = "", source] = advice.exec(refused) ?? assert.fail(refused);
    for (const [port, protocol] of ports.split(", ").map((text) => text.split("/")))
      await host.ok(`iptables -I INPUT -s ${source} -p ${protocol} --dport ${port} -j ACCEPT`);
  }

  const formed = await laptop.run(atTerminal(setup, passwordOn("b")));
  assert.equal(formed.code, 0, formed.output);
  await prepareShop(laptop);
  await laptop.ok("cd shop; weft deploy");
  for (const { address } of [a, b]) await laptop.until(`${curl}${address}`, /The shop/);

  const { findings } = JSON.parse((await laptop.run("weft doctor --json")).stdout) as DoctorReport;
  const oldRunc = "WEFT315";
  assert.deepEqual(
    findings.filter(({ code }) => code !== oldRunc),
    [],
  );
});
