// Tests that long-lived flows follow their service: by virtual IP from a container, and by published port from outside.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { must } from "../../../../support/doctor.ts";
import { inNamespace, taskNamespace } from "../../../../support/edge.ts";
import { createEcho, echoPort, type Flow, namespaceOf, startFlows } from "../../../../support/flows.ts";
import { eventually, withLab } from "../../../../support/lab.ts";

/** Answers five connections a second. On SIGTERM it finishes the current one and exits, as gunicorn does. */
const slowServer = `$SIG{TERM} = sub { $isStopping = 1 };
socket(T, 2, 1, 0); bind(T, pack("Sna12", 2, 80, "")) or die; listen(T, 99);
until ($isStopping) { accept(C, T) or next; syswrite(C, "answered\\n"); close(C); select(undef, undef, undef, 0.2) }`;

/** Opens 30 connections to the service `slow`, and then prints what each one gets. */
const patientClient = `$| = 1; $address = pack("Sna4x8", 2, 80, scalar gethostbyname("slow"));
@all = map { socket(my $one, 2, 1, 0); connect($one, $address) or die "connect: $!"; $one } 1 .. 30;
print "connected\\n";
for $one (@all) { print readline($one) // "failed: $!\\n" }`;

test("flows follow their service", { timeout: 900_000 }, async (t) => {
  await withLab("wflows", 3, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address, "--dispatcher-heartbeat", "4s");
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    for (const host of [2, 3]) await lab.ok(host, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "net");
    await lab.ok(2, "run", "-d", "--name", "client", "--network", "net", "toolbox", "sleep", "1000");
    const vip = await createEcho(lab, "net", "--constraint", "node.hostname==host3");
    const to = (address: string, ...kinds: string[]) => kinds.map((kind) => `${kind}://${address}:${echoPort}`);
    using inside = startFlows(await namespaceOf(lab, 2, "client"), to(vip, "udp", "tcp", "idle"));
    using outside = startFlows(`/run/netns/${lab.lab.switchNamespace}`, to(lab.host(2).address, "udp", "tcp"));
    const flows = [...inside.all, ...outside.all];
    const connections = flows.filter(({ target }) => !target.startsWith("udp"));

    const seen = new Set<string>();
    /** Waits for a new task on this host, and until it has answered each of these flows. */
    const untilNewTaskAnswers = async (host: number, wanted: readonly Flow[] = flows) => {
      const format = '{{.ID}} {{.Label "com.docker.swarm.task.id"}}';
      const [container = "", task = ""] = await eventually("a new task runs", async () => {
        const found = (await lab.ok(host, "ps", "--filter", "name=echo", "--format", format)).split(" ");
        return found[1] !== undefined && !seen.has(found[1]) && found;
      });
      seen.add(task);
      for (const { target, firstAnswers } of wanted) {
        await eventually(`the new task answers ${target}`, () => firstAnswers.has(task));
      }
      const startedAt = Date.parse(await lab.ok(host, "inspect", "-f", "{{.State.StartedAt}}", container));
      const delays = wanted.map(
        ({ target, firstAnswers }) => `${target} ${(firstAnswers.get(task) ?? 0) - startedAt} ms`,
      );
      t.diagnostic(`answered after the task's start: ${delays.join(", ")}`);
    };
    await untilNewTaskAnswers(3);

    await t.test("a steady UDP sender reaches the task that replaces the only one", async () => {
      await lab.ok(1, "service", "update", "-d", "--force", "echo");
      await untilNewTaskAnswers(3);
    });

    await t.test("also after the service had no task", async () => {
      await lab.ok(1, "service", "scale", "-d", "echo=0");
      await eventually("the task is gone", async () => (await lab.ok(3, "ps", "-q")) === "");
      await lab.ok(1, "service", "scale", "-d", "echo=1");
      await untilNewTaskAnswers(3);
    });

    await t.test("also if the task was replaced while the client's weftd was not running", async () => {
      const { pidFile } = lab.host(2);
      process.kill(weftdIn(pidFile) ?? assert.fail("weftd runs"), "SIGUSR2");
      await eventually("weftd has ended", () => weftdIn(pidFile) === undefined);
      const before = await lab.ok(3, "ps", "-q");
      await lab.ok(1, "service", "update", "-d", "--force", "echo");
      await eventually("the task is replaced", async () => !["", before].includes(await lab.ok(3, "ps", "-q")));
      await startHost(lab.host(2), () => {});
      await untilNewTaskAnswers(3);
    });

    await t.test("TCP connections are reset if their task has ended and its last packets were lost", async () => {
      using near = startFlows(`/run/netns/${lab.lab.switchNamespace}`, to(lab.host(3).address, "tcp"));
      await eventually("the task answers through its own host", () => near.all[0]?.firstAnswers.size === 1);
      const chain = "chain out { type filter hook output priority 0; tcp flags & (fin | rst) != 0 drop; }";
      await must(inNamespace(await taskNamespace(lab, 3, "echo"), "nft", `table ip lossy { ${chain}; }`));
      await lab.ok(1, "service", "update", "-d", "--force", "echo");
      await untilNewTaskAnswers(3, [...flows, ...near.all]);
    });

    await t.test("a busy task accepts its waiting connections before it gets the stop signal", async () => {
      const options = ["--quiet", "--no-resolve-image", "--name", "slow", "--network", "net"];
      const placed = ["--constraint", "node.hostname==host2", "--label", "weft.ready-port=80"];
      await lab.ok(1, "service", "create", ...options, ...placed, "echo", "perl", "-e", slowServer);
      await lab.ok(2, "run", "-d", "--name", "patient", "--network", "net", "echo", "perl", "-e", patientClient);
      await eventually("the client has connected", async () => /connected/.test(await lab.ok(2, "logs", "patient")));

      await lab.ok(1, "service", "scale", "-d", "slow=0");
      await lab.ok(2, "wait", "patient");

      assert.equal(await lab.ok(2, "logs", "patient"), `connected${"\nanswered".repeat(30)}`);
    });

    await t.test("TCP connections to a lost host are reset when its task is given up, and not before", async () => {
      for (const { closes } of connections) closes.length = 0;
      const ofHost3 = ["node", "inspect", "-f", "{{.Status.State}} {{json .UpdatedAt}}", "host3"];
      // The cable goes first, so that the dying task's kernel cannot close its connections.
      const unplug = ["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`, "ip", "link", "set", "p3", "down"];
      assert.equal((await lab.inHost(1, ...unplug)).code, 0);
      const downAt = await eventually("the node is down", async () => {
        const [state, at = ""] = (await lab.ok(1, ...ofHost3)).split(" ");
        return state === "down" && Date.parse(at.replaceAll('"', ""));
      });
      await lab.ok(
        1,
        "service",
        "update",
        "-d",
        "--constraint-rm",
        "node.hostname==host3",
        "--constraint-add",
        "node.hostname==host1",
        "echo",
      );
      for (const { target, closes } of connections) {
        const { reason, at } = await eventually(`${target} is reset`, () => closes[0]);
        t.diagnostic(`${target}: ${reason}, ${at - downAt} ms after the node was down`);
        assert.match(reason, /^(ECONNABORTED|ECONNRESET|EPIPE)$/);
        // The node's record is stored a moment after the decision.
        assert.ok(at > downAt - 3000, `${target} was reset while its host could still return`);
      }
      await untilNewTaskAnswers(1);
    });
  });
});
