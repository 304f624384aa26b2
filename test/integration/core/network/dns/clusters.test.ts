// Runs the recipes of docs/clusters.md from their text, with the real programs, on hosts with a small MTU.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { home } from "../../../../../src/lib/base/installation.ts";
import { codeBlockWith } from "../../../../installed/manual.ts";
import { formSwarm, imageArchive } from "../../../../support/app-image.ts";
import { found, must } from "../../../../support/doctor.ts";
import { eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { runPrinted } from "../../../../support/remedies.ts";

const hasMongo = ["mongodb/bin/mongod", "mongo-shell/bin/mongo"].every((one) =>
  existsSync(`${home}/.weft/tools/${one}`),
);
const withoutMongo = !hasMongo && "MongoDB comes from conda-forge, and micromamba is missing or could not install it";

/** These keep requests for images and for unknown names inside the lab. */
const labOptions = ["--detach", "--no-resolve-image", "--dns=127.0.0.1"];
/** This takes many packets. */
const largeValue = "0123456789".repeat(3000);
const slowStart = { timeoutMs: 300_000 };

function blockWith(text: string): string {
  return codeBlockWith("docs/clusters.md", text).replace("service create", `service create ${labOptions.join(" ")}`);
}

/** Runs commands at the manager, in a folder of the lab. */
function shell(lab: TestLab, script: string): Promise<string> {
  return runPrinted(lab, script, { cwd: lab.lab.dataDirectory });
}

/** The output of commands, or their error. */
function tryShell(lab: TestLab, script: string): Promise<string> {
  return shell(lab, script).catch(String);
}

async function importImage(lab: TestLab, { program, tag }: { program: string; tag: string }, ...changes: string[]) {
  const archive = await imageArchive(`weft-${program}`, `tools/${program}-image`);
  const options = changes.flatMap((change) => ["-c", change]);
  await Promise.all(lab.hosts.map(({ number }) => lab.ok(number, "import", ...options, archive, tag)));
}

/** The running container whose name begins like this. */
function findTask(lab: TestLab, prefix: string): Promise<{ host: number; id: string }> {
  return eventually(`${prefix} runs`, async () => {
    for (const { number } of lab.hosts) {
      const id = await lab.ok(number, "ps", "-q", "--filter", `name=^${prefix}[.]`);
      if (id !== "") return { host: number, id };
    }
    return undefined;
  });
}

async function execIn(lab: TestLab, prefix: string, ...words: readonly string[]) {
  const { host, id } = await findTask(lab, prefix);
  return await lab.docker(host, "exec", id, ...words);
}

/** Starts a service that only waits. */
async function startClient(lab: TestLab, { name, network, image }: Record<"name" | "network" | "image", string>) {
  const options = [...labOptions, `--name=${name}`, `--network=${network}`, "--stop-signal=KILL"];
  await lab.ok(1, "service", "create", ...options, image, "sleep", "1d");
}

/** Kills a member, and waits for the task that replaces it. */
async function replaceMember(lab: TestLab, slot: string): Promise<void> {
  const { host, id } = await findTask(lab, slot);
  await lab.ok(host, "kill", id);
  assert.notEqual((await findTask(lab, slot)).id, id);
}

async function assertOnBothHosts(lab: TestLab, service: string): Promise<void> {
  const members = await Promise.all([1, 2, 3].map((slot) => findTask(lab, `${service}.${slot}`)));
  assert.equal(new Set(members.map(({ host }) => host)).size, 2);
}

/** Reads the log, because rabbitmqctl takes too much processor time to be polled. */
function untilBrokerHasStarted(lab: TestLab, slot: number): Promise<unknown> {
  const hasStarted = async () => {
    const { host, id } = await findTask(lab, `rabbit.${slot}`);
    return (await lab.docker(host, "logs", id)).output.includes("Server startup complete");
  };
  return eventually(`broker ${slot} has started`, hasStarted, slowStart);
}

async function assertOneCluster(lab: TestLab): Promise<void> {
  const status = await shell(lab, blockWith("cluster_status"));
  assert.match(status, /Running Nodes\S*\s+rabbit@rabbit-1\s+rabbit@rabbit-2\s+rabbit@rabbit-3\s/);
}

async function formRabbitMq(lab: TestLab, backend: string): Promise<void> {
  const settings = ['CMD ["rabbitmq-server"]', "USER rabbitmq", "ENV HOME=/var/lib/rabbitmq LANG=C.UTF-8"];
  await importImage(lab, { program: "rabbitmq", tag: "rabbitmq:4" }, ...settings);
  await writeFile(`${lab.lab.dataDirectory}/cluster.conf`, `${blockWith(`backend = ${backend}`)}\n`);
  await shell(lab, blockWith("--name rabbit"));

  await assertOnBothHosts(lab, "rabbit");
  for (const slot of [1, 2, 3]) await untilBrokerHasStarted(lab, slot);
  await assertOneCluster(lab);
}

async function testRabbitMq(lab: TestLab): Promise<void> {
  await formRabbitMq(lab, "dns");
  for (const name of ["app", "other"]) await startClient(lab, { name, network: "queue", image: "toolbox" });

  const greet = ["sh", "-c", String.raw`(printf 'AMQP\0\0\11\1'; sleep 2) | nc -w 2 rabbit 5672 | strings`];
  await eventually("a broker greets the client", async () =>
    /RabbitMQ/.test((await execIn(lab, "app", ...greet)).stdout),
  );
  assert.doesNotMatch((await execIn(lab, "other", ...greet)).stdout, /RabbitMQ/);

  await must(execIn(lab, "rabbit.1", "rabbitmqctl", "set_global_parameter", "large", JSON.stringify(largeValue)));
  await replaceMember(lab, "rabbit.2");
  await untilBrokerHasStarted(lab, 2);
  await assertOneCluster(lab);
  assert.ok((await execIn(lab, "rabbit.2", "rabbitmqctl", "list_global_parameters")).stdout.includes(largeValue));
}

async function testMongoDb(lab: TestLab): Promise<void> {
  await importImage(lab, { program: "mongodb", tag: "mongo:8" });
  await shell(lab, blockWith("--name mongo"));
  await startClient(lab, { name: "app", network: "data", image: "mongo:8" });
  await assertOnBothHosts(lab, "mongo");

  const initiate = blockWith("rs.initiate");
  await eventually("the set is created", async () => /"ok" : 1/.test(await tryShell(lab, initiate)), slowStart);

  /** Repeats an expression at the manual's address until its value matches. */
  const untilClientGets = (expression: string, expected: RegExp) =>
    eventually(
      `the client gets ${expected}`,
      async () => {
        const script = `print("result: " + ${expression})`;
        const { stdout } = await execIn(lab, "app", "mongosh", "--quiet", blockWith("replicaSet="), "--eval", script);
        return expected.exec(/^result: (.*)$/m.exec(stdout)?.[1] ?? "") ?? undefined;
      },
      slowStart,
    );
  const writeToAll = (id: number) => {
    const options = "{upsert: true, writeConcern: {w: 3, wtimeout: 10000}}";
    const write = `db.orders.replaceOne({_id: ${id}}, {text: "${largeValue}"}, ${options}).acknowledged`;
    return untilClientGets(write, /^true$/);
  };

  await writeToAll(1);
  const [, primary] = await untilClientGets("db.isMaster().primary", /^mongo-(\d):27017$/);
  await replaceMember(lab, `mongo.${primary}`);
  await writeToAll(2);
  await untilClientGets("db.orders.find().itcount()", /^2$/);
}

const recipes = [
  { name: "RabbitMQ finds its members by DNS, and takes a replaced one back", run: testRabbitMq, skip: false },
  {
    name: "RabbitMQ forms a cluster from a list of members",
    run: (lab: TestLab) => formRabbitMq(lab, "classic_config"),
    skip: false,
  },
  { name: "MongoDB forms a replica set, and takes a replaced primary back", run: testMongoDb, skip: withoutMongo },
];

// Each recipe has its own lab, because they use the same names and need empty volumes.
for (const { name, run, skip } of recipes) {
  test(name, { skip, timeout: 900_000 }, async () => {
    await withLab("wclusters", 2, async (lab) => {
      for (const { number } of lab.hosts) await must(lab.inHost(number, "ip", "link", "set", "eth0", "mtu", "1300"));
      await formSwarm(lab);
      await run(lab);

      const aboutLookups = (await found(lab, 1)).filter((code) => /^WEFT10[89]$/.test(code));
      assert.deepEqual(aboutLookups, []);
    });
  });
}
