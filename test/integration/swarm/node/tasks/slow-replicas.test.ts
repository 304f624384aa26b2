// Two replicas without a label or a health check need 4 seconds to listen. Each client updates them under requests.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formSwarm } from "../../../../support/app-image.ts";
import { openProject } from "../../../../support/deploy.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";

const program = "sleep 4; echo $VERSION >/tmp/index.html; exec httpd -f -p $ADDRESS -h /tmp";

interface Version {
  readonly VERSION: string;
  readonly ADDRESS: string;
}

async function openClients(lab: TestLab, resources: AsyncDisposableStack) {
  async function ofProject(name: string, port: number) {
    const project = resources.use(await openProject(lab, name));
    const words = ["sh", "-c", program.replaceAll("$", () => "$$")];
    const web = {
      image: "toolbox",
      command: words,
      stop_signal: "SIGKILL",
      ports: [`${port}:80`],
      deploy: { replicas: 2 },
    };
    const define = (environment: Version) => project.define({ web: { ...web, environment } }, { version: "3.8" });
    return { project, define, port, service: `${name}_web` };
  }
  const [stack, own] = [await ofProject("stack", 8082), await ofProject("own", 8083)];

  const deployService = ({ VERSION, ADDRESS }: Version) => {
    const variables = [`VERSION=${VERSION}`, `ADDRESS=${ADDRESS}`];
    if (VERSION !== "1")
      return lab.docker(1, "service", "update", "-d", ...variables.map((one) => `--env-add=${one}`), "web");
    const flags = ["-d", "--name=web", "--replicas=2", "-p=8081:80", "--no-resolve-image", "--stop-signal=KILL"];
    return lab.docker(
      1,
      "service",
      "create",
      ...flags,
      ...variables.map((one) => `-e${one}`),
      "toolbox",
      "sh",
      "-c",
      program,
    );
  };
  const deployStack = async (version: Version) => {
    await stack.define(version);
    return await stack.project.run("docker", "stack", "deploy", "--resolve-image=never", "-c", "compose.yaml", "stack");
  };
  const deployOwn = async (version: Version) => {
    await own.define(version);
    return await own.project.tryDeploy();
  };
  return [
    { title: "docker service", service: "web", port: 8081, deploy: deployService, afterFailure: "paused" },
    { ...stack, title: "docker stack deploy", deploy: deployStack, afterFailure: "paused" },
    { ...own, title: "weft deploy", deploy: deployOwn, afterFailure: "rollback_completed" },
  ];
}

test("updates with default settings lose no request", { timeout: 900_000, concurrency: true }, async (t) => {
  await withLab("wslowrep", 1, async (lab) => {
    await formSwarm(lab);
    await using resources = new AsyncDisposableStack();

    const runs = (await openClients(lab, resources)).map(({ title, service, port, deploy, afterFailure }) =>
      t.test(title, async () => {
        const responses = new Set<string>();
        const visitUntil = (state: string) =>
          eventually(
            `the update of ${service} is ${state}`,
            async () => {
              const urls = Array<string>(4).fill(`http://${lab.host(1).address}:${port}/`);
              const { stdout, stderr } = await lab.inHost(1, "curl", "-sS", "-m", "20", ...urls);
              for (const line of `${stdout}${stderr}`.trim().split("\n")) responses.add(line);
              const format = "--format={{if .UpdateStatus}}{{.UpdateStatus.State}}{{end}}";
              return (await lab.ok(1, "service", "inspect", format, service)) === state;
            },
            { timeoutMs: 300_000 },
          );

        assert.equal((await deploy({ VERSION: "1", ADDRESS: "80" })).code, 0);
        await eventually("both replicas listen, and have reported that", async () => {
          const states = await lab.ok(1, "service", "ps", "--format={{.CurrentState}}", service);
          return states.match(/Running (?:\d\d seconds|.*minute)/g)?.length === 2;
        });

        const [updated] = await Promise.all([deploy({ VERSION: "2", ADDRESS: "80" }), visitUntil("completed")]);
        assert.equal(updated.code, 0, updated.output);
        assert.deepEqual(responses, new Set(["1", "2"]));

        responses.clear();
        const [failed] = await Promise.all([
          deploy({ VERSION: "3", ADDRESS: "127.0.0.1:80" }),
          visitUntil(afterFailure),
        ]);
        assert.deepEqual(responses, new Set(["2"]));
        assert.match(`${failed.output}${await lab.ok(1, "service", "inspect", service)}`, /only on 127\.0\.0\.1/);
      }),
    );
    const single = t.test("with one replica, docker service update fails until the wait is declined", async () => {
      const flags = ["--name=single", "-eADDRESS=80", "--network=own", "--no-resolve-image", "--stop-signal=KILL"];
      await lab.ok(1, "network", "create", "-d", "overlay", "own");
      await lab.ok(1, "service", "create", "-d", ...flags, "toolbox", "sh", "-c", program);
      await eventually("it listens, and has reported that", async () =>
        /Running (?:\d\d seconds|.*minute)/.test(await lab.ok(1, "service", "ps", "single")),
      );
      const update = (...changes: readonly string[]) =>
        command(["docker", "-H", `unix://${lab.host(1).socket}`, "service", "update", "-q", ...changes, "single"], {
          timeoutMs: 300_000,
        });

      const slow = await update("--env-add=ADDRESS=81");
      assert.equal(slow.code, 0, slow.output);
      for (const port of [80, 81]) {
        const failed = await update(`--env-add=ADDRESS=127.0.0.1:${port}`);
        assert.equal(failed.code, 1, failed.output);
        assert.match(failed.output, /only on 127\.0\.0\.1/);
      }
      const declined = await update("--label-add=weft.ready-port=off");
      assert.equal(declined.code, 0, declined.output);
      assert.equal(await lab.ok(1, "service", "ls", "--filter=name=single", "--format={{.Replicas}}"), "1/1");
    });
    await Promise.all([...runs, single]);
  });
});
