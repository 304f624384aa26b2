// Makes real connections with a namespace that stands for a container, and compares its pairs with what was done.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { unshareNetwork } from "../../../../src/core/kernel/ffi/libc.ts";
import { openKernel } from "../../../../src/core/kernel/mod.ts";
import { type Pair, sumOfCounts } from "../../../../src/features/traffic/model.ts";
import { appendPairs } from "../../../../src/features/traffic/pair-sums.ts";
import { SocketReader } from "../../../../src/features/traffic/socket-reader.ts";
import { parseCidr } from "../../../../src/lib/base/ip.ts";
import { silentLog } from "../../../../src/lib/base/log.ts";
import { readOrUndefined } from "../../../../src/lib/base/read-text.ts";
import { eventually } from "../../../../src/lib/base/testing-eventually.ts";

unshareNetwork("leave the machine's network namespace");

/** The script's sockets are `inside` the container, at 10.9.0.2, or at its peer 10.9.0.1. */
const prelude = `
import ctypes, os, socket, struct, subprocess, sys
libc = ctypes.CDLL(None)
def namespace():
    assert libc.unshare(0x40000000) == 0
    return os.open("/proc/self/ns/net", os.O_RDONLY)
def within(ns, act):
    libc.setns(ns, 0); result = act(); libc.setns(inside, 0); return result
def sh(ns, line): within(ns, lambda: subprocess.run(line, shell=True, check=True))
peer = namespace(); inside = namespace()
sh(peer, f"ip link add eth0 type veth peer eth0 netns /proc/{os.getpid()}/fd/{inside}")
address = {peer: "10.9.0.1", inside: "10.9.0.2"}
for ns in address: sh(ns, f"ip address add {address[ns]}/24 dev eth0 && ip link set eth0 up")
MPTCP = 262
def new(ns, protocol): return within(ns, lambda: socket.socket(socket.AF_INET, socket.SOCK_STREAM, protocol))
def listen(ns, port, protocol=0):
    l = new(ns, protocol); l.bind((address[ns], port)); l.listen(); return l
def connect(ns, l, source=0, protocol=0):
    c = new(ns, protocol); c.bind(("", source)); c.connect(l.getsockname()); return c, l.accept()[0]
def talk(c, s): c.send(b"request"); s.recv(99); s.send(b"response"); c.recv(99)
def close(first, second): first.close(); second.recv(9); second.close()
def abort(end): end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)); end.close()
def pause(): print(flush=True); sys.stdin.readline()
`;

