// Sends echo requests as long as a test looks, and notes which were not answered.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { eventually } from "./lab.ts";

export interface PingOptions {
  readonly everyS?: number;
  readonly bytes?: number;
}

export interface Losses {
  readonly sent: number;
  /** The numbers of the lost requests, ascending. */
  readonly lost: readonly number[];
}

/**
 * Uses iputils' ping, which only hears its own answers, and goes on when there is no way for a while. busybox's ping
 * has space for only a dozen packets of anybody: it loses answers if it has to wait a quarter of a second for a
 * processor.
 */
export class Pings implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #to: string;
  readonly #answered = new Set<number>();
  #highest = 0;
  /** Losses up to this number have been reported. */
  #told = 0;

  /** @param from the path of the network namespace from which `to` is asked. */
  constructor(from: string, to: string, { everyS = 0.1, bytes = 56 }: PingOptions = {}) {
    this.#to = to;
    // The count makes it end some day, even if nobody is left to end it. With `-w` it would end when there is no way
    // for a while.
    const words = ["ping", "-n", "-c", `${Math.ceil(1800 / everyS)}`, "-i", `${everyS}`, "-s", `${bytes}`, to];
    const child = spawn("nsenter", [`--net=${from}`, ...words], { stdio: ["ignore", "pipe", "ignore"] });
    this.#child = child;
    createInterface({ input: child.stdout }).on("line", (line) => {
      const number = Number(/ bytes from .* icmp_seq=(\d+) ttl=/.exec(line)?.[1] ?? 0);
      if (number === 0) return;
      this.#answered.add(number);
      this.#highest = Math.max(this.#highest, number);
    });
  }

  /** How many requests were answered so far. */
  get answered(): number {
    return this.#answered.size;
  }

  /** Waits until some more requests are answered. */
  async goesOn(): Promise<void> {
    const before = this.answered;
    await eventually(`${this.#to} answers pings`, async () => this.answered >= before + 5);
  }

  /** The losses since the last call, up to the latest request that was answered. Waits for late answers. */
  async lost(): Promise<Losses> {
    const [begin, end] = [this.#told, this.#highest];
    await this.goesOn();
    this.#told = end;
    const sent = Array.from({ length: end - begin }, (_, at) => begin + 1 + at);
    return { sent: sent.length, lost: sent.filter((number) => !this.#answered.has(number)) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    if (this.#child.exitCode === null && this.#child.signalCode === null) await once(this.#child, "exit");
  }
}
