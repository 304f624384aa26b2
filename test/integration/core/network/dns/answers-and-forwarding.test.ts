// Tests which queries a container's resolver answers itself, which with nothing, and which it forwards (only then can
// the answer be NXDOMAIN): a real dockerd 28 and weftd get the same queries.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { withDockerd } from "../../../../support/dockerd.ts";
import { command, eventually, type Result, withLab } from "../../../../support/lab.ts";

const packet = JSON.stringify(import.meta.resolve("dns-packet"));
/** An upstream server whose answers show that the query was forwarded. */
const upstream = `
const { decode, encode } = (await import(${packet})).default;
const socket = (await import("node:dgram")).createSocket("udp4");
socket.on("message", (data, { address, port }) => {
  const { id, questions } = decode(data);
  const count = questions[0].name.startsWith("large") ? 60 : 1;
  const answers = Array.from({ length: count }, () => ({ type: "A", name: questions[0].name, ttl: 1, data: "192.0.2.99" }));
  socket.send(encode({ type: "response", id, flags: 0x8180, questions, answers }), port, address);
});
socket.bind(53, () => console.log("listening"));
`;
/** A program that asks all queries, one after another, and prints a line for each. */
const asker = `
const { decode, encode } = (await import(${packet})).default;
const { createSocket } = await import("node:dgram");
for (const question of process.argv.slice(1)) {
  const [type, name] = question.split(" ");
  const socket = createSocket("udp4");
  const answer = new Promise((resolve) => {
    socket.on("message", (data) => resolve(decode(data)));
    setTimeout(() => resolve(undefined), 5000);
  });
  socket.send(encode({ type: "query", id: 7, flags: 256, questions: [{ type, name }] }), 53, "127.0.0.11");
  const got = await answer;
  socket.close();
  if (got === undefined) console.log(question + ": silence");
  else if (got.answers.some(({ data }) => data === "192.0.2.99")) console.log(question + ": passed on" + (got.answers.length > 1 ? ", " + got.answers.length + " answers" + (got.flag_tc ? ", cut" : "") : ""));
  else console.log(question + ": " + got.rcode + " " + got.answers.map(({ type, data }) => type + " " + (data.target ?? data)).sort().join(", "));
}
process.exit(0);
`;

const subnet = "10.88.0";
const questions = (vip: string, task: string) => [
  ...["A", "AAAA", "MX", "TXT", "SRV", "CNAME"].map((type) => `${type} other`),
  ...[
    "A OTHER",
    "A other.cloth",
    "A other.elsewhere",
    "A nobody",
    "AAAA nobody",
    "MX nobody",
    "A nobody.example.com",
    "A large.example.com",
  ],
  ...["A alias", "A me", "A localhost", "SRV _http._tcp.other"],
  ...[
    `PTR 2.0.88.10.in-addr.arpa`,
    `PTR 200.0.88.10.in-addr.arpa`,
    "PTR 1.2.0.192.in-addr.arpa",
    "PTR 11.0.0.127.in-addr.arpa",
  ],
  ...["A web", "AAAA web", "MX web", "TXT web", "A tasks.web", "AAAA tasks.web", "A tasks.nobody", "A web.overlaid"],
  ...[`PTR ${reversed(vip)}`, `PTR ${reversed(task)}`],
];
const reversed = (address: string) => `${address.split(".").reverse().join(".")}.in-addr.arpa`;

interface Engine {
  readonly namespace: string;
  docker(...args: readonly string[]): Promise<Result>;
  ok(...args: readonly string[]): Promise<string>;
}

/**
 * The answers to each query, for a container on a plain network and an overlay, and for one that is only on an internal
 * network.
 */
