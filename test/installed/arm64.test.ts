// An emulated arm64 server with Debian 13's kernel and AppArmor is a manager beside two x86 hosts. The registry is on
// the laptop, and the ACME server and the storage of backups are at the hosts' gateway.
import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { test } from "node:test";
import { namespacePath } from "../../src/clients/lab/model.ts";
import { home } from "../../src/lib/base/installation.ts";
import { bootArm64Host } from "../support/arm64-host.ts";
import { openStorage } from "../support/backup-storage.ts";
import { BootedHosts } from "../support/booted-host.ts";
import { codeBlockWith, mirrorOn, startMirror } from "./manual.ts";
import {
  bootLaptop,
  bootServerWithEngine,
  gatewayAddress,
  installClient,
  listNodes,
  startAuthority,
} from "./ssh-hosts.ts";
import { copyPackages, currentFolder } from "./weft-package.ts";

/** The image answers each request with the name of its processor. */
const dockerfile = `FROM scratch
ARG TARGETARCH
COPY busybox-$TARGETARCH /bin/sh
STOPSIGNAL SIGKILL
CMD ["sh", "-c", "mkdir -p /www; uname -m >/www/index.html; httpd -f -h /www"]`;

/** `source` is the key `build` or `image`, with its value. */
const composeFile = (source: string) => `
services:
  site:
    ${source}
    ports: ["8080:80"]
    labels: { com.docker.lb.hosts: shop.example.com, com.docker.lb.port: "80", weft.http.sticky: "false" }
    depends_on: { migrate: { condition: service_completed_successfully } }
    deploy: { replicas: 3 }
  web:
    ${source}
    volumes: ["./files:/files:ro"]
    deploy: { mode: global }
  worker:
    ${source}
    deploy: { mode: global }
  migrate:
    ${source}
    command: [sh, -c, "true"]
  db:
    ${source}
    volumes: [data:/data]
    # The emulator can need over ten seconds for the programs that run during a backup's pause.
    deploy: { labels: { weft.backup.max-pause: 2m } }
volumes:
  data:
`;

const threeManagers = "a Ready Reachable\narm Ready Reachable\nb Ready Reachable";
const nodesOf = (service: string) =>
  `docker service ps ${service} --format '{{.Node}} {{.CurrentState}}' | awk '$2 == "Running" { print $1 }' | sort -u | xargs`;
const inTask = (service: string, script: string) =>
  `docker exec $(docker ps -qf name=${service} | head -n 1) sh -c '${script}'`;
/** Prints the processors that answer twelve requests. */
const repeat = (request: string) => `for n in $(seq 12); do ${request}; done | sort -u | xargs`;
const both = "aarch64 x86_64";