/** Runs `before` and then `during` a reading, which goes on until its pairs are complete. */
async function pairsOf(
  { signal }: TestContext,
  { before = "", during }: { readonly before?: string; readonly during: string },
  isComplete: (pairs: readonly Pair[]) => boolean,
): Promise<readonly Pair[]> {
  const script = [prelude, before, "pause()", during, "pause()"].join("\n");
  const child = spawn("python3", ["-c", script], { stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(child, "exit");
  const pauses = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  try {
    assert.equal((await pauses.next()).done, false);
    await using kernel = await openKernel({ log: silentLog }, signal);
    using reader = new SocketReader({
      pid: child.pid ?? 0,
      watch: kernel.watchTcp({ path: `/proc/${child.pid}/ns/net` }),
      addresses: () => [{ networkId: "net", cidr: parseCidr("10.9.0.2/24") }],
      nameOf: () => "",
    });
    await reader.start(signal);
    child.stdin.write("\n");
    assert.equal((await pauses.next()).done, false);

    let pairs: readonly Pair[] = [];
    await eventually("all connections are counted", async () => {
      pairs = appendPairs(pairs, (await reader.take(signal)).pairs);
      return isComplete(pairs);
    });
    return pairs;
  } finally {
    child.stdin.end();
    await ended;
  }
}

function totalOf(pairs: readonly Pair[]) {
  return sumOfCounts(pairs.map(({ counts }) => counts));
}

function directionsOf(pairs: readonly Pair[]): readonly string[] {
  return [...new Set(pairs.map(({ isServed, port }) => `${isServed ? "serves" : "calls"} ${port}`))];
}

const endings = ["close(c, s)", "close(s, c)", "abort(c); s.close()", "abort(s); c.close()", "kept.append((c, s))"];

for (const [port, firstSource] of [
  [80, 40_000],
  [80, 2000],
  [50_051, 2000],
  [50_051, 40_000],
] as const) {
  for (const [server, client, direction] of [
    ["inside", "peer", "serves"],
    ["peer", "inside", "calls"],
  ] as const) {
    test(`a container that ${direction} ${port} is seen so with source ports from ${firstSource}`, async (t) => {
      const open = `kept = []; l = listen(${server}, ${port})`;
      const calls = endings
        .map((ending, index) => `c, s = connect(${client}, l, ${firstSource + index}); talk(c, s); ${ending}`)
        .join("\n");
      const listeners = [
        { before: open, during: calls },
        { during: `${open}\n${calls}` },
        { during: `${open}\n${calls}\nl.close()` },
      ];

      for (const script of listeners) {
        const pairs = await pairsOf(t, script, (all) => totalOf(all).connections >= endings.length);
        // The kernel clears the port of a client that closes by reset.
        const known = directionsOf(pairs).filter((one) => one !== "calls 0");
        assert.deepEqual(known, [`${direction} ${port}`], script.during);
      }
    });
  }
}

const lacksMptcp = readOrUndefined("/proc/sys/net/mptcp/enabled")?.trim() !== "1" && "needs MPTCP switched on";

test("MPTCP connections that end in order are not reset", { skip: lacksMptcp }, async (t) => {
  for (const [server, client] of [
    ["inside", "peer"],
    ["peer", "inside"],
  ]) {
    const calls = ["close(c, s)", "close(s, c)"].map(
      (ending) => `for _ in range(5): c, s = connect(${client}, l, 0, MPTCP); talk(c, s); ${ending}`,
    );
    const script = { before: `l = listen(${server}, 80, MPTCP)`, during: calls.join("\n") };
    const pairs = await pairsOf(t, script, (all) => totalOf(all).ended >= 10);
    assert.partialDeepStrictEqual(totalOf(pairs), { ended: 10, reset: 0, cut: 0 }, `the server is ${server}`);
  }
});

test("a server does not count a probe, also if it has sent a greeting", async (t) => {
  const during = [
    "c, s = connect(peer, probed); close(c, s)",
    "c, s = connect(peer, probed); s.send(b'hello'); c.close(); s.close()",
    "c, s = connect(peer, called); talk(c, s); close(c, s)",
  ].join("\n");
  const before = "probed = listen(inside, 22); called = listen(inside, 80)";
  const pairs = await pairsOf(t, { before, during }, (all) =>
    all.some(({ port, counts }) => port === 80 && counts.ended > 0),
  );
  assert.deepEqual(directionsOf(pairs), ["serves 80"]);
});

test("only a request without a response waits, and its time grows in silence", async (t) => {
  const during = [
    "import time",
    "idle = connect(inside, listen(peer, 81))",
    "answered = connect(inside, listen(peer, 82)); talk(*answered)",
    "first = connect(inside, listen(peer, 83)); first[0].send(b'request')",
    "later = connect(inside, listen(peer, 84)); talk(*later); time.sleep(.05); later[0].send(b'request')",
  ].join("\n");
  const waitingIn = (all: readonly Pair[]) => all.filter(({ counts }) => counts.waiting > 0);
  const pairs = await pairsOf(t, { during }, (all) => totalOf(all).longestWaitMs >= 2000 && waitingIn(all).length >= 2);
  assert.deepEqual(directionsOf(waitingIn(pairs)).toSorted(), ["calls 83", "calls 84"]);
});
