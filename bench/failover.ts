// Measures how long a floating address is away, beside one of keepalived on the same hosts: failover.ts RUNS.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import * as z from "zod";
import { formSwarm } from "../test/support/app-image.ts";
import { must } from "../test/support/doctor.ts";
import {
  holdersOf,
  inNamespace,
  lan,
  taskNamespace,
  untilHeld,
  untilPage,
  untilStandingBy,
  webService,
  weftOk,
} from "../test/support/edge.ts";
import { eventually, restart, type TestLab, withLab } from "../test/support/lab.ts";
import { quantile } from "./figures.ts";

const addresses = { weft: "10.30.10.50", keepalived: "10.30.10.51" } as const;
const hosts = [1, 2, 3];
const client = fileURLToPath(new URL("failover-client.ts", import.meta.url));
const outages = z.array(z.object({ gapMs: z.number(), failed: z.number() }));

interface Scene {
  readonly lab: TestLab;
  readonly holder: number;
  readonly stopKeepalived: () => void;
  /** Waits until the client is served again, and ends the measurement. */
  readonly finish: () => Promise<void>;
}

/** Changes the holder's port on the switch during the measurement. */
async function withPort(
  { lab, holder, finish }: Scene,
  { set, reset }: Record<"set" | "reset", readonly string[]>,
): Promise<void> {
  await must(inNamespace(lan(lab), "ip", "link", "set", `p${holder}`, ...set));
  await finish();
  await must(inNamespace(lan(lab), "ip", "link", "set", `p${holder}`, ...reset));
}

const events: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
  "the node goes silent": (scene) => withPort(scene, { set: ["nomaster"], reset: ["master", "br0"] }),
  "its cable is unplugged": (scene) => withPort(scene, { set: ["down"], reset: ["up"] }),
  "it is drained, and keepalived is stopped": async ({ lab, holder, stopKeepalived, finish }) => {
    stopKeepalived();
    await lab.ok(1, "node", "update", "--availability", "drain", `host${holder}`);
    await finish();
    await lab.ok(1, "node", "update", "--availability", "active", `host${holder}`);
  },
  "its weftd restarts": async ({ lab, holder, finish }) => {
    await restart(lab, holder);
    await finish();
  },
};

/** Starts keepalived with nothing but the required settings, and a higher priority on the master. */
async function startKeepalived(lab: TestLab, host: number, master: number) {
  const base = `${lab.lab.runDirectory}/${host}/keepalived`;
  const settings = ["interface eth0", "virtual_router_id 51", `priority ${host === master ? 110 : 100 - host}`];
  await writeFile(
    `${base}.conf`,
    `vrrp_instance web {\n${settings.join("\n")}\nvirtual_ipaddress {\n${addresses.keepalived}\n}\n}\n`,
  );
  const words = ["keepalived", "-nP", "-f", `${base}.conf`, "-p", `${base}.pid`, "-r", `${base}-vrrp.pid`];
  const child = spawn("nsenter", [`--net=/run/netns/${lab.host(host).namespace}`, ...words], { stdio: "ignore" });
  const exited = once(child, "exit");
  return {
    stop: () => void child.kill(),
    async [Symbol.asyncDispose]() {
      child.kill();
      await exited;
    },
  };
}

async function measure(lab: TestLab, event: (scene: Scene) => Promise<unknown>): Promise<z.infer<typeof outages>> {
  await untilStandingBy(lab, hosts);
  const holder = await untilHeld(lab, addresses.weft);
  await using stack = new AsyncDisposableStack();
  const daemons = await Promise.all(hosts.map(async (host) => stack.use(await startKeepalived(lab, host, holder))));
  await eventually(
    "keepalived's master is the holder",
    async () => (await holdersOf(lab, addresses.keepalived)).join() === `${holder}`,
  );
  for (const host of hosts) {
    await taskNamespace(lab, host, "web");
    await untilPage(lan(lab), `http://${lab.host(host).address}:8080/`, new RegExp(`host${host}`));
  }
  const child = spawn("nsenter", [`--net=${lan(lab)}`, process.execPath, client, ...Object.values(addresses)]);
  stack.defer(() => void child.kill());
  const report = text(child.stdout);
  await once(child.stderr, "data");
  // Both programs have a rhythm, which the event must not follow.
  await sleep(1000 * Math.random());
  const finish = async () => {
    await sleep(2000);
    for (const address of Object.values(addresses)) await untilPage(lan(lab), `http://${address}:8080/`, /^host/);
    child.stdin.end();
    await report;
  };
  await event({ lab, holder, stopKeepalived: () => daemons[holder - 1]?.stop(), finish });
  return outages.parse(JSON.parse(await report));
}

await withLab("wfailover", hosts.length, async (lab) => {
  await formSwarm(lab);
  // Each node serves its own clients, so that the loss of a task does not count as that of the address.
  await lab.ok(1, ...webService("web", "--mode", "global", "-p", "8080:80", "--label", "weft.affinity=node"));
  await weftOk(lab, "address", "add", addresses.weft);
  console.log(
    "| event | Weft: longest gap, ms | failed requests | keepalived: longest gap, ms | failed requests |\n|---|---|---|---|---|",
  );
  for (const [name, event] of Object.entries(events)) {
    const runs: z.infer<typeof outages>[] = [];
    for (let run = 0; run < Number(process.argv[2] ?? 5); run++) runs.push(await measure(lab, event));
    const cells = [0, 1].flatMap((side) =>
      (["gapMs", "failed"] as const).map((field) => {
        const [median, least, most] = [0.5, 0, 1].map((share) =>
          quantile(
            runs.map((run) => run[side]?.[field] ?? Number.NaN),
            share,
          ).toFixed(0),
        );
        return `${median} (${least}..${most})`;
      }),
    );
    console.log(`| ${name} | ${cells.join(" | ")} |`);
  }
});
