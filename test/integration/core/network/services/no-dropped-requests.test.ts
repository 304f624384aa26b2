// Tests that no request is dropped, neither through the virtual IP nor through the mesh, while services are updated,
// scaled and moved and while weftd is restarted on any node.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { appImage, formSwarm, loadAppImage } from "../../../../support/app-image.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { type RequestReport, underLoad } from "../../../../support/requests.ts";

const published = 8088;

/** nginx answers with its own host name. It finishes open requests when it is told to quit. */
const config = `daemon off; user root; pid /tmp/pid; error_log stderr; events {}
http { access_log off; client_body_temp_path /tmp/b; proxy_temp_path /tmp/p; fastcgi_temp_path /tmp/f; uwsgi_temp_path /tmp/u;
scgi_temp_path /tmp/s; server { listen 80; location / { return 200 $hostname; } } }`;

interface Client {
  readonly name: string;
  readonly from: string;
  readonly urls: readonly string[];
}

/** Disconnects the host's cable and kills its weftd: nothing arrives there, and no connection is closed. */
async function powerOff(lab: TestLab, number: number): Promise<void> {
  const port = ["ip", "-n", lab.lab.switchNamespace, "link", "set", `p${number}`, "down"];
  const { code, output } = await command(port);
  assert.equal(code, 0, output);
  process.kill(Number(await readFile(lab.host(number).pidFile, "utf8")), "SIGKILL");
}

