// glibc, musl, c-ares and Go look names up in shuffled orders, behind a BIND that sends cookies and has wildcards.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { machine, tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { home } from "../../../../../src/lib/base/installation.ts";
import { seededRandom } from "../../../../../src/lib/base/random.ts";
import { command, eventually, succeeds, type TestLab } from "../../../../support/lab.ts";
import { withSharedLab } from "../../../../support/shared-lab.ts";

/** Go's client connects to what it finds, so these are on loopback. */
const outside = { 4: "127.0.0.99", 6: "::1" } as const;
const soa = "$TTL 1\n@ SOA ns.home.example. ops 1 1 1 1 1\n@ NS ns.home.example.\n";
const zones = {
  "home.example": `${soa}ns A 127.0.0.1\n* A ${outside[4]}\n* AAAA ${outside[6]}\n`,
  "in-addr.arpa": `${soa}* PTR outside.example.\n`,
};

/** Each of these programs takes questions such as `4 db`, and prints a line for each: an address, or `none`. */
const inC = `
#include <netdb.h>
#include <stdio.h>
int main(int count, char **words) {
  for (int i = 1; i < count; i++) {
    struct addrinfo wanted = { .ai_family = words[i][0] == '4' ? AF_INET : AF_INET6 }, *found;
    char text[64] = "none";
    int error = getaddrinfo(words[i] + 2, NULL, &wanted, &found);
    if (error == 0) getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST);
    puts(error == EAI_AGAIN ? "failed" : text);
  }
}`;
/** One channel asks all questions, because it remembers the server's cookie. Its cache would hide repeated ones. */
const withCares = `
#include <ares.h>
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
static void print(void *unused, int status, int timeouts, struct hostent *found) {
  char text[64] = "none";
  if (status == ARES_SUCCESS) inet_ntop(found->h_addrtype, found->h_addr_list[0], text, sizeof text);
  puts(status == ARES_SUCCESS || status == ARES_ENOTFOUND || status == ARES_ENODATA ? text : ares_strerror(status));
}
int main(int count, char **words) {
  ares_channel_t *channel;
  struct ares_options options = { .evsys = ARES_EVSYS_DEFAULT, .qcache_max_ttl = 0 };
  ares_init_options(&channel, &options, ARES_OPT_EVENT_THREAD | ARES_OPT_QUERY_CACHE);
  for (int i = 1; i < count; i++) {
    ares_gethostbyname(channel, words[i] + 2, words[i][0] == '4' ? AF_INET : AF_INET6, print, NULL);
    ares_queue_wait_empty(channel, -1);
  }
  ares_destroy(channel);
}`;

/** This c-ares may need a newer C library than the machine has, so it runs with that of its own release. */
const cares = `${home}/.weft/tools/c-ares/usr`;
const caresLibraries = `${cares}/lib/${machine()}-linux-gnu`;
const caresLoader = `${caresLibraries}/${machine() === "x86_64" ? "ld-linux-x86-64.so.2" : "ld-linux-aarch64.so.1"}`;
const clients = {
  glibc: { source: inC, compiler: ["gcc"] },
  musl: { source: inC, compiler: ["musl-gcc", "-static"] },
  cares: {
    source: withCares,
    compiler: ["gcc", `-I${cares}/include`, `${caresLibraries}/libcares.so.2`, "-Wl,--allow-shlib-undefined"],
  },
};

const withoutAddress = ["created", "created-alias", "stopped", "stopped-host", "idle", "idle-alias", "tasks.idle"];
const apiAddress = "10.88.0.50";

/** The right answer to each question. */
const answers = new Map<string, string>([
  ["4 api", apiAddress],
  ["6 api", "none"],
  ...([4, 6] as const).flatMap((family) => [
    ...[...withoutAddress, "stopped.back"].map((name) => [`${family} ${name}`, "none"] as const),
    ...["api", "wiki", ...withoutAddress].map((name) => [`${family} ${name}.home.example`, outside[family]] as const),
  ]),
]);

function shuffled(questions: readonly string[], seed: number): readonly string[] {
  const random = seededRandom(seed);
  const ranked = questions.map((question) => ({ question, rank: random.below(1 << 30) }));
  return ranked.sort((one, other) => one.rank - other.rank).map(({ question }) => question);
}

async function startBind(lab: TestLab, directory: string): Promise<AsyncDisposable> {
  const { address, namespace } = lab.host(1);
  const options = `directory "${directory}"; pid-file none; session-keyfile none; recursion no; dnssec-validation no;`;
  const config = [`options { ${options} listen-on { ${address}; }; listen-on-v6 { none; }; };`, "controls {};"];
  for (const [name, text] of Object.entries(zones)) {
    await writeFile(`${directory}/${name}`, text);
    config.push(`zone "${name}" { type primary; file "${name}"; };`);
  }
  await writeFile(`${directory}/named.conf`, config.join("\n"));

  const bind = `${home}/.weft/tools/named/usr`;
  const words = [`--net=/run/netns/${namespace}`, `${bind}/sbin/named`, "-g", "-n1", "-c", `${directory}/named.conf`];
  const env = { ...process.env, LD_LIBRARY_PATH: `${bind}/lib/${machine()}-linux-gnu` };
  const server = spawn("nsenter", words, { stdio: "ignore", env });
  const exited = once(server, "exit");
  return {
    async [Symbol.asyncDispose]() {
      server.kill("SIGKILL");
      await exited;
    },
  };
}

