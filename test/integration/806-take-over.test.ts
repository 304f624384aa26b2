// Takes a host over from a real dockerd 28 with containers of many kinds, and goes back.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { toolboxArchive } from "../../src/lab/mod.ts";
import { eventually, patience } from "../support/lab.ts";
import { dockerTools, startDockerd, WholeHost, waits } from "../support/whole-host.ts";

const containers = `set -e
  docker import --change 'CMD ["sh", "-c", "${waits}"]' "$1" toolbox:latest
  printf 'FROM toolbox\\nRUN echo built > /built && ln -s /etc /link\\nENV A=b\\nVOLUME /keep\\n' |
    DOCKER_BUILDKIT=0 docker build -q -t app:1 -
  docker tag app:1 registry.example/app:2
  docker network create --subnet 172.30.0.0/24 --gateway 172.30.0.1 --label a=b one
  docker network create two
  docker volume create --label x=y named
  docker run -d --name web --restart unless-stopped --network one --ip 172.30.0.9 -p 8080:80 -v named:/data toolbox \\
    sh -c 'trap exit TERM; mkdir -p /www; echo hello | tee /www/index.html; httpd -f -p 80 -h /www & wait'
  docker network connect --alias second two web
  docker run -d --name anonymous -v /files toolbox sh -c 'echo here > /files/one; ${waits}'
  docker run -d --name linked --link anonymous:db toolbox
  docker run -d --name joined --network container:web app:1
  docker run -d --name on-host --network host --pid host --log-driver gelf --log-opt gelf-address=udp://127.0.0.1:12201 app:1
  docker run -d --name client --restart always -v /var/run/docker.sock:/var/run/docker.sock app:1
  docker run -d --name limited --network two -p 9000-9001:9000-9001 -p 127.0.0.1:53:53/udp --memory 64m --cap-add NET_ADMIN \\
    --tmpfs /scratch --log-opt max-size=1m --health-cmd true --user 1000 --hostname other --stop-signal INT \\
    -e SOME=thing -w /tmp --label l=m --dns 192.0.2.53 --add-host far:192.0.2.9 app:1 sh -c 'trap exit INT; sleep 9999 & wait'
  docker run --name ended toolbox sh -c 'echo out; echo error >&2; exit 3' || true
  docker run -d --name stopped --restart unless-stopped app:1; docker stop stopped
  docker create --name never --read-only -v /etc:/host:ro app:1
  docker exec web sh -c 'echo changed > /changed; rm /bin/vi 2>/dev/null || true'`;

const names = ["web", "anonymous", "linked", "joined", "on-host", "client", "limited", "ended", "stopped", "never"];

test("weft take-over brings a host of Docker with all that it has, and back", async (t) => {
  await using host = await WholeHost.open(dockerTools);
  await host.ok(startDockerd);
  await host.ok(`set -- ${await toolboxArchive()}; ${containers}`);
  const before = await inspectAll(host);

  const check = await host.ok("weft take-over --check");
  assert.match(check, /^ {2}containers: 10, with their files and logs; 7 run now and will run again$/m);
  assert.match(check, /^ {2}networks: 2, /m);
  assert.doesNotMatch(check, /In the way|Does not come/);
  assert.deepEqual(unnamedDifferences(before, await inspectAll(host)), [], "the check changes nothing");

  const client = await Client.open(host);
  t.diagnostic(await host.ok("weft take-over"));
  t.diagnostic(`a client of a published port saw nothing for ${await client.longestGapMs(host)} ms`);
  await host.ok("docker version -f '{{.Server.Platform.Name}}' | grep -q Weft");
  await eventually("what ran runs again", patience(30_000), async () => {
    const running = (await host.ok("docker ps --format '{{.Names}}'")).split("\n");
    return running.length === 7;
  });
  assert.deepEqual(unnamedDifferences(before, await inspectAll(host)), []);

  await t.test("containers have their files, logs and places", () => checkContainers(host));
  await t.test("images have their layers, also for clients that save them", async () => {
    assert.match(await host.ok("docker run --rm app:1 cat /built"), /^built$/);
    await host.ok(
      "docker save app:1 -o /run/app.tar && docker rmi -f registry.example/app:2 && docker load -i /run/app.tar",
    );
    const sizes = await host.ok("docker images --format '{{.Repository}} {{.Size}}'");
    assert.match(sizes, /^app [\d.]+MB$/m);
  });

  await t.test("going back asks first if something was made since", async () => {
    await host.ok(
      "docker run -d --name younger app:1; docker exec younger touch /keep/file; docker exec web sh -c 'echo newer > /changed; echo newer > /data/file'",
    );
    const refused = await host.run("weft take-over --back");
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /Docker does not know container younger, volume [0-9a-f]{64}, made since/);
  });
  await host.ok("weft take-over --back --leave");
  const after = await inspectAll(host);
  assert.deepEqual(
    after.containers.map(({ Name, State }) => [Name, (State as { readonly Running: boolean }).Running]),
    before.containers.map(({ Name, State }) => [Name, (State as { readonly Running: boolean }).Running]),
  );
  assert.equal(await host.ok("docker exec web cat /changed /data/file"), "newer\nnewer");
  const again = await host.run("weft take-over");
  assert.equal(again.code, 1);
  assert.match(again.stderr, /volume [0-9a-f]{64} was made with Weft after an earlier take-over, and will be deleted/);
  await client.longestGapMs(host);
});