async function table({ namespace, docker, ok }: Engine, advertise: string): Promise<readonly string[]> {
  await ok("swarm", "init", "--advertise-addr", advertise);
  await ok("network", "create", "--subnet", `${subnet}.0/24`, "cloth");
  await ok("network", "create", "--internal", "--subnet", "10.89.0.0/24", "inside");
  await ok("network", "create", "-d", "overlay", "--attachable", "overlaid");
  const words = [`--net=/run/netns/${namespace}`, process.execPath, "--input-type=module", "-e", upstream];
  const server = spawn("nsenter", words, { stdio: ["ignore", "pipe", "inherit"] });
  try {
    await once(server.stdout, "data");
    const run = ["run", "-d", "--dns", `${subnet}.1`];
    await ok(...run, "--name", "other", "--network", "cloth", "--network-alias", "alias", "toolbox", "sleep", "1000");
    await ok(...run, "--name", "me", "--network", "cloth", "toolbox", "sleep", "1000");
    await ok("network", "connect", "overlaid", "me");
    await ok(...run, "--name", "alone", "--network", "inside", "toolbox", "sleep", "1000");
    await ok(
      ...["service", "create", "-d", "--no-resolve-image", "--name", "web", "--network", "overlaid"],
      ...["toolbox", "sleep", "1000"],
    );
    const ask = async (container: string, all: readonly string[]) => {
      const pid = await ok("inspect", "-f", "{{.State.Pid}}", container);
      const node = [process.execPath, "--input-type=module", "-e", asker, ...all];
      const { stdout, output, code } = await command(["nsenter", `--net=/proc/${pid}/ns/net`, ...node]);
      assert.equal(code, 0, output);
      return stdout.trim().split("\n");
    };
    await eventually("the service is named", async () =>
      (await ask("me", ["A tasks.web"])).some((line) => line.includes("NOERROR A 10.")),
    );
    const vip = await ok("service", "inspect", "-f", "{{range .Endpoint.VirtualIPs}}{{.Addr}}{{end}}", "web");
    const task = await ok("service", "ps", "-q", "web");
    const of = await ok("inspect", "-f", "{{range .NetworksAttachments}}{{index .Addresses 0}}{{end}}", task);
    const bare = (text: string) => text.replace(/\/.*$/, "");
    const shown = (line: string) =>
      line
        .replaceAll(bare(vip), "VIP")
        .replaceAll(bare(of), "TASK")
        .replaceAll(reversed(bare(vip)), "of the VIP")
        .replaceAll(reversed(bare(of)), "of the task")
        .replaceAll(task, "ID");
    const me = (await ask("me", questions(bare(vip), bare(of)))).map(shown);
    const alone = await ask("alone", [
      "A alone",
      "AAAA alone",
      "A nobody",
      "A nobody.example.com",
      "PTR 1.2.0.192.in-addr.arpa",
    ]);
    return [...me, ...alone.map((line) => `inside: ${line}`)];
  } finally {
    server.kill("SIGKILL");
    await docker("service", "rm", "web");
  }
}

/** Answers that differ on purpose, with the reason. */
const tolerated: Readonly<Record<string, string>> = {
  "PTR of the VIP: passed on": "programs that look up who they talk to would wait for an upstream that cannot know",
  "PTR 200.0.88.10.in-addr.arpa: passed on": "no upstream can know an address in a subnet of ours",
  ...Object.fromEntries(
    ["TXT other", "SRV other", "CNAME other", "SRV _http._tcp.other", "TXT web"].map((question) => [
      `${question}: passed on`,
      "a name of ours never gets an outside answer",
    ]),
  ),
};

test("names are answered as dockerd 28 answers them", { timeout: 1_800_000 }, async (t) => {
  let theirs: readonly string[] = [];
  await withDockerd({ name: "wdns28", version: "28" }, async (dockerd) => {
    for (const words of [
      "link add eth0 type veth peer name eth1",
      "addr add 10.30.99.1/24 dev eth0",
      "link set eth0 up",
      "link set eth1 up",
    ]) {
      const { code, output } = await command(["ip", "-n", dockerd.namespace, ...words.split(" ")]);
      assert.equal(code, 0, output);
    }
    theirs = await table(dockerd, "10.30.99.1");
  });
  await withLab("wdnsans", 1, async (lab) => {
    const engine = {
      namespace: lab.host(1).namespace,
      docker: (...args: readonly string[]) => lab.docker(1, ...args),
      ok: (...args: readonly string[]) => lab.ok(1, ...args),
    };
    const ours = await table(engine, lab.host(1).address);
    for (const [at, line] of theirs.entries()) t.diagnostic(line === ours[at] ? line : `- ${line}\n+ ${ours[at]}`);
    const other = theirs.filter((line, at) => ours[at] !== line && tolerated[line] === undefined);
    assert.deepEqual(
      other.map((line) => ours[theirs.indexOf(line)]),
      other,
    );
    assert.equal(ours.length, theirs.length);
  });
});
