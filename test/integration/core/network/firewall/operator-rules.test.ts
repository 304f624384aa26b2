// An operator's iptables rules have the effect that they have with Docker, with either variant of iptables.
// With WEFT_ASK_DOCKERD=1, dockerd 28 gets the same steps and has to give the same results, except where a step says otherwise.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { toolboxArchive } from "../../../../../src/clients/lab/mod.ts";
import { getsThrough, pageOf } from "../../../../support/gets-through.ts";
import { eventually } from "../../../../support/lab.ts";
import { addClient, dockerTools, startDockerd, WholeHost } from "../../../../support/whole-host.ts";

const isDockerd = process.env["WEFT_ASK_DOCKERD"] === "1";
const startEngine = isDockerd ? startDockerd : "weft up && docker context use weft";
const restartEngine = isDockerd
  ? `pid=$(cat /run/docker.pid); kill $pid; while kill -0 $pid 2>/dev/null; do sleep 0.2; done; ${startDockerd}`
  : "weft restart";

const [hostAddress, clientAddress, secondAddress] = ["198.51.100.1", "198.51.100.2", "198.51.100.9"];
const [subnet, webAddress] = ["172.30.0.0/24", "172.30.0.10"];
const inClient = "nsenter --net=/run/netns/client";
const inWeb = "nsenter --net=$(docker inspect -f '{{.NetworkSettings.SandboxKey}}' web)";

/** Starts a server on port 90 that answers with its client's address. */
function startEcho(inside: string): string {
  const program = "http.createServer((request, response) => response.end(request.socket.remoteAddress))";
  return `setsid ${inside} ${process.execPath} -e '${program}.listen(90, "0.0.0.0")' >/dev/null 2>&1 </dev/null &`;
}

/** A second network behind the host, as a VPN gateway has one. */
const addLan = `ip netns add lan; ip link add lan type veth peer name eth0 netns lan
  ip address add 203.0.113.1/24 dev lan; ip link set lan up
  ip -n lan address add 203.0.113.2/24 dev eth0; ip -n lan link set eth0 up; ip -n lan route add default via 203.0.113.1
  ip -n client route add default via ${hostAddress}`;

