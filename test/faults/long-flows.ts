// Clients that keep one UDP socket and one TCP connection through a round's faults: on each host by virtual IP from a
// container, and from outside by each host's published port.
import { setTimeout as sleep } from "node:timers/promises";
import { createEcho, echoPort, type Flows, namespaceOf, startFlows } from "../support/flows.ts";
import type { TestLab } from "../support/lab.ts";
import { street, visitor } from "./visitors.ts";

const targetsAt = (address: string) => ["udp", "tcp"].map((kind) => `${kind}://${address}:${echoPort}`);

export class LongFlows implements Disposable {
  readonly #lab: TestLab;
  readonly #virtualIp: string;
  /** By the place of the clients. */
  readonly #clients = new Map<string, { readonly namespace: string; readonly flows: Flows }>();

  private constructor(lab: TestLab, virtualIp: string) {
    this.#lab = lab;
    this.#virtualIp = virtualIp;
  }

  /** Creates the service. It has one task, so that each replacement leaves a gap. */
  static async open(lab: TestLab): Promise<LongFlows> {
    return new LongFlows(lab, await createEcho(lab, street));
  }

  /** Replaces the service's task. Does nothing if no manager takes the change. */
  async replaceTask(): Promise<void> {
    await this.#lab.docker(1, "service", "update", "-d", "--force", "--no-resolve-image", "echo");
  }

  /**
   * Waits until each flow gets a response. Clients whose container was replaced are started again, the others go on.
   * @returns a line for each flow without a response in this time.
   */
  async silent(timeoutMs: number): Promise<readonly string[]> {
    const since = Date.now();
    const { lab, hosts } = this.#lab;
    this.#ensure(
      "outside",
      `/run/netns/${lab.switchNamespace}`,
      hosts.flatMap(({ address }) => targetsAt(address)),
    );
    for (const { number, hostname } of hosts) {
      this.#ensure(hostname, await namespaceOf(this.#lab, number, `${visitor}${number}`), targetsAt(this.#virtualIp));
    }
    for (; ; await sleep(200)) {
      const silent = [...this.#clients].flatMap(([place, { flows }]) =>
        flows.all
          .filter(({ lastAnswerAt }) => lastAnswerAt < since)
          .map(({ target }) => `${place}: ${target} gets no answer`),
      );
      if (silent.length === 0 || Date.now() - since > timeoutMs) return silent;
    }
  }

  [Symbol.dispose](): void {
    for (const { flows } of this.#clients.values()) flows[Symbol.dispose]();
    this.#clients.clear();
  }

  #ensure(place: string, namespace: string, targets: readonly string[]): void {
    const before = this.#clients.get(place);
    if (before?.namespace === namespace && before.flows.isRunning) return;
    before?.flows[Symbol.dispose]();
    this.#clients.set(place, { namespace, flows: startFlows(namespace, targets) });
  }
}