async function restart(lab: TestLab, number: number, signal: "USR2" | "KILL"): Promise<void> {
  const pid = (await readFile(lab.host(number).pidFile, "utf8")).trim();
  await command(["kill", `-${signal}`, pid]);
  // A process that has ended but still has an entry has no command line any more.
  await eventually("weftd is gone", async () => {
    return (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")) === "";
  });
  await startHost(lab.host(number), () => {});
}

test("no request is dropped", async (t) => {
  await withLab("wnodrop", 3, async (lab) => {
    await loadAppImage(lab);
    await formSwarm(lab);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    const options = ["--replicas", "4", "--network", "cloth", "-p", `${published}:80`, "--stop-signal", "SIGQUIT"];
    const update = ["--update-monitor", "300ms"];
    const health = [
      "--health-cmd",
      "curl -sf http://127.0.0.1/",
      "--health-start-period",
      "1h",
      "--health-start-interval",
      "500ms",
    ];
    const run = ["sh", "-c", `echo '${config}' >/tmp/c && exec nginx -c /tmp/c`];
    await lab.ok(1, "service", "create", "-d", "--name", "web", ...options, ...update, ...health, appImage, ...run);
    const count = () => lab.ok(1, "service", "ls", "--filter", "name=web", "--format", "{{.Replicas}}");
    await eventually("four replicas", async () => (await count()) === "4/4");
    // Tasks go on when weftd is stopped.
    const global = ["--mode", "global", "--network", "cloth", appImage, "sleep", "3600"];
    await lab.ok(1, "service", "create", "-d", "--name", "client", ...global);
    const clients: Client[] = [];
    for (const number of [1, 2]) {
      const id = await eventually(`a client on host ${number}`, async () => {
        return (await lab.ok(number, "ps", "-q", "--filter", "name=client.")) || undefined;
      });
      const asks = "for i in $(seq 16); do curl -sf --max-time 3 http://web/ && echo; done | sort -u";
      await eventually(`it knows all four on host ${number}`, async () => {
        return (await lab.ok(number, "exec", id, "sh", "-c", asks)).split("\n").filter(Boolean).length === 4;
      });
      const pid = await lab.ok(number, "inspect", "-f", "{{.State.Pid}}", id);
      clients.push({ name: `VIP from host ${number}`, from: `/proc/${pid}/ns/net`, urls: ["http://web:80/"] });
    }
    clients.push({
      name: "mesh from outside",
      from: `/run/netns/${lab.lab.switchNamespace}`,
      urls: lab.hosts.map(({ address }) => `http://${address}:${published}/`),
    });
    for (const { address } of lab.hosts) {
      await eventually(`the mesh answers on ${address}`, async () => {
        const url = `http://${address}:${published}/`;
        return (
          (await command(["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`, "curl", "-sf", url])).code === 0
        );
      });
    }

    /**
     * Reports what all clients saw while `act` ran, before and after it; `more` waits until each has sent this many more
     * requests.
     */
    const loaded = async (
      act: (more: (count: number) => Promise<unknown>) => Promise<unknown>,
      asking: readonly Client[] = clients,
    ): Promise<readonly RequestReport[]> => {
      const acting = Promise.withResolvers<void>();
      const begun = asking.map(() => Promise.withResolvers<(count: number) => Promise<unknown>>());
      const reports = Promise.all(
        asking.map(({ from, urls }, i) =>
          underLoad(
            from,
            urls,
            async (more) => {
              await more(50);
              begun[i]?.resolve(more);
              await acting.promise;
              await more(200);
            },
            4,
          ),
        ),
      );
      try {
        const ended = reports.then(() => Promise.reject(new Error("a client has ended early")));
        const counting = await Promise.race([Promise.all(begun.map(({ promise }) => promise)), ended]);
        await act((count) => Promise.all(counting.map((more) => more(count))));
      } finally {
        acting.resolve();
      }
      return reports;
    };
    const undropped = (name: string, act: Parameters<typeof loaded>[0]) =>
      t.test(name, async (t) => {
        const reports = await loaded(act);
        for (const [i, { answered, failed, failures, slowestMs, bodies }] of reports.entries()) {
          t.diagnostic(
            `${clients[i]?.name}: ${answered} answered by ${Object.keys(bodies).length}, ${failed} failed, slowest ${slowestMs} ms`,
          );
          assert.equal(failed, 0, `${clients[i]?.name}: ${failures.join("\n")}`);
          assert.ok(answered > 20, "there was load");
        }
      });
    const updated = () =>
      eventually("updated", async () => {
        return (
          (await lab.ok(1, "service", "inspect", "-f", "{{if .UpdateStatus}}{{.UpdateStatus.State}}{{end}}", "web")) ===
          "completed"
        );
      });

    await undropped("a rolling update", async () => {
      await lab.ok(1, "service", "update", "-d", "--env-add", "V=2", "web");
      await updated();
    });
    await undropped("a rolling update that starts first", async () => {
      await lab.ok(1, "service", "update", "-d", "--update-order", "start-first", "--env-add", "V=3", "web");
      await updated();
    });
    await undropped("scaled down and up", async (more) => {
      await lab.ok(1, "service", "scale", "-d", "web=1");
      await eventually("one replica", async () => (await count()) === "1/1");
      await more(50);
      await lab.ok(1, "service", "scale", "-d", "web=4");
      await eventually("four replicas", async () => (await count()) === "4/4");
    });
    await undropped("a node is drained", async () => {
      await lab.ok(1, "node", "update", "--availability", "drain", "host3");
      const onThird = () => lab.ok(1, "node", "ps", "host3", "--filter", "desired-state=running", "-q");
      await eventually("its tasks have moved", async () => (await onThird()) === "" && (await count()) === "4/4");
      await lab.ok(1, "node", "update", "--availability", "active", "host3");
    });
    const restarts = [
      { number: 1, signal: "USR2" },
      { number: 2, signal: "USR2" },
      { number: 1, signal: "KILL" },
      { number: 3, signal: "KILL" },
    ] as const;
    for (const { number, signal } of restarts) {
      await undropped(`weftd is restarted on host ${number} (SIG${signal})`, () => restart(lab, number, signal));
    }
    await t.test("a host without power takes only the requests that it holds", async (t) => {
      const onThird = () => lab.ok(1, "node", "ps", "host3", "--filter", "desired-state=running", "-q");
      await lab.ok(1, "service", "scale", "-d", "web=6");
      await eventually("tasks on it", async () => (await onThird()) !== "" && (await count()) === "6/6");
      const living = clients.map(({ urls, ...client }) => ({
        ...client,
        urls: urls.filter((url) => !url.includes(lab.host(3).address)),
      }));
      const reports = await loaded(async () => {
        await powerOff(lab, 3);
        await eventually("replaced", async () => (await onThird()) === "" && (await count()) === "6/6");
      }, living);
      for (const [i, { answered, failed, failedOpening, failures, slowestMs }] of reports.entries()) {
        t.diagnostic(`${living[i]?.name}: ${answered} answered, ${failed} lost with it, slowest ${slowestMs} ms`);
        assert.equal(failedOpening, 0, `${living[i]?.name}: ${failures.join("\n")}`);
        // Each client has this many requests at a time, and the lost host may hold all of them.
        assert.ok(failed <= 4, `${living[i]?.name}: ${failures.join("\n")}`);
        assert.ok(answered > 20, "there was load");
      }
    });
  });
});
