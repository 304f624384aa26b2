// Large bodies through a route with sign-in, on a Debian 12 without the package haproxy. That package stalls on some.
// The cases of this search are pushes and uploads.
import assert from "node:assert/strict";
import { test } from "node:test";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { BootedHosts, enginePackages } from "../support/booted-host.ts";
import { currentPackage, install, installWithDpkg } from "./weft-package.ts";

const count = searchOf({ sample: 10, round: 100 }).count;
const origin = "https://git.example";

test("the packages' HAProxy passes pushes and uploads", async (t) => {
  await using hosts = await BootedHosts.open("haproxy");
  const current = await currentPackage();
  const host = await hosts.boot("one", "bookworm", enginePackages);
  await install(host, current, "--no-install-recommends git curl");
  await host.ok("test ! -e /usr/sbin/haproxy");
  await host.ok(`docker swarm init --advertise-addr ${host.address}; echo ${host.address} git.example >>/etc/hosts`);
  assert.match(await host.ok("weft http enable --default-certificate self-signed"), /of every node serves/);
  const server = host.copyIn(`${import.meta.dirname}/git-server.ts`, "/srv");
  const labels = [
    "com.docker.lb.hosts=git.example",
    "com.docker.lb.port=80",
    "weft.http.auth=http://git/check",
    "weft.http.auth.headers=X-Token",
  ];
  // The proxies' image is an empty root for the host's /usr.
  await host.ok(`docker network create -d overlay web
    docker service create -q --no-resolve-image --name git --network web ${labels.map((one) => `-l ${one}`).join(" ")} \\
      --mount type=bind,src=/usr,dst=/usr,ro --mount type=bind,src=/srv,dst=/srv --stop-signal KILL \\
      weft-http:1 /usr/lib/weft/node_modules/node-linux-${process.arch}/bin/node ${server}
    git init -q -b main; head -c 12000000 /dev/urandom >large; git config core.compression 0
    git config http.sslVerify false; git config http.version HTTP/2; git config http.extraHeader 'Cookie: session=ann'
    git add large; git -c user.name=ann -c user.email=ann@git.example commit -qm large`);
  // Over HTTP/2, Debian 12's git sends a block twice if its socket is full, also to servers without a proxy.
  await host.ok("echo 4096 16777216 16777216 >/proc/sys/net/ipv4/tcp_wmem");
  await host.until(`curl -sk -m 5 -o /dev/null -w '%{http_code}' ${origin}/upload`, "401");
  const [commit, hash] = [await host.ok("git rev-parse main"), await host.ok("sha256sum <large | cut -d' ' -f1")];
  const push = `rm -rf /srv/repository; git init -q --bare /srv/repository
    GIT_TRACE_CURL=1 GIT_TRACE_CURL_NO_DATA=1 timeout 60 git push -q ${origin}/repository main 2>trace ||
      { grep -v 'http\\.c:' trace; docker service logs git 2>&1; docker service logs weft-http 2>&1; docker service ps git; }
    echo $(grep -o 'Recv header: HTTP/[0-9.]*' trace | sort -u) $(git -C /srv/repository rev-parse main)`;
  const pushed = `Recv header: HTTP/2 ${commit}`;
  // From a pipe, curl sends no length.
  const upload = (version: string) =>
    `cat large | curl -sSk -m 60 --http${version} -b session=ann -T - -w ' %{http_version}' ${origin}/upload`;

  await t.test(`${count} pushes of 12 MB over HTTP/2`, async () => {
    for (let done = 0; done < count; done++) assert.equal(await host.ok(push), pushed, `after ${done}`);
  });

  await t.test(`${count} uploads of 12 MB, over HTTP/2 and chunked`, async () => {
    for (let done = 0; done < count; done++) {
      const version = done % 2 === 0 ? "2" : "1.1";
      assert.equal(await host.ok(upload(version)), `${hash} ${version}`, `after ${done}`);
    }
  });

  await t.test("an upgrade starts its HAProxy in the running proxy", async () => {
    const proxy = () => host.ok("docker ps -q --filter name=weft-http");
    const before = await proxy();
    await installWithDpkg(host, current);
    await host.until(
      "for pid in $(pgrep -x haproxy); do [ /proc/$pid/exe -ef /usr/lib/weft/haproxy/lib/haproxy ] && echo new || echo old; done",
      "new",
    );
    assert.equal(await host.ok(push), pushed);
    assert.equal(await proxy(), before);
  });
});