for (const variant of ["nft", "legacy"]) {
  describe(`with iptables-${variant}`, () => {
    let host: WholeHost;

    const fetch = (inside: string, url: string, seconds: number) =>
      pageOf(host.run(`${inside} curl -s -m ${seconds} ${url}`));
    const opens = (url: string) =>
      eventually(`${url} answers`, async () => (await fetch(inClient, url, 2)) !== undefined);
    const isClosed = async (url: string) => assert.equal(await fetch(inClient, url, 1), undefined, `${url} is closed`);
    const answers = (inside: string, url: string, expected: string) =>
      eventually(`${url} answers ${expected}`, async () => {
        // The container may not run yet after a restart.
        return (await host.run(`${inside} curl -s -m 2 ${url}`)).stdout === expected;
      });
    const hasDropRule = async () => /weft -j DROP/.test(await host.ok("iptables -S FORWARD"));
    const restart = async () => {
      await host.ok(restartEngine);
      await eventually("the container is back", async () => (await fetch("", "127.0.0.1:8080", 2)) !== undefined);
    };
    /** Adds a rule for the rest of a test. */
    const withRule = async (rule: string) => {
      await host.ok(`iptables ${rule}`);
      return { [Symbol.asyncDispose]: async () => void (await host.ok(`iptables ${rule.replace(/-[IA] /, "-D ")}`)) };
    };

    before(async () => {
      host = await WholeHost.open(["/run/programs", ...dockerTools]);
      await host.ok(`mkdir /run/programs
        for name in iptables iptables-save iptables-restore ip6tables; do
          ln -s $(command -v xtables-${variant}-multi) /run/programs/$name
        done
        sysctl -qw net.ipv4.ip_forward=0
        ${addClient}
        ${addLan}
        ip address add ${secondAddress}/24 dev outside
        ${startEcho(inClient)}
        ${startEcho("")}`);
      await host.ok(startEngine);
      await host.ok(`docker import ${await toolboxArchive()} toolbox
        docker network create --subnet ${subnet} site
        docker run -d --name web --restart always --stop-signal KILL --network site --ip ${webAddress} -p 8080:80 \\
          toolbox sh -c 'httpd -p 81; httpd -f'`);
      await opens(`${hostAddress}:8080`);
    });
    after(() => host[Symbol.asyncDispose]());

    test("a ban at the top of FORWARD holds, and outlasts a restart", async () => {
      await using _ban = await withRule(`-I FORWARD -s ${clientAddress} -j DROP`);
      if (!isDockerd) await eventually("weftd has seen the rule", hasDropRule);
      await isClosed(`${hostAddress}:8080`);

      // dockerd puts its rules at the top again.
      await restart();
      if (isDockerd) await opens(`${hostAddress}:8080`);
      else await isClosed(`${hostAddress}:8080`);
    });

    test("a ban in DOCKER-USER holds, also for one published port, and outlasts a restart", async () => {
      await host.ok("ip6tables -C FORWARD -j DOCKER-USER");
      await opens(`${hostAddress}:8080`);
      {
        await using _ban = await withRule("-I DOCKER-USER -p tcp -m conntrack --ctorigdstport 8080 -j DROP");
        await isClosed(`${hostAddress}:8080`);
        await answers(inWeb, `${clientAddress}:90`, hostAddress);
        await host.ok(restartEngine);
        await answers(inWeb, `${clientAddress}:90`, hostAddress);
        await isClosed(`${hostAddress}:8080`);
      }
      await opens(`${hostAddress}:8080`);
    });

    test("the operator's NAT comes before the engine's, also after a restart", async () => {
      await using _source = await withRule(`-t nat -I POSTROUTING -s ${subnet} -j SNAT --to-source ${secondAddress}`);
      const redirect = `-d ${secondAddress} -p tcp --dport 8080 -j DNAT --to-destination :90`;
      await using _incoming = await withRule(`-t nat -I PREROUTING ${redirect}`);
      await using _local = await withRule(`-t nat -I OUTPUT ${redirect}`);
      await answers(inWeb, `${clientAddress}:90`, secondAddress);

      await restart();
      await answers(inWeb, `${clientAddress}:90`, secondAddress);
      await answers(inClient, `${secondAddress}:8080`, clientAddress);
      await answers("", `${secondAddress}:8080`, hostAddress);
    });

    test("an ACCEPT in DOCKER-USER opens a port that the operator translates, but allows no direct routing", async () => {
      await using _port = await withRule(`-t nat -A PREROUTING -p tcp --dport 8081 -j DNAT --to ${webAddress}:81`);
      await isClosed(`${hostAddress}:8081`);

      await using _accept = await withRule(`-I DOCKER-USER -d ${webAddress} -j ACCEPT`);
      await opens(`${hostAddress}:8081`);
      await isClosed(`${webAddress}:81`);
    });

    test("the host forwards between other interfaces what the operator's rules accept, and nothing else", async () => {
      const ping = (from: string, to: string) =>
        getsThrough("ping", host.run(`ip netns exec ${from} ping -c1 -W1 ${to}`));
      assert.equal(await ping("client", "203.0.113.2"), false);

      await using _out = await withRule("-A FORWARD -i outside -o lan -j ACCEPT");
      await using _back = await withRule("-A FORWARD -i lan -m conntrack --ctstate ESTABLISHED -j ACCEPT");
      await eventually("the host forwards", () => ping("client", "203.0.113.2"));
      assert.equal(await ping("lan", clientAddress), false);

      await using _mark = await withRule("-t mangle -A PREROUTING -i lan -j MARK --set-mark 2");
      assert.equal(await ping("lan", clientAddress), false, "a mark opens nothing");
    });

    test("rules in POSTROUTING see the operator's mark as it was set", async () => {
      await using _mark = await withRule(`-t mangle -A PREROUTING -s ${subnet} -j MARK --set-mark 1`);
      await using _source = await withRule(`-t nat -I POSTROUTING -m mark --mark 1 -j SNAT --to ${secondAddress}`);
      await answers(inWeb, `${clientAddress}:90`, secondAddress);
    });

    test("a late packet does not leave with the container's address", async () => {
      const closeAfterFlush = `const socket = net.connect(90, "${clientAddress}", () => {
        child_process.execSync("nsenter --target 1 --net conntrack -F");
        socket.end(() => process.exit());
      })`;
      const counted = await host.ok(`${inClient} iptables -A INPUT -s ${subnet}
        ${inWeb} ${process.execPath} -e '${closeAfterFlush}'
        ${inClient} iptables -v -S INPUT`);
      // With dockerd it does.
      assert.equal(/^-A .* -c 0 0/m.test(counted), !isDockerd, counted);
    });

    test("saved rules come back once, and the ports that Docker had published then lead nowhere else", async () => {
      const forward = await host.ok("iptables -S FORWARD");
      await host.ok(`iptables -t nat -N DOCKER 2>/dev/null && iptables -t nat -A PREROUTING -j DOCKER
        iptables -t nat -I DOCKER -p tcp --dport 8080 -j DNAT --to-destination 172.30.0.99:80
        iptables-save >/run/saved.rules; iptables-restore </run/saved.rules`);
      await restart();
      await opens(`${hostAddress}:8080`);
      assert.equal(await host.ok("iptables -S FORWARD"), forward);
    });

    if (isDockerd) return;

    test("a host with Shorewall gets the chains by which that program recognises Docker", async () => {
      await host.ok("ln -s /bin/true /run/programs/shorewall");
      await using _change = await withRule("-I DOCKER-USER -j RETURN");
      await eventually(
        "they exist",
        async () => (await host.run("iptables -S DOCKER && iptables -t nat -S DOCKER")).code === 0,
      );
    });

    test("the doctor names a rule that compares a whole mark, and its advice makes the rule work", async () => {
      await using _mark = await withRule("-t mangle -A PREROUTING -p tcp --dport 8080 -j MARK --set-mark 1");
      {
        await using _whole = await withRule("-I DOCKER-USER -m mark --mark 1 -j DROP");
        assert.match((await host.run("weft doctor")).stdout, /WEFT337.*--mark 0x1\/0x7f/s);
      }
      await using _masked = await withRule("-I DOCKER-USER -m mark --mark 0x1/0x7f -j DROP");
      await isClosed(`${hostAddress}:8080`);
    });

    test("DOCKER-USER also sees the clients of the mesh and of host-mode ports", async () => {
      await host.ok(`docker swarm init --advertise-addr ${hostAddress}
        docker service create -d --no-resolve-image --stop-signal KILL --name page \\
          -p 8090:80 -p mode=host,published=8091,target=80 toolbox httpd -f`);
      const urls = [`${hostAddress}:8090`, `${hostAddress}:8091`];
      for (const url of urls) await opens(url);

      await using _ban = await withRule(`-I DOCKER-USER -s ${clientAddress} -j DROP`);
      for (const url of urls) await isClosed(url);
      assert.match(await host.ok("weft firewall"), /other machines +rules .*your rules in .* DOCKER-USER/);
    });

    test("the doctor names a rule above ours that drops everything", async () => {
      {
        await using _all = await withRule("-I FORWARD -j DROP");
        assert.match((await host.run("weft doctor")).stdout, /its rule "(drop|-j DROP)" matches every packet/);
      }
      await opens(`${hostAddress}:8080`);
    });

    test("a rule for an interface closes a port, also below one that accepts known connections", async () => {
      await using _known = await withRule("-I DOCKER-USER -m conntrack --ctstate ESTABLISHED -j ACCEPT");
      await opens(`${hostAddress}:8080`);
      await using _ban = await withRule(`-A DOCKER-USER -i outside -s ${clientAddress} -j DROP`);
      await isClosed(`${hostAddress}:8080`);
    });

    test("weft down --all leaves a DOCKER-USER that has rules, and nothing else of ours in FORWARD", async () => {
      await host.ok(`iptables -I DOCKER-USER -s ${clientAddress} -j DROP; weft down --all`);
      assert.equal(await host.ok("iptables -S FORWARD"), "-P FORWARD ACCEPT\n-A FORWARD -j DOCKER-USER");
      assert.doesNotMatch(await host.ok("ip6tables -S; nft list tables"), /DOCKER-USER|weft/);
    });

    test("once DOCKER-USER is empty, weft down --all removes the chain that weftd made for Shorewall", async () => {
      await host.ok("iptables -S DOCKER && iptables -F DOCKER-USER && weft down --all");
      assert.doesNotMatch(await host.ok("iptables -S"), /DOCKER/);
      assert.match(await host.ok("iptables -t nat -S"), /^-N DOCKER$/m);
    });
  });
}