/** Starts a container, and returns the words that run a program of this machine with its network and resolv.conf. */
async function startCaller(lab: TestLab, ...options: readonly string[]): Promise<readonly string[]> {
  const dns = [`--dns=${lab.host(1).address}`, "--dns-search=home.example", ...options];
  const id = await lab.ok(1, "run", "-d", "--network=back", "--stop-signal=KILL", ...dns, "toolbox", "sleep", "1d");
  await lab.ok(1, "network", "connect", "over", id);
  const [pid, file = ""] = (await lab.ok(1, "inspect", "-f", "{{.State.Pid}} {{.ResolvConfPath}}", id)).split(" ");
  const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
  return ["nsenter", `--net=/proc/${pid}/ns/net`, "unshare", "--mount", "sh", "-c", script, file];
}

async function ask(client: readonly string[], ...questions: readonly string[]): Promise<readonly string[]> {
  return (await succeeds("a lookup", () => command([...client, ...questions]))).trim().split("\n");
}

/** @param searches whether the client always goes on to the search domain. Otherwise its next query may be taken for that. */
async function assertAnswers(client: readonly string[], { searches }: { readonly searches: boolean }): Promise<void> {
  const rounds = [1, 2, 3].flatMap((seed) => shuffled([...answers.keys()], seed));
  const questions = ["4 wiki.home.example", ...rounds];
  const got = await ask(client, ...questions);
  const wrong = questions.flatMap((question, index) => {
    const short = question.replace(".home.example", "");
    const mayBeStep = !searches && answers.get(short) === "none" && questions.slice(0, index).includes(short);
    const isRight = got[index] === answers.get(question) || (mayBeStep && got[index] === "none");
    return isRight ? [] : `${index}: ${question} is ${got[index]}`;
  });
  assert.deepEqual(wrong, []);
}

function createService(lab: TestLab, name: string, ...words: readonly string[]): Promise<string> {
  const options = ["-d", "--no-resolve-image", "--network=over", `--dns=${lab.host(1).address}`];
  return lab.ok(1, "service", "create", `--name=${name}`, "--restart-condition=none", ...options, ...words);
}

