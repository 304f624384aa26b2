// An upgrade stops the old weftd by a signal, and a race there shows only in some of the tries. So the package's script
// stops the previous release many times: a drop-in makes the successor the old program again, until the last round.
// The cases of this search are those rounds. Older releases are stopped twice: with a client, and without. Those that no
// other file upgrades always are, and one more for every ten cases.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom, shuffled } from "../../src/lib/base/random.ts";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { BootedHosts, enginePackages } from "../support/booted-host.ts";
import {
  currentPackage,
  importToolbox,
  install,
  installWithDpkg,
  previousCommit,
  releasedPackage,
  releases,
} from "./weft-package.ts";

const docker = "docker --context weft";
const dropIn = "/etc/systemd/system/weftd.service.d/old.conf";
const containers = `${docker} inspect -f '{{.State.Pid}} {{.State.StartedAt}}' plain once; ${docker} exec once ls /data`;
const mainPid = "$(systemctl show -P MainPID weftd)";

const { seed, count } = searchOf({ sample: 6, round: 20 });
/** No other file upgrades the releases 0.3.0 to 0.6.0. */
const always = [previousCommit, ...releases.slice(2, 6)] as const;
const others = shuffled(releases, seededRandom(seed)).filter((release) => !always.includes(release));

for (const release of [...always, ...others.slice(0, Math.floor(count / 10))]) {
  const rounds = release === previousCommit ? Math.max(count, 2) : 2;

  test(`${rounds} upgrades from ${release} stop no container`, async () => {
    await using hosts = await BootedHosts.open(`upgrade-${release}`);
    const [released, current] = [await releasedPackage(release), await currentPackage()];
    const host = await hosts.boot("one", "trixie", enginePackages);
    await install(host, released, "--no-install-recommends");
    await importToolbox(host, docker);
    await host.ok(`${docker} run -d --name plain toolbox; ${docker} run -d --rm --name once -v /data toolbox
      ${docker} exec once touch /data/rows; cp -al /usr/lib/weft /opt/old`);
    const start = await host.ok("grep ^ExecStart= /usr/lib/systemd/system/weftd.service");
    host.write(dropIn, `[Service]\nExecStart=\n${start.replace("/usr/bin", "/opt/old/tools/package")}\n`);
    const before = await host.ok(containers);
    // This client connects again at once, which makes systemd start weftd before the script does.
    await host.ok(`systemd-run --unit client sh -c 'while :; do ${docker} events; done'`);

    for (let round = 1; round <= rounds; round++) {
      if (round === Math.floor(rounds / 2) + 1) await host.ok("systemctl stop client");
      if (round === rounds) await host.ok(`rm ${dropIn}`);
      const pid = await host.ok(`echo ${mainPid}`);
      const output = await (round === 1
        ? installWithDpkg(host, current)
        : host.ok("/var/lib/dpkg/info/weft.postinst configure 2>&1"));
      assert.match(output, /containers kept running/);
      assert.equal(await host.ok(containers), before, `round ${round}`);
      const program = await host.ok(`test ! -e /proc/${pid}; readlink /proc/${mainPid}/exe`);
      assert.ok(program.startsWith(round === rounds ? "/usr/lib/weft/" : "/opt/old/"), program);
    }
    assert.doesNotMatch(await host.ok("journalctl -u weftd"), /SIGTERM/);
    assert.equal(await host.ok("docker ps -q | wc -l; systemctl show -P KillSignal weftd"), "2\n15");
  });
}