test("an arm64 server in a swarm of x86 hosts", async (t) => {
  await using group = await BootedHosts.open("arm64");
  const a = await bootServerWithEngine(group, { name: "a", suite: "trixie" });
  const b = await bootServerWithEngine(group, { name: "b", suite: "bookworm" });
  const laptop = await bootLaptop(group, [a, b]);
  copyPackages(laptop, await currentFolder("both-debs"));
  await installClient(laptop);
  await using arm = await bootArm64Host(laptop);
  const servers = [a, b, arm];

  await using stack = new AsyncDisposableStack();
  const authority = await startAuthority({ laptop, named: arm }, stack);
  const gateway = { namespace: namespacePath(await laptop.router()), address: gatewayAddress };
  await using storage = await openStorage("rest", gateway);
  await startMirror(laptop);
  const registry = mirrorOn(laptop);
  for (const server of servers) {
    await server.ok(`mkdir -p /etc/docker; echo '{"insecure-registries": ["${registry}"]}' >/etc/docker/daemon.json`);
  }

  laptop.write("/root/shop/Dockerfile", dockerfile);
  laptop.write("/root/shop/files/greeting", "welcome");
  copyFileSync("/bin/busybox", laptop.path("/root/shop/busybox-amd64"));
  copyFileSync(`${home}/.weft/tools/arm64-host/busybox`, laptop.path("/root/shop/busybox-arm64"));
  const deploy = (source: string) => {
    laptop.write("/root/shop/compose.yaml", composeFile(source));
    return `cd shop; weft deploy 2>&1`;
  };
  const throughMesh = ({ address }: { readonly address: string }) => `curl -sSf -m 30 http://${address}:8080/`;
  const throughRoute = ({ address }: { readonly address: string }) =>
    `curl -sSf -m 30 --cacert root.pem --resolve shop.example.com:443:${address} https://shop.example.com/`;
  /** Prints the errors of all tasks that the project has had. */
  const taskErrors = "docker stack ps shop --no-trunc --format '{{.Error}}' | sed /^$/d";

  await t.test("weft setup installs each processor's deb, and makes three managers", async () => {
    const output = await laptop.ok(`weft setup root@a root@b root@arm --email me@shop.test --yes ${authority.options}`);
    assert.match(output, /^a +install weft_\S+_amd64\.deb$/m);
    assert.match(output, /^arm +install weft_\S+_arm64\.deb$/m);
    assert.equal(await laptop.ok(listNodes), threeManagers);
    const facts = "{{.Architecture}} {{.CgroupVersion}} {{.KernelVersion}} {{.SecurityOptions}}";
    assert.match(await arm.ok(`docker info -f '${facts}'`), /^aarch64 2 \S+deb13-cloud-arm64 .*name=apparmor/);
  });

  await t.test("a project that an x86 manager has built stays on x86, and the plan says so", async () => {
    assert.match(await laptop.ok(deploy("build: .")), /service web.*linux\/amd64.*does not run on arm\..*buildx/);
    for (const service of ["shop_site", "shop_web"]) assert.equal(await laptop.ok(nodesOf(service)), "a b");
    assert.equal(await laptop.ok(taskErrors), "");
    for (const request of [throughMesh, throughRoute]) await laptop.until(request(arm), "x86_64");
  });

  await t.test("a build on the arm64 manager is refused, because the database's volume is on x86", async () => {
    const tasks = "docker stack ps -q shop | sort";
    const before = await laptop.ok(tasks);
    const { code, output } = await laptop.run(`export DOCKER_HOST=ssh://root@arm; ${deploy("build: .")}`);
    assert.equal(code, 1, output);
    assert.match(output, /now for linux\/arm64, and cannot run on node [ab], which has its volume "shop_data"/);
    assert.equal(await laptop.ok(tasks), before);
  });

  await t.test("an image from a registry that exists only for x86 stays there too", async () => {
    await laptop.ok(`cd shop; docker buildx build --tag ${registry}/shop:1 --push .`);
    assert.match(await laptop.ok(deploy(`image: ${registry}/shop:1`)), /service web.*does not run on arm\./);
    await laptop.until(nodesOf("shop_web"), "a b");
    assert.equal(await laptop.ok(taskErrors), "");
  });

  await t.test("the manual's command gets it onto both", async () => {
    const build = codeBlockWith("docs/deploy.md", "--platform").replace("registry.example.com", registry);
    await laptop.ok(`cd shop; ${build}`);
    assert.doesNotMatch(await laptop.ok(deploy(`image: ${registry}/shop:2`)), /does not run on/);
    await laptop.until(nodesOf("shop_web"), "a arm b");
    await laptop.until(nodesOf("shop_site"), /\barm\b/);
    assert.equal(await laptop.ok(taskErrors), "");
    assert.equal(await arm.ok(inTask("shop_web", "cat /files/greeting")), "welcome");
  });

  await t.test("AppArmor confines containers there, and cgroups limit them", async () => {
    assert.equal(await arm.ok(inTask("shop_web", "cat /proc/1/attr/current")), "docker-default (enforce)");
    const run = (options: string, script: string) => `docker run --rm ${options} ${registry}/shop:2 sh -c '${script}'`;
    const mount = "mkdir /new; mount -t tmpfs tmpfs /new";
    assert.match((await arm.run(run("--cap-add SYS_ADMIN", mount))).output, /Permission denied/);
    await arm.ok(run("--cap-add SYS_ADMIN --security-opt apparmor=unconfined", mount));
    assert.equal(await arm.ok(run("--memory 64m", "cat /sys/fs/cgroup/memory.max")), String(64 * 1024 * 1024));
  });

  const checkNetwork = async () => {
    for (const server of [a, arm]) {
      const eachTask =
        'for address in $(nslookup -type=a tasks.web | sed -n "s/^Address: //p"); do wget -qO- $address; done';
      await server.until(inTask("shop_worker", `${eachTask} | sort | xargs`), "aarch64 x86_64 x86_64");
      await server.until(inTask("shop_worker", repeat("wget -qO- web")), both);
      for (const request of [throughMesh, throughRoute]) await laptop.until(repeat(request(server)), both);
    }
  };
  await t.test("the overlay, a virtual IP, the mesh and the route lead from each processor to both", checkNetwork);

  const checkPolicy = async () => {
    for (const server of [a, arm]) {
      await server.until(inTask("shop_worker", "timeout 10 wget -qO- db || echo denied"), "denied");
      await server.until(inTask("shop_web", "wget -qO- db"), "aarch64");
    }
  };

  await t.test("a volume moves to arm64, is saved there, and is restored", async () => {
    const onDatabase = (script: string) => `weft exec -T shop_db sh -c '${script}'`;
    await laptop.ok(onDatabase("echo x86 >/data/orders"));
    await laptop.ok("weft volume move shop_data arm");
    await laptop.until(nodesOf("shop_db"), "arm");
    await arm.ok(inTask("shop_db", "echo arm >>/data/orders"));
    await laptop.ok(`${storage.variables.join(" ")} weft backups enable ${storage.location}; weft backups run`);
    await arm.ok(inTask("shop_db", "echo damage >/data/orders"));
    await laptop.ok("weft volume restore shop_data");
    await arm.until(inTask("shop_db", "cat /data/orders"), "x86\narm");
  });

  await t.test("a policy on arm64 tells the callers of both processors apart", async () => {
    for (const server of [a, arm]) await server.until(inTask("shop_worker", "wget -qO- db"), "aarch64");
    await laptop.ok("docker service update -d --label-add weft.allow.from=web:80 shop_db");
    await checkPolicy();
  });

  await t.test("everything is back after its reboot", async () => {
    await arm.reboot();
    await arm.until(listNodes, threeManagers);
    await arm.until(inTask("shop_db", "cat /data/orders"), "x86\narm");
    assert.equal(await arm.ok(inTask("shop_db", "cat /proc/1/attr/current")), "docker-default (enforce)");
    // Its replica has moved to x86 before the shutdown.
    await laptop.ok("docker service scale -d shop_site=4");
    await checkNetwork();
    await checkPolicy();
  });
});