async function testNames(t: TestContext, lab: TestLab, directory: string): Promise<void> {
  await lab.ok(1, "network", "create", "--subnet=10.88.0.0/24", "back");
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--subnet=10.89.0.0/24", "over");
  const onBack = ["--network=back", "--stop-signal=KILL"];
  await lab.ok(1, "run", "-d", "--name=api", ...onBack, `--ip=${apiAddress}`, "toolbox", "sleep", "1d");
  await lab.ok(1, "create", "--name=first-name", ...onBack, "--network-alias=created-alias", "toolbox", "true");
  await lab.ok(1, "rename", "first-name", "created");
  await lab.ok(1, "run", "--name=stopped", "--hostname=stopped-host", ...onBack, "toolbox", "true");
  const idle = ["--name=idle", "--replicas=0", "--network=name=over,alias=idle-alias"];
  await lab.ok(1, "service", "create", "-d", "--no-resolve-image", ...idle, "toolbox", "true");

  const caller = await startCaller(lab);
  const glibc = [...caller, `${directory}/glibc`];
  const lookUp = async (name: string) => (await ask(glibc, `4 ${name}`))[0];
  await eventually(
    "BIND's wildcard answers through the search list",
    async () => (await lookUp("wiki")) === outside[4],
  );
  await eventually("the node knows the service", async () => (await lookUp("idle")) === "none");

  await t.test("glibc gets no outside answer for a name of ours, and every other one", async () => {
    await assertAnswers(glibc, { searches: true });
    assert.equal(await lookUp("first-name"), outside[4]);
  });

  await t.test("nor does Go", async () => {
    const isFound = async (name: string) => {
      const { output } = await command([...caller, "env", "GODEBUG=netdns=go", "docker", `-Htcp://${name}:1`, "ps"]);
      assert.match(output, /no such host|Cannot connect|refused/);
      return !output.includes("no such host");
    };
    assert.deepEqual([await isFound("wiki"), await isFound("stopped")], [true, false]);
  });

  await t.test("c-ares finds containers after an outside name, although BIND sends cookies", async () => {
    const direct = await lab.inHost(1, "dig", `@${lab.host(1).address}`, "wiki.home.example");
    assert.match(direct.stdout, /COOKIE: .*good/);
    const client = [...caller, caresLoader, "--library-path", caresLibraries, `${directory}/cares`];
    await assertAnswers(client, { searches: true });
  });

  await t.test("musl, and both C libraries with ndots:1", async () => {
    await assertAnswers([...caller, `${directory}/musl`], { searches: false });
    const searching = await startCaller(lab, "--dns-option=ndots:1");
    const short = [...answers.keys()].filter((question) => !question.endsWith(".home.example"));
    for (const library of ["glibc", "musl"]) {
      const got = await ask([...searching, `${directory}/${library}`], "4 wiki", ...short);
      assert.deepEqual(got, [outside[4], ...short.map((question) => answers.get(question))], library);
    }
  });

  await t.test("only reverse lookups outside our subnets reach BIND", async () => {
    const gatewayOf = (name: string) =>
      lab.ok(1, "network", "inspect", "-f", "{{(index .IPAM.Config 0).Gateway}}", name);
    const ours = [
      "10.88.0.1",
      "10.88.0.200",
      "10.89.0.1",
      await gatewayOf("bridge"),
      await gatewayOf("docker_gwbridge"),
    ];
    const questions = [...ours, apiAddress, "192.0.2.1"].flatMap((address) => ["-x", address]);
    const output = (await ask([...caller, "dig"], ...questions)).join("\n");
    assert.deepEqual(output.match(/(?<=status: )NXDOMAIN|(?<=PTR\s+)[a-z.]+$/gm), [
      ...ours.map(() => "NXDOMAIN"),
      "api.back.",
      "outside.example.",
    ]);
  });

  await t.test("a task binds to its service's name at its first try, also beside its predecessor", async () => {
    const address = String.raw`$(ping -4 -c1 -w1 zoo | sed -n 's/^PING zoo (\(.*\)).*/\1/p')`;
    const script = `own=${address}; echo $VERSION >/tmp/index.html; [ -n "$own" ] && exec httpd -f -h /tmp -p $own:80`;
    const options = ["--stop-signal=KILL", "--update-order=start-first", "--env=VERSION=1"];
    const page = async () => (await command([...caller, "curl", "-s", "-m1", "--noproxy", "*", "zoo"])).stdout.trim();
    await createService(lab, "zoo", ...options, "toolbox", "sh", "-c", script);
    await eventually("the first task answers at the virtual IP", async () => (await page()) === "1");
    await lab.ok(1, "service", "update", "-d", "--no-resolve-image", "--env-add=VERSION=2", "zoo");
    await eventually("the second one does", async () => (await page()) === "2");
  });

  await t.test("a member keeps its host name until it has ended, and another's stream does not keep it", async () => {
    const script = "trap 'echo signalled' TERM; nc -l -p 80 -e sleep 1d & while :; do sleep 1d & wait $!; done";
    const options = ["--replicas=2", "--hostname=member-{{.Task.Slot}}", "--stop-grace-period=1h"];
    await createService(lab, "member", ...options, "--label=weft.http.drain=1h", "toolbox", "sh", "-c", script);
    const listed = async () => (await ask([...caller, "dig", "+short"], "tasks.member")).filter(Boolean).length;
    await eventually("both members serve", async () => (await listed()) === 2);
    const [first = "", second = ""] = await Promise.all(
      [1, 2].map((slot) => lab.ok(1, "ps", "-q", `--filter=name=member.${slot}`)),
    );
    const [virtualIp, address] = [await lookUp("member"), await lookUp("member-2")];
    assert.match(await lab.ok(1, "exec", first, "nslookup", "-type=a", "member."), RegExp(`${virtualIp}$`, "m"));
    await lab.ok(1, "exec", "-d", first, "sh", "-c", "(echo request; sleep 1d) | nc member-2 80");
    await eventually("the request waits", async () =>
      /:80 .*ESTABLISHED/.test(await lab.ok(1, "exec", second, "netstat", "-tn")),
    );

    await lab.ok(1, "service", "scale", "-d", "member=1");
    await eventually("the second member gets its signal", async () => (await lab.ok(1, "logs", second)) !== "");
    assert.deepEqual([await listed(), await lookUp("member-2")], [1, address]);
    await lab.ok(1, "kill", second, first);
    await eventually("its name has no address, and still is ours", async () => (await lookUp("member-2")) === "none");
  });
}

test("real resolvers behind BIND", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "weft-resolvers-"));
  t.after(() => rm(directory, { recursive: true }));
  for (const [name, { source, compiler }] of Object.entries(clients)) {
    const [program = "", ...options] = compiler;
    await writeFile(`${directory}/${name}.c`, source);
    await succeeds(name, () => command([program, "-o", `${directory}/${name}`, `${directory}/${name}.c`, ...options]));
  }
  await withSharedLab("swarm of 1", async (lab) => {
    await using _bind = await startBind(lab, directory);
    await testNames(t, lab, directory);
  });
});
