// Three managers of the previous release have been in use for a while. They are upgraded under requests and writes.
import "../../../support/etcd.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../support/app-image.ts";
import { buildDaemon, unpackRelease } from "../../../support/earlier-release.ts";
import { lan, pageAt, taskNamespace, untilPage, webService } from "../../../support/edge.ts";
import { command, eventually, restart, succeeds, type TestLab, withLab } from "../../../support/lab.ts";
import { openLaptop } from "../../../support/laptop.ts";
import { votersOf } from "../../../support/managers.ts";
import { loadPostgresImage, postgresImage } from "../../../support/postgres-image.ts";
import { type RequestReport, underLightLoad } from "../../../support/requests.ts";

type Weft = (...words: readonly string[]) => Promise<string>;

const fixed = { vault: "10.8.0.20", pinned: "10.8.0.21", stopped: "10.8.0.22" };
/** This one is in the subnet by which the network has grown. */
const lateAddress = "10.8.1.50";
const on = (host: number) => ["--constraint", `node.hostname==host${host}`];
const idle = ["--init", "toolbox", "sleep", "1d"];

/** Prints the number of each row once it is committed. Each connection looks the name up. */
const writeRows = `until psql -h db -qc 'create table if not exists rows(n int)' 2>/dev/null; do sleep 1; done
  for n in $(seq 99999); do psql -h db -qc "insert into rows values ($n)" && echo $n; sleep 0.2; done`;

async function createObjects(lab: TestLab, weft: Weft): Promise<void> {
  const service = (name: string, ...options: readonly string[]) =>
    lab.ok(1, ...webService(name, "--network", "app", ...options));

  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--subnet", "10.8.0.0/24", "app");
  await weft("network", "update", "app", "--subnet-add", "10.8.1.0/24");
  await lab.ok(2, "run", "-d", "--name=pinned", "--network=app", `--ip=${fixed.pinned}`, ...idle);
  await lab.ok(3, "run", "-d", "--name=stopped", "--network=app", `--ip=${fixed.stopped}`, ...idle);
  await service("vault", "--label", `weft.ip.app=${fixed.vault}`, "--label", "weft.allow.from=web:80", ...on(3));
  await service("late", "--label", `weft.ip.app=${lateAddress}`, ...on(2));
  await service("web", "--mode=global", "--publish=8080:80");
  await lab.ok(3, "stop", "stopped");

  await loadPostgresImage(lab);
  const database = ["--name=db", "--network=app", "--mount=src=db,dst=/var/lib/postgresql/data", ...on(1)];
  await lab.ok(1, "service", "create", "-d", "--no-resolve-image", ...database, postgresImage);
  await lab.ok(2, "run", "-d", "--init", "--name=writer", "--network=app", postgresImage, "sh", "-c", writeRows);

  await service("paused", "--replicas=2", "--restart-condition=none");
  await eventually("it runs", async () => (await runningTasksOf(lab, "paused")).length === 2);
  await lab.ok(1, "service", "update", "-d", "--args=false", "paused");
  await eventually("its update is paused", async () => (await updateStateOf(lab, "paused")) === "paused");
}

async function runningTasksOf(lab: TestLab, ...services: readonly string[]): Promise<readonly string[]> {
  const lines = await lab.ok(1, "service", "ps", "--format={{.ID}} {{.CurrentState}}", ...services);
  return [...lines.matchAll(/^(\w+) Running/gm)].map(([, id = ""]) => id).sort((a, b) => a.localeCompare(b));
}

function updateStateOf(lab: TestLab, service: string): Promise<string> {
  return lab.ok(1, "service", "inspect", "-f", "{{.UpdateStatus.State}}", service);
}

/** A line for each service, and for each container that runs, with its addresses. */
async function readAddresses(lab: TestLab): Promise<readonly string[]> {
  const linesOf = async (host: number, ...words: readonly string[]) => (await lab.ok(host, ...words)).split("\n");
  const ofContainer = "{{.Name}} {{.State.Pid}}{{range .NetworkSettings.Networks}} {{.IPAddress}}{{end}}";
  const ofContainers = await Promise.all(
    lab.hosts.map(async ({ number }) =>
      linesOf(number, "inspect", "-f", ofContainer, ...(await linesOf(number, "ps", "-q"))),
    ),
  );
  const ofService = "{{.Spec.Name}}{{range .Endpoint.VirtualIPs}} {{.Addr}}{{end}}";
  const services = await linesOf(1, "service", "ls", "-q");
  return [...ofContainers.flat(), ...(await linesOf(1, "service", "inspect", "-f", ofService, ...services))].sort(
    (a, b) => a.localeCompare(b),
  );
}

