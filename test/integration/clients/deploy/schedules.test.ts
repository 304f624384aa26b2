// A Compose service with `weft.schedule`. simulation/schedules has the rules about time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { crashing, idle, openProject } from "../../../support/deploy.ts";
import { weft } from "../../../support/doctor.ts";
import { eventually, withLab } from "../../../support/lab.ts";

test("a scheduled job runs the current release, and no deploy starts it", async () => {
  await withLab("wcron", 1, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    await using project = await openProject(lab, "shop");
    await project.write({ key: "secret" });
    const define = (schedule: string, script: string, more: object = {}) => {
      const volumes = ["data:/data"];
      const report = {
        image: "toolbox",
        command: ["sh", "-c", `{ ${script}; } >>/data/log`],
        labels: { "weft.schedule": schedule, "weft.schedule.timezone": "Asia/Tokyo" },
        depends_on: { web: { condition: "service_started", restart: true } },
        secrets: ["key"],
        volumes,
      };
      const web = { ...idle, volumes, environment: { SCRIPT: script } };
      return project.define({ web, report, ...more }, { volumes: { data: {} }, secrets: { key: { file: "key" } } });
    };
    const listed = async () => (await project.run(...weft, "schedules")).output;
    const until = (state: string) => eventually(`a run is ${state}`, async () => (await listed()).includes(state));
    const leapDay = "0 3 29 2 *";

    await define("0 25 * * *", "echo one");
    await project.fails(/"0 25 \* \* \*" is not a cron expression/);
    assert.equal(await lab.ok(1, "service", "ls", "-q"), "");

    await define(leapDay, "echo one");
    await project.deploy();
    await define(leapDay, "echo two; cat /run/secrets/key");
    await project.deploy();
    await define(leapDay, "echo three", { broken: { ...crashing, depends_on: ["report"] } });
    await project.fails(/failed at shop_broken/);
    assert.match(await listed(), /^shop_report .* Asia\/Tokyo +never +- +\d{4}-02-29 03:00$/m);
    await lab.ok(1, "service", "update", "--detach", "--force", "shop_report");
    await until("complete");
    assert.equal(await project.exec("web", "cat /data/log"), "two\nsecret");

    await define(leapDay, "trap exit TERM; sleep 1000 & wait");
    await project.deploy();
    const force = () => project.run("docker", "service", "update", "--detach", "--force", "shop_report");
    await force();
    await until("running");
    const [, advice = ""] =
      /current run has ended.* long enough for the new run: docker (.*)/.exec((await force()).output) ?? [];
    await lab.ok(1, ...advice.replace("DURATION", "1s").split(" "));
    await until("timed_out");

    await define("* * * * *", "exit 3");
    await project.deploy();
    // The first run may be a minute away, and this command costs less than `weft`.
    await eventually("a task has failed", async () =>
      (await lab.ok(1, "service", "ps", "--no-trunc", "shop_report")).includes("non-zero exit (3)"),
    );
    await until("failed");
    assert.match((await project.run(...weft, "doctor")).output, /WEFT613.*non-zero exit \(3\)/s);
    assert.match(await project.deploy(), /^Nothing changes\.$/m);
  });
});