type Json = Readonly<Record<string, unknown>>;
interface Inspected {
  readonly containers: readonly Json[];
  readonly networks: readonly Json[];
  readonly volumes: readonly Json[];
  readonly images: readonly Json[];
}

async function inspectAll(host: WholeHost): Promise<Inspected> {
  const read = async (script: string) => JSON.parse(await host.ok(script)) as readonly Json[];
  return {
    containers: await read(`docker inspect ${names.join(" ")}`),
    networks: await read("docker network inspect one two host none bridge"),
    volumes: await read("docker volume inspect $(docker volume ls -q | sort)"),
    images: await read("docker image inspect app:1 registry.example/app:2 toolbox"),
  };
}

/** Why an answer of `inspect` may be another one after a take-over. */
const reasons: readonly (readonly [string, RegExp])[] = [
  ["Weft's own directories", /(Path|Mountpoint|\.SandboxKey)$|^containers\..*\.Mounts\.\/.*\.Source$/],
  ["the names of storage drivers", /\.(Driver|GraphDriver\..*)$/],
  ["another run", /\.State\.(Pid|StartedAt|FinishedAt|Health\..*)$|\.SandboxID$/],
  ["a new connection to each network, as after every start", /EndpointID$|MacAddress$/],
  ["addresses that nobody has chosen", /^(?!.*networks\.one\.).*\.(IPAddress|IPv4Address)$/i],
  ["the default bridge, which also dockerd makes anew at each start", /NetworkID$|^networks\.bridge\.(Id|Created)$/],
  ["no record of the classic builder's steps", /^images\..*\.Parent$/],
  ["names are given at the take-over", /\.LastTagTime$/],
  ["empty objects as null", /\.(DriverOpts|IPAMConfig)$/],
  ["containers on the host's network are not listed", /^networks\.host\.Containers/],
];

/** The differences that have none of these reasons. */
function unnamedDifferences(before: Inspected, after: Inspected): readonly Difference[] {
  const isNamed = ({ path }: Difference) => reasons.some(([, pattern]) => pattern.test(path));
  return [...differencesOf(before, after, "")].filter((difference) => !isNamed(difference));
}

interface Difference {
  readonly path: string;
  readonly before: unknown;
  readonly after: unknown;
}

function* differencesOf(before: unknown, after: unknown, path: string): Generator<Difference> {
  const [a, b] = [keyed(before), keyed(after)];
  if (a === undefined || b === undefined) {
    if (before !== after) yield { path, before, after };
    return;
  }
  for (const key of new Set([...Object.keys(a), ...Object.keys(b)])) {
    yield* differencesOf(a[key], b[key], path === "" ? key : `${path}.${key}`);
  }
}

/** An object, or a list by what identifies its elements, because their order may differ. */
function keyed(value: unknown): Json | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  if (!Array.isArray(value)) return value as Json;
  return Object.fromEntries(
    value.map((item: unknown, at) => {
      const { Name, Destination, Id } = (typeof item === "object" && item !== null ? item : {}) as Json;
      return [String(Destination ?? Name ?? Id ?? at), item] as const;
    }),
  );
}

async function checkContainers(host: WholeHost): Promise<void> {
  assert.equal(await host.ok("docker logs ended 2>&1 | sort"), "error\nout");
  assert.equal(await host.ok("docker logs web | sort -u"), "hello");
  assert.equal(await host.ok("docker exec web cat /changed"), "changed");
  assert.equal(await host.ok("docker exec anonymous cat /files/one"), "here");
  assert.equal(await host.ok("curl -s http://172.30.0.9/"), "hello");
  assert.match(await host.ok("docker exec linked cat /etc/hosts"), /\tdb [0-9a-f]{12} anonymous$/m);
  assert.equal(await host.ok("docker exec limited curl -s http://second/"), "hello");
  assert.equal(
    await host.ok("docker exec client curl -s --unix-socket /var/run/docker.sock http://docker/_ping"),
    "OK",
  );
}

/** A client that asks a published port all the time. */
class Client {
  static async open(host: WholeHost): Promise<Client> {
    const ask = "curl -s -m 1 -o /dev/null http://127.0.0.1:8080/ && date +%s%3N >>/run/answers";
    const [file = "", ...words] = host.words("sh", "-c", `while [ ! -e /run/enough ]; do ${ask}; sleep 0.02; done`);
    spawn(file, words, { stdio: "ignore" }).unref();
    await eventually(
      "a client has answers",
      patience(10_000),
      async () => (await host.run("test -s /run/answers")).code === 0,
    );
    return new Client();
  }

  /** The longest time without an answer, when the port answers again. */
  async longestGapMs(host: WholeHost): Promise<number> {
    const now = Number(await host.ok("date +%s%3N"));
    const times = async () => (await host.ok("cat /run/answers")).split("\n").map(Number);
    await eventually(
      "the client has an answer again",
      patience(60_000),
      async () => ((await times()).at(-1) ?? 0) > now,
    );
    const all = await times();
    return Math.max(...all.slice(1).map((time, at) => time - (all[at] ?? time)));
  }
}
