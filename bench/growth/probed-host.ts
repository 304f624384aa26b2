import { readFile, writeFile } from "node:fs/promises";
import { Agent, type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { type LabHost, startHost } from "../../src/clients/lab/mod.ts";
import { eventually } from "../../test/support/lab.ts";
import { type Cost, Refusal } from "./model.ts";
import type { ProbeRequest, ProbeUsage } from "./probe.ts";

/** The flags for Node with which weftd loads the probe. */
export const probeFlags = `--import=${new URL("probe.ts", import.meta.url).href}`;

/** weftd is idle when it has used less than `idleCpuMs` in `idleWindowMs`. */
const idleWindowMs = 60;
const idleCpuMs = 4;
/** Some states keep it busy for ever. */
const maxIdleWindows = 500;

/** A lab's host whose weftd has the probe. */
export class ProbedHost {
  readonly lab: LabHost;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(lab: LabHost) {
    this.lab = lab;
  }

  /** Resolves when the response begins. */
  open(method: string, path: string, body?: unknown): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const headers = { "Content-Type": "application/json" };
      const options = { socketPath: this.lab.socket, method, path: `/v1.47${path}`, headers, agent: this.#agent };
      request(options, resolve)
        .on("error", reject)
        .end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  /** The response is not checked against `T`. @throws {Refusal} */
  async call<T = unknown>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await this.open(method, path, body);
    const answer = await text(response);
    if ((response.statusCode ?? 0) >= 400)
      throw new Refusal(`${method} ${path.slice(0, 60)}: ${answer.slice(0, 160).trim()}`);
    return JSON.parse(answer || "null");
  }

  /** A refusal has its cost too, so only `outcome` rejects with it. */
  async measure<T>(work: () => Promise<T>): Promise<{ readonly cost: Cost; readonly outcome: Promise<T> }> {
    const before = await this.#ask<ProbeUsage>("usage");
    const outcome = work();
    await Promise.allSettled([outcome]);
    const after = await this.#untilIdle();
    return { cost: { cpuMs: after.cpuMs - before.cpuMs, pauseMs: after.pauseMs }, outcome };
  }

  /** Writes a CPU profile of the main thread during `work`, which must not restart weftd. */
  async profile<T>(path: string, work: () => Promise<T>): Promise<T> {
    await this.#ask("begin-profile");
    const outcome = await work();
    await writeFile(path, JSON.stringify(await this.#ask("end-profile")));
    return outcome;
  }

  heapMiB(): Promise<number> {
    return this.#ask("heap");
  }

  /** Kills weftd and starts it again. The CPU time includes loading the program. Pauses count once the API answers. */
  async restart(): Promise<Cost> {
    process.kill(Number(await readFile(this.lab.pidFile, "utf8")), "SIGKILL");
    const isGone = () =>
      this.#ask("usage").then(
        () => false,
        () => true,
      );
    await eventually("weftd has ended", isGone);
    this.#agent.destroy();
    await startHost(this.lab, () => {});
    await this.#ask("usage");
    const isManaging = () =>
      this.call("GET", "/nodes").then(
        () => true,
        () => false,
      );
    await eventually("the swarm is back", isManaging);
    return await this.#untilIdle();
  }

  async #untilIdle(): Promise<ProbeUsage> {
    let last = await this.#ask<ProbeUsage>("usage");
    for (let window = 0; window < maxIdleWindows; window++) {
      await sleep(idleWindowMs);
      const now = await this.#ask<ProbeUsage>("usage");
      const isIdle = now.cpuMs - last.cpuMs < idleCpuMs;
      last = { cpuMs: now.cpuMs, pauseMs: Math.max(last.pauseMs, now.pauseMs) };
      if (isIdle) break;
    }
    return last;
  }

  async #ask<T>(question: ProbeRequest): Promise<T> {
    const socket = connect(`${this.lab.pidFile}.probe`);
    socket.write(`${question}\n`);
    return JSON.parse(await text(socket));
  }
}
