// Monitors the soak as an operator would: by `weft flows --follow`, `docker events`, the metrics and the doctor.
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { found, weft } from "../support/doctor.ts";
import type { TestLab } from "../support/lab.ts";

const metricsAddress = "127.0.0.1:9323";
export const metricsFlag = `--metrics-addr=${metricsAddress}`;

const streams = {
  "weft flows --follow": [...weft, "flows", "--follow", "--refused", "--json"],
  "docker events": ["docker", "events"],
} as const;

export class Monitoring implements Disposable {
  readonly #lab: TestLab;
  readonly #children: ChildProcess[] = [];
  /** The streams that have printed a line since the last check. */
  readonly #active = new Set<string>();
  #checks = 0;

  constructor(lab: TestLab) {
    this.#lab = lab;
    const env = { ...process.env, DOCKER_HOST: `unix://${lab.host(1).socket}` };
    for (const [name, [program = "", ...words]] of Object.entries(streams)) {
      const child = spawn(program, words, { env, stdio: ["ignore", "pipe", "inherit"] });
      createInterface({ input: child.stdout }).on("line", () => this.#active.add(name));
      this.#children.push(child);
    }
  }

  /** Call it once after each round. The doctor examines the hosts in turn. @returns a line for each problem */
  async check(): Promise<readonly string[]> {
    const lab = this.#lab;
    const problems = Object.keys(streams).flatMap((name) => (this.#active.has(name) ? [] : `${name} printed nothing`));
    this.#active.clear();
    for (const { number, hostname } of lab.hosts) {
      const { stdout } = await lab.inHost(number, "curl", "-s", `http://${metricsAddress}/metrics`);
      if (!/^weft_/m.test(stdout)) problems.push(`${hostname} has no metrics`);
    }
    const { number, hostname } = lab.host(1 + (this.#checks++ % lab.hosts.length));
    return [...problems, ...(await found(lab, number)).map((code) => `the doctor finds ${code} on ${hostname}`)];
  }

  [Symbol.dispose](): void {
    for (const child of this.#children) child.kill();
  }
}