/** Runs `act` while each namespace sends requests to its URLs. `more` waits for further requests of all. */
async function underRequests(
  clients: readonly { readonly from: string; readonly urls: readonly string[] }[],
  act: (more: () => Promise<unknown>) => Promise<void>,
): Promise<readonly RequestReport[]> {
  const [client, ...others] = clients;
  if (client === undefined) {
    await act(async () => {});
    return [];
  }
  let reports: readonly RequestReport[] = [];
  const report = await underLightLoad(client.from, client.urls, async (moreOfThis) => {
    reports = await underRequests(others, (moreOfOthers) => act(() => Promise.all([moreOfThis(20), moreOfOthers()])));
  });
  return [report, ...reports];
}

test("an upgrade from 0.9.0 changes no address, and opens nothing", { timeout: 1_200_000 }, async (t) => {
  using tree = await unpackRelease("3c597170b");
  process.env["WEFTD_PROGRAM"] = await buildDaemon(tree);

  const body = async (lab: TestLab) => {
    const earlierCommand = [`DOCKER_HOST=unix://${lab.host(1).socket}`, "node", `${tree.path}/src/clients/cli/main.ts`];
    const earlierWeft: Weft = (...words) =>
      succeeds(`weft ${words.join(" ")}`, () => command(["env", ...earlierCommand, ...words]));
    await formSwarm(lab);
    for (const host of [2, 3]) await lab.ok(1, "node", "promote", lab.host(host).hostname);
    await eventually("three managers vote", async () => (await votersOf(lab.host(1))) === 3);
    await createObjects(lab, earlierWeft);
    await using laptop = await openLaptop(lab);
    await laptop.connect(await earlierWeft("peer", "add", "alice", "--network=app", "--via=host2", "--via=host3"));

    const webTasks = await Promise.all(lab.hosts.map(({ number }) => taskNamespace(lab, number, "web")));
    const deniedClient = await taskNamespace(lab, 2, "late");
    const checkPaths = async () => {
      for (const task of webTasks) await untilPage(task, `http://${fixed.vault}/`, /^host3$/);
      await untilPage(deniedClient, `http://${lateAddress}/`, /^host2$/);
      await eventually("the peer gets in", async () => (await laptop.get("http://late.app.weft/")) === "host2");
      assert.equal(await pageAt(deniedClient, `http://${fixed.vault}/`), undefined);
      assert.equal(await pageAt(laptop.namespace, `http://${fixed.vault}/`), undefined);
    };
    const committedRows = async () => (await lab.ok(2, "logs", "writer")).split("\n").filter(Boolean);
    await checkPaths();
    await eventually("rows are written", async () => (await committedRows()).length > 0);
    const before = await readAddresses(lab);

    await t.test("no request fails, and the policy holds between old and new nodes", async (t) => {
      const byName = webTasks.map((from) => ({ from, urls: ["http://web/", "http://vault/", "http://late/"] }));
      const visitor = { from: lan(lab), urls: lab.hosts.map(({ address }) => `http://${address}:8080/`) };
      const refused = { from: deniedClient, urls: [`http://${fixed.vault}/`] };
      const [ofRefused, ...reports] = await underRequests([refused, visitor, ...byName], async (more) => {
        // The first is upgraded under a leader of 0.9.0, and the second is that leader.
        for (const number of [2, 1, 3]) {
          await restart(lab, number, { environment: { WEFTD_PROGRAM: "" } });
          await eventually("all nodes are ready", async () => {
            const { stdout } = await lab.docker(number, "node", "ls", "--format={{.Status}}");
            return stdout === "Ready\n".repeat(3);
          });
          await checkPaths();
          await more();
        }
      });

      const answered = reports.reduce((sum, report) => sum + report.answered, 0);
      const slowestMs = Math.max(...reports.map((report) => report.slowestMs));
      t.diagnostic(`${answered} requests were answered, the slowest after ${slowestMs} ms`);
      assert.deepEqual(
        reports.flatMap(({ failures }) => failures),
        [],
      );
      assert.equal(ofRefused?.answered, 0);
    });

    await t.test("no write has failed, and no row is lost", async () => {
      await lab.ok(2, "stop", "writer");
      const committed = await committedRows();
      const query = ["psql", "-h", "db", "-Atc", "select n from rows order by n"];
      const stored = (await lab.ok(3, "run", "--rm", "--network=app", postgresImage, ...query)).split("\n");
      assert.equal((await lab.docker(2, "logs", "writer")).stderr, "");
      assert.deepEqual(stored.slice(0, committed.length), committed);
    });

    await t.test("containers and services have their addresses, and the update is still paused", async () => {
      const kept = before.filter((line) => !line.startsWith("/writer "));
      const now = await readAddresses(lab);
      assert.deepEqual(
        now.filter((line) => kept.includes(line)),
        kept,
      );
      assert.equal(await updateStateOf(lab, "paused"), "paused");

      await lab.ok(3, "start", "stopped");
      assert.equal(await lab.ok(3, "exec", "stopped", "hostname", "-i"), fixed.stopped);
      assert.equal(await lab.ok(3, "exec", "stopped", "wget", "-qO-", "http://late/"), "host2");
    });
  };
  // The lab's usual data roots are copies of one that this release has written.
  await withLab("wkeepsnet", 3, body, { prepare: async () => {} });
});
